/** Tests automatic certificate renewal with the real signer controllers and real files. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { lstat, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { readCertificate, renewalMs, validityOf } from '../../../api/meta/certificates/certificate.ts';
import { createCertificateAuthority, issueCertificate } from '../../../api/server/access/pki.ts';
import { renewCertificate } from '../../../client/access/certificate-renewal.ts';
import { nodeCertificates } from '../../../client/access/certificate-request.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { ControlPlane } from '../../controllers/control-plane.ts';
import { eventually } from '../../kit/eventually.ts';

const minuteDays = 1 / 1440;
let directory: string;
let cluster: ControlPlane;
const clock = new VirtualClock(Date.now());
const path = (file: string): string => join(directory, file);

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'renewal-'));
  const authority = await createCertificateAuthority();
  const { client } = nodeCertificates('n1', '10.0.0.1');
  const first = await issueCertificate(authority, { ...client, usage: 'client', days: 2 * minuteDays });
  const files = { 'ca.crt': authority.certPem, 'ca.key': authority.keyPem };
  for (const [name, text] of Object.entries({ ...files, 'n.crt': first.certPem, 'n.key': first.keyPem }))
    await writeFile(path(name), text);
  cluster = await ControlPlane.start();
  cluster.startControllers(undefined, {
    clock,
    signing: { certificate: path('ca.crt'), key: path('ca.key'), mostSeconds: 120 },
    isChosen: (name) => name.startsWith('certificate-'),
  });
});
afterAll(async () => {
  await cluster.stop();
  await rm(directory, { recursive: true });
});

it('renews a two-minute certificate repeatedly, each time before it expires', async () => {
  const files = { certificate: path('n.crt'), key: path('n.key') };
  const wanted = nodeCertificates('n1', '10.0.0.1').client;
  const client = cluster.clientOfNode('n1');
  const renewal = renewCertificate({ files, wanted, client, clock, logger: silentLogger }).start();
  for (let round = 0; round < 4; round++) {
    const before = await readFile(files.certificate, 'utf8');
    const validity = validityOf(readCertificate(before));
    const after = await eventually('another certificate', async () => {
      await clock.advance(clock.now() < renewalMs(validity) ? 5_000 : 10);
      const now = await readFile(files.certificate, 'utf8');
      return new X509Certificate(now).serialNumber !== new X509Certificate(before).serialNumber && now;
    });
    expect(clock.now()).toBeLessThan(validity.untilMs);
    const key = await readFile(files.key, 'utf8');
    expect(new X509Certificate(after).checkPrivateKey(createPrivateKey(key))).toBe(true);
    expect(() => createSecureContext({ cert: after, key })).not.toThrow();
  }
  expect((await lstat(files.certificate)).mode & 0o077).toBe(0);
  await renewal.stop();
});
