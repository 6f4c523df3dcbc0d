/** Tests how a new machine bootstraps TLS trust with a cluster using only a join token. */
import { X509Certificate } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { bootstrapSecretOf, serversGroup } from '../../../api/kinds/access/bootstrap-secret.ts';
import { CertificateSigningRequest, Secret } from '../../../api/kinds/resources.ts';
import {
  createBootstrapToken,
  joinTokenOf,
  readJoinToken,
} from '../../../api/meta/certificates/join-token.ts';
import { createCertificateAuthority, issueCertificate } from '../../../api/server/access/pki.ts';
import {
  nodeCertificates,
  requestCertificate,
  serverCaSpec,
} from '../../../client/access/certificate-request.ts';
import { discoverCluster, serverUrlOf } from '../../../client/access/cluster-discovery.ts';
import { connect } from '../../../client/http-client.ts';
import { ControlPlane } from '../../controllers/control-plane.ts';
import { eventually } from '../../kit/eventually.ts';

let cluster: ControlPlane;
let directory: string;
let address: string;
let authority: string;
let storeAuthority: string;
const token = createBootstrapToken();

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'first-contact-'));
  cluster = await ControlPlane.start();
  const { port, authority: pair } = await cluster.listen(join(directory, 'kubeconfig'));
  [address, authority] = [`127.0.0.1:${port}`, pair.certPem];
  cluster.advertise({ address: '127.0.0.1', port }, authority);
  const [certificate, key] = [join(directory, 'ca.crt'), join(directory, 'ca.key')];
  await Promise.all([writeFile(certificate, pair.certPem), writeFile(key, pair.keyPem)]);
  const ofStore = await createCertificateAuthority();
  storeAuthority = ofStore.certPem;
  const store = { certificate: join(directory, 'etcd-ca.crt'), key: join(directory, 'etcd-ca.key') };
  await Promise.all([writeFile(store.certificate, ofStore.certPem), writeFile(store.key, ofStore.keyPem)]);
  const signing = { certificate, key, mostSeconds: 86_400, store };
  cluster.startControllers(undefined, { signing, isChosen: (name) => name.startsWith('certificate-') });
  await cluster.client.create(Secret, bootstrapSecretOf(token));
});
afterAll(async () => {
  await cluster.stop();
  await rm(directory, { recursive: true });
});

it('a machine verifies the cluster with the join token and gets a certificate for a key that it generated', async () => {
  const config = await eventually('the cluster tells who it is', () =>
    discoverCluster(address, readJoinToken(joinTokenOf(token, authority))).catch(() => undefined),
  );
  expect(config).toMatchObject({ ca: authority, token: `${token.id}.${token.secret}` });
  const client = connect(config);
  const asked = requestCertificate(client, {
    signer: 'kubernetes.io/kube-apiserver-client',
    commonName: 'jane',
    organizations: ['devs'],
    usages: ['digital signature', 'client auth'],
  });
  const request = await eventually('the request', async () => {
    const { items } = await cluster.client.list(CertificateSigningRequest);
    return items[0];
  });
  expect(request.spec.username).toBe(`system:bootstrap:${token.id}`);
  const conditions = [{ type: 'Approved', status: 'True', reason: 'Fine' }];
  await cluster.client.patch(
    CertificateSigningRequest,
    { name: request.metadata.name },
    { type: 'merge', body: { status: { conditions } } },
    { subresource: 'approval' },
  );
  const { certPem, keyPem } = await asked;
  expect(new X509Certificate(certPem).subject).toBe('O=devs\nCN=jane');
  const { certPem: ca } = { certPem: config.ca ?? '' };
  const own = connect({
    server: config.server,
    ca,
    clientCertificate: certPem,
    clientKey: keyPem,
    namespace: '',
  });
  await expect(own.raw('/api')).resolves.toBeDefined();
  for (const each of [client, own]) each.close();
});

it('a node gets its certificates and a server gets an intermediate CA without manual approval', async () => {
  const [join, serve] = [createBootstrapToken(), createBootstrapToken()];
  await cluster.client.create(Secret, bootstrapSecretOf(join));
  await cluster.client.create(Secret, bootstrapSecretOf(serve, { groups: [serversGroup] }));
  const config = await discoverCluster(address, readJoinToken(joinTokenOf(join, authority)));
  const wanted = nodeCertificates('n1', '127.0.0.1');
  const machine = connect(config);
  const { certPem: clientCertificate, keyPem: clientKey } = await requestCertificate(machine, wanted.client);
  const node = connect({ ...config, token: '', clientCertificate, clientKey });
  const serving = await requestCertificate(node, wanted.serving);
  expect(new X509Certificate(serving.certPem).subjectAltName).toBe('DNS:n1, IP Address:127.0.0.1');
  const elsewhere = nodeCertificates('n1', '10.0.0.9').serving;
  await expect(requestCertificate(node, elsewhere, { timeoutMs: 500 })).rejects.toThrow(
    /is waiting for approval \(the signer cannot verify that 10\.0\.0\.9 belongs to node n1 \(verified hosts: n1, 127\.0\.0\.1\)\); run /,
  );
  await expect(requestCertificate(machine, serverCaSpec('s2'))).rejects.toThrow(
    /^signer gantry.dev\/authority rejected the certificate request: only control plane servers may request an intermediate CA/,
  );
  const server = connect({ ...config, token: `${serve.id}.${serve.secret}` });
  const own = await requestCertificate(server, serverCaSpec('s2'));
  expect(new X509Certificate(own.certPem).ca).toBe(true);
  const member = await requestCertificate(server, serverCaSpec('s2', 'store'));
  expect(new X509Certificate(member.certPem).checkIssued(new X509Certificate(storeAuthority))).toBe(true);
  const ann = { commonName: 'ann', usage: 'client', days: 1 } as const;
  const signed = await issueCertificate(own, ann);
  const person = connect({
    ...config,
    token: '',
    clientCertificate: signed.certPem,
    clientKey: signed.keyPem,
  });
  await expect(person.raw('/api')).resolves.toBeDefined();
  for (const each of [machine, node, server, person]) each.close();
});

it('a join token of another cluster is rejected before any credential is sent to the server', async () => {
  const other = await createCertificateAuthority();
  await expect(
    discoverCluster(address, readJoinToken(joinTokenOf(token, other.certPem))),
  ).rejects.toMatchObject({
    reason: 'Forbidden',
    message: expect.stringContaining('does not belong to the cluster that issued the join token'),
  });
});

it('the timeout error names the certificate request that is waiting for approval', async () => {
  const wanted = { signer: 'example.com/mine', commonName: 'jane', usages: ['client auth'] };
  await expect(requestCertificate(cluster.client, wanted, { timeoutMs: 1 })).rejects.toThrow(
    /^no certificate was issued within 0.001 s: request csr-\S+ is waiting for approval; run "kubectl certificate approve csr-/,
  );
});

it.each([
  ['10.0.0.10', 'https://10.0.0.10:6443'],
  ['api.example.com:443', 'https://api.example.com:443'],
  ['fd00::1', 'https://[fd00::1]:6443'],
  ['https://api.example.com/prod', 'https://api.example.com:443/prod'],
])('parses %s as the server URL %s', (text, url) => expect(serverUrlOf(text)).toBe(url));

it.each(['', 'http://10.0.0.10', 'a b'])('rejects %j as a server address', (text) =>
  expect(() => serverUrlOf(text)).toThrow('not a valid server address'),
);
