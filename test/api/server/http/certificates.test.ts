/** Certificate expiry: warnings before it, errors after it, and renewal without a restart. */
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Event } from '../../../../api/kinds/resources.ts';
import { issueCertificate, type KeyPair } from '../../../../api/server/access/pki.ts';
import type { Listener } from '../../../../api/server/http/listener.ts';
import { connect } from '../../../../client/http-client.ts';
import { collectionPath } from '../../../../client/resource-path.ts';
import { eventually } from '../../../kit/eventually.ts';
import { send, type TestAuthority, testAuthority } from '../../../kit/test-authority.ts';
import { admin, TestServer } from '../test-server.ts';

let pki: TestAuthority;
let server: TestServer;
let listener: Listener;
let serving: KeyPair;

const identityOf = ({ certPem, keyPem }: KeyPair) => ({
  cert: certPem,
  key: keyPem,
  clientCa: pki.authority.certPem,
});

beforeAll(async () => {
  pki = await testAuthority();
  // A certificate that is about to expire.
  const request = { commonName: 'brief', hosts: ['127.0.0.1'], usage: 'server', days: 1 / 1440 } as const;
  serving = await issueCertificate(pki.authority, request);
  server = await TestServer.start({ ownCertificates: () => ({ 'apiserver.crt': serving.certPem }) });
  listener = await server.server.listen({ addresses: ['127.0.0.1'], port: 0, tls: identityOf(serving) });
});
afterAll(() => server.close());

async function get(path: string, { certPem, keyPem } = pki.admin) {
  const tls = { ca: pki.authority.certPem, cert: certPem, key: keyPem, agent: false } as const;
  const answer = await send({ port: listener.port, path, ...tls });
  const { subject } = (answer.socket as TLSSocket).getPeerCertificate();
  return { status: answer.statusCode, server: subject.CN, body: await text(answer) };
}

test('the server tells a client that its certificate has expired', async () => {
  const request = { commonName: 'system:node:w1', usage: 'client', days: -1 / 1440 } as const;
  const { status, body } = await get('/api/v1/nodes', await issueCertificate(pki.authority, request));
  expect(status).toBe(401);
  expect(JSON.parse(body).message).toMatch(/^Unauthorized: the certificate of system:node:w1 expired on 20/);
});

test('an upcoming expiry produces a /readyz warning, a metric and an event', async () => {
  const { status, body } = await get('/readyz?verbose');
  expect(status).toBe(200);
  expect(body).toMatch(/^\[!\]certificates warning: apiserver\.crt expires on 20.*Z$/m);
  expect((await get('/metrics')).body).toMatch(
    /^certificate_not_after_seconds\{certificate="apiserver.crt"\} \d+$/m,
  );
  const events = await eventually('an event', async () => {
    const answer = await server.raw('GET', collectionPath(Event, 'default'), undefined, { user: admin });
    return answer.body.items.length > 0 && answer.body.items;
  });
  expect(events[0]).toMatchObject({ reason: 'CertificateEnds', involvedObject: { name: 'kube-system' } });
});

test('new connections get a renewed certificate, and a renewal with the wrong key changes nothing', async () => {
  expect((await get('/version')).server).toBe('brief');
  const mismatched = { ...identityOf(pki.serving), key: pki.admin.keyPem };
  expect(() => listener.renew(mismatched)).toThrow();
  expect((await get('/version')).server).toBe('brief');
  listener.renew(identityOf(pki.serving));
  expect((await get('/version')).server).toBe('s');
});

test("the client reports when the server's certificate expired", async () => {
  const request = { commonName: 'over', hosts: ['127.0.0.1'], usage: 'server', days: -1 / 1440 } as const;
  listener.renew(identityOf(await issueCertificate(pki.authority, request)));
  const config = {
    server: `https://127.0.0.1:${listener.port}`,
    ca: pki.authority.certPem,
    namespace: 'default',
  };
  const client = connect(config);
  await expect(client.raw('/version')).rejects.toThrow(
    /^cannot reach 127\.0\.0\.1: the server's certificate expired on 20.*Z$/,
  );
  client.close();
});
