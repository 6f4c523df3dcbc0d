/** Tests when locally signed certificates are reused and when they are reissued. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createCertificateAuthority, createTokenKey, type KeyPair } from '../../api/server/access/pki.ts';
import { ensureKeyPair } from '../../cluster/certificates.ts';

let directory: string;
let authority: KeyPair;
beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'gantry-pairs-'));
  authority = await createCertificateAuthority();
});
afterAll(() => rm(directory, { recursive: true }));

const request = { commonName: 'a', usage: 'client', days: 1 } as const;
const ensure = (name: string, more: { days?: number; hosts?: string[] } = {}) =>
  ensureKeyPair(authority, join(directory, name), { ...request, ...more });

test('a valid certificate is reused, and one with other hosts or near expiry is reissued', async () => {
  const first = await ensure('a');
  expect(await ensure('a')).toEqual(first);
  expect((await ensure('a', { hosts: ['b'] })).certPem).not.toBe(first.certPem);
  const ending = await ensure('c', { days: 0 });
  expect((await ensure('c', { days: 0 })).certPem).not.toBe(ending.certPem);
});

test('a certificate is reissued if its key does not match, as after a power failure', async () => {
  await ensure('d');
  await writeFile(join(directory, 'd.key'), createTokenKey());
  const { certPem, keyPem } = await ensure('d');
  expect(new X509Certificate(certPem).checkPrivateKey(createPrivateKey(keyPem))).toBe(true);
});
