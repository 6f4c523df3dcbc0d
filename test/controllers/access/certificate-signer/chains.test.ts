// @module-tag ci
/**
 * Tests intermediate CAs: a client that trusts only the cluster's root CA accepts the certificates that they
 * issue.
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, it } from 'vitest';
import {
  createCertificateAuthority,
  issueCertificate,
  type KeyPair,
} from '../../../../api/server/access/pki.ts';
import { kubeconfigOf, writeKubeconfig } from '../../../../client/access/kubeconfig-file.ts';
import { connect } from '../../../../client/http-client.ts';
import { issue, parseRequest } from '../../../../controllers/access/certificate-signer/signing.ts';
import { TestServer } from '../../../api/server/test-server.ts';

let directory: string;
let server: TestServer;
let root: KeyPair;
const path = (file: string): string => join(directory, file);

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'chains-'));
  [server, root] = await Promise.all([TestServer.start(), createCertificateAuthority()]);
});
afterAll(async () => {
  await server.close();
  await rm(directory, { recursive: true });
});

/** Issues an intermediate CA with the given name, as the signer does for a control plane server. */
async function issueIntermediateCa({ certPem, keyPem }: KeyPair, name: string): Promise<KeyPair> {
  const files = { certificate: path(`${name}-by.crt`), key: path(`${name}-by.key`), mostSeconds: 60 };
  await Promise.all([writeFile(files.certificate, certPem), writeFile(files.key, keyPem)]);
  const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
  const output = ['-keyout', path(name), '-out', path(`${name}.csr`)];
  await execa('openssl', ['req', '-new', ...curve, '-subj', `/CN=${name}`, ...output]);
  const request = await parseRequest((await readFile(path(`${name}.csr`))).toString('base64'));
  const wish = { usages: ['cert sign'], seconds: 60, nowMs: Date.now() };
  return { certPem: await issue(request, files, wish), keyPem: await readFile(path(name), 'utf8') };
}

it('kubectl, Node and OpenSSL accept server and client certificates from a chain of three CAs', async () => {
  const second = await issueIntermediateCa(root, 'second');
  const third = await issueIntermediateCa(second, 'third');
  const organizations = ['system:masters'];
  const [serving, ann] = await Promise.all([
    issueCertificate(third, { commonName: 's', hosts: ['127.0.0.1'], usage: 'server', days: 1 }),
    issueCertificate(third, { commonName: 'ann', organizations, usage: 'client', days: 1 }),
  ]);
  const tls = { cert: serving.certPem, key: serving.keyPem, clientCa: root.certPem };
  const { port } = await server.server.listen({ addresses: ['127.0.0.1'], port: 0, tls });
  const config = {
    server: `https://127.0.0.1:${port}`,
    ca: root.certPem,
    namespace: 'default',
    clientCertificate: ann.certPem,
    clientKey: ann.keyPem,
  };
  const client = connect(config);
  await expect(client.raw('/api/v1/namespaces/default')).resolves.toMatchObject({ kind: 'Namespace' });
  client.close();
  await writeKubeconfig(path('kubeconfig'), kubeconfigOf('chained', config));
  const { stdout } = await execa('kubectl', [
    '--kubeconfig',
    path('kubeconfig'),
    'auth',
    'whoami',
    '-o',
    'name',
  ]);
  expect(stdout).toContain('selfsubjectreview');
  for (const [name, text] of Object.entries({ 'root.crt': root.certPem, 'ann.crt': ann.certPem }))
    await writeFile(path(name), text);
  const chain = ['-untrusted', path('ann.crt'), path('ann.crt')];
  await execa('openssl', ['verify', '-purpose', 'sslclient', '-CAfile', path('root.crt'), ...chain]);
});
