// @module-tag ci
/** Requests and watches over one HTTP/2 connection, against the real listener. A TCP relay counts and breaks connections. */
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { connect as connectHttp2, constants, createSecureServer, type ServerHttp2Stream } from 'node:http2';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { ConfigMap, Secret } from '../../../api/kinds/resources.ts';
import { rereadMs } from '../../../api/meta/certificates/certificate.ts';
import { createAuthenticator } from '../../../api/server/access/authenticate.ts';
import { createCertificateAuthority, issueCertificate } from '../../../api/server/access/pki.ts';
import { connect, type HttpClient } from '../../../client/http-client.ts';
import { multiplexed } from '../../../client/transport/multiplexed-transport.ts';
import { systemClock, VirtualClock } from '../../../lib/clock.ts';
import { TestServer } from '../../api/server/test-server.ts';

const host = '127.0.0.1';
const namespace = 'default';
const authority = await createCertificateAuthority();
const ca = authority.certPem;
const issue = async (commonName: string, group: string) => {
  const subject = { commonName, organizations: [group], hosts: [host] };
  const { certPem, keyPem } = await issueCertificate(authority, { ...subject, usage: 'both', days: 1 });
  return { cert: certPem, key: keyPem };
};
const admin = await issue('admin', 'system:masters');
const node = await issue('system:node:n1', 'system:nodes');
const tenant = await issue('tenant', 'team-b');

async function relayTo(port: number) {
  const sockets: Socket[] = [];
  let reads = 0;
  const relay = createServer((near) => {
    const far = createConnection({ host, port });
    for (const socket of [near, far]) sockets.push(socket.on('error', () => near.destroy()));
    near.on('data', () => reads++);
    near.pipe(far).pipe(near);
  });
  await once(relay.listen(0, host), 'listening');
  const cut = () => {
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(() => {
    cut();
    relay.close();
  });
  const clock = new VirtualClock();
  const server = `https://${host}:${(relay.address() as AddressInfo).port}`;
  const configOf = ({ cert, key } = admin) => ({
    server,
    namespace,
    ca,
    clientCertificate: cert,
    clientKey: key,
  });
  return {
    configOf,
    clock,
    cut,
    reads: () => reads,
    connections: () => sockets.length / 2,
    freeze() {
      for (const socket of sockets) socket.unpipe();
    },
    clientOf(identity = admin, config = {}) {
      const client = connect({ ...configOf(identity), ...config }, { openTransport: multiplexed, clock });
      onTestFinished(() => client.close());
      return client;
    },
  };
}

async function start(clock = systemClock) {
  const api = await TestServer.start({ clock, authenticator: createAuthenticator({}) });
  onTestFinished(() => api.close());
  const listener = await api.server.listen({ addresses: [host], port: 0, tls: { ...admin, clientCa: ca } });
  const server = `https://${host}:${listener.port}`;
  const writer = connect({ server, namespace, ca, clientCertificate: admin.cert, clientKey: admin.key });
  const create = (name: string, text = '') =>
    writer.create(ConfigMap, { metadata: { namespace, name }, data: { text } });
  onTestFinished(() => writer.close());
  await create('first');
  return { api, listener, server, create, ...(await relayTo(listener.port)) };
}

/** Opens a watch, and returns a function that waits for the name in its next event. */
async function watch(client: HttpClient, signal?: AbortSignal) {
  const events = client.watch(ConfigMap, { namespace, signal });
  const next = async () => (await events.next()).value?.object.metadata.name;
  expect(await next()).toBe('first');
  return next;
}

const list = (client: HttpClient) => client.list(ConfigMap, { namespace, limit: 500 });

it('300 watches and a list share one connection', async () => {
  const { clientOf, create, connections } = await start();
  const client = clientOf();
  const watches = await Promise.all(Array.from({ length: 300 }, () => watch(client)));
  await create('second');
  expect(new Set(await Promise.all(watches.map((next) => next())))).toEqual(new Set(['second']));
  expect((await list(client)).items).toHaveLength(2);
  expect(connections()).toBe(1);
});

it("the probes of a component's other clients use the connection of its watches", async () => {
  const { configOf, connections } = await start();
  const config = configOf();
  const [client, prober] = [connect(config, { openTransport: multiplexed }), multiplexed({ config })];
  const probe = async () => (await prober.request({ method: 'GET', path: '/livez', headers: {} })).status;
  await watch(client);
  expect([await probe(), connections()]).toEqual([200, 1]);
  client.close();
  expect([await probe(), connections()]).toEqual([200, 2]);
  prober.close();
});

it('a watch that is canceled or not read does not affect the others', async () => {
  const { clientOf, create, connections } = await start();
  const client = clientOf();
  const stop = new AbortController();
  const [next, canceled] = await Promise.all([watch(client), watch(client, stop.signal), watch(client)]);
  stop.abort();
  expect(await canceled()).toBeUndefined();
  for (let at = 0; at < 12; at++) {
    await create(`large-${at}`, 'x'.repeat(900_000));
    expect(await next()).toBe(`large-${at}`);
  }
  const first = await list(client);
  const rest = await client.list(ConfigMap, { namespace, limit: 500, continue: first.metadata.continue });
  expect([...first.items, ...rest.items]).toHaveLength(13);
  expect(connections()).toBe(1);
});

it('a broken connection fails its watches, and the next request reconnects', async () => {
  const { clientOf, cut, connections } = await start();
  const client = clientOf();
  const next = await watch(client);
  cut();
  await expect(next()).rejects.toMatchObject({ reason: 'ServiceUnavailable' });
  await watch(client);
  expect(connections()).toBe(2);
});

it('a silent connection is replaced once one of its watches is given up', async () => {
  const { clientOf, clock, freeze, connections } = await start();
  const client = clientOf();
  const stop = new AbortController();
  const [other] = await Promise.all([watch(client), watch(client, stop.signal)]);
  freeze();
  await clock.advance(45_000);
  stop.abort();
  await expect(other()).rejects.toMatchObject({ reason: 'ServiceUnavailable' });
  await watch(client);
  expect(connections()).toBe(2);
});

it('a connection is replaced as soon as all its requests are given up', async () => {
  const { clientOf, freeze, connections } = await start();
  const client = clientOf();
  const stop = new AbortController();
  const next = await watch(client, stop.signal);
  freeze();
  stop.abort();
  await next();
  await watch(client);
  expect(connections()).toBe(2);
});

it('a list times out on a silent connection', async () => {
  const { clientOf, clock, freeze } = await start();
  const client = clientOf();
  await list(client);
  freeze();
  const failure = list(client).catch((error) => error);
  await clock.advance(31_000);
  expect(await failure).toMatchObject({ reason: 'Timeout', message: `no response from ${host} in 30000 ms` });
});

it('a probe does not wait behind a list', async () => {
  const { configOf, freeze } = await start();
  const transport = multiplexed({ config: configOf() });
  const get = (path: string) => transport.request({ method: 'GET', path, headers: {} });
  await get('/api/v1/configmaps?limit=1');
  freeze();
  const stuck = get('/api/v1/configmaps?limit=1').catch((error) => error);
  await new Promise(setImmediate);
  expect((await get('/livez')).status).toBe(200);
  transport.close();
  expect(await stuck).toMatchObject({ reason: 'ServiceUnavailable' });
});

it('a response that the client stops reading ends with an error', async () => {
  const serverClock = new VirtualClock();
  const { server, create } = await start(serverClock);
  await create('large', 'x'.repeat(900_000));
  const session = connectHttp2(server, { ca, ...admin });
  onTestFinished(() => session.destroy());
  const request = session.request({ ':path': '/api/v1/namespaces/default/configmaps/large' });
  await once(request, 'response');
  const failed = once(request, 'error');
  await serverClock.advance(61_000);
  expect(String(await failed)).toContain('NGHTTP2_INTERNAL_ERROR');
});

it('revoking the certificate ends its watches', async () => {
  const { clientOf, listener } = await start();
  const next = await watch(clientOf());
  listener.connections.closeWhere(({ commonName }) => commonName === 'admin');
  await expect(next()).rejects.toMatchObject({ reason: 'ServiceUnavailable' });
});

it('a server that shuts down ends the watches without waiting for a timeout or a frozen client', async () => {
  const { api, clientOf, freeze } = await start(new VirtualClock());
  await list(clientOf());
  freeze();
  const client = clientOf();
  const next = await watch(client);
  const [last] = await Promise.all([next(), api.server.close()]);
  expect(last).toBeUndefined();
  await expect(list(client)).rejects.toMatchObject({ reason: 'ServiceUnavailable' });
});

it('new requests use a renewed certificate, while open watches continue', async () => {
  const { clientOf, clock, create } = await start();
  const directory = await mkdtemp(join(tmpdir(), 'gantry-test-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const certificateFiles = { certificate: join(directory, 'cert'), key: join(directory, 'key') };
  const client = clientOf(admin, { certificateFiles });
  const next = await watch(client);
  await writeFile(certificateFiles.certificate, node.cert);
  await writeFile(certificateFiles.key, node.key);
  await clock.advance(rereadMs);
  await expect(client.list(Secret, { limit: 1 })).rejects.toThrow(/system:node:n1/);
  await create('second');
  expect(await next()).toBe('second');
});

it.each([
  ['a node, over HTTP/2', node, 1],
  ['a user of another namespace, who gets only HTTP/1.1', tenant, 2],
])('authorization applies to %s', async (_who, identity, expected) => {
  const { clientOf, connections } = await start();
  const client = clientOf(identity);
  await expect(list(client)).rejects.toMatchObject({ reason: 'Forbidden' });
  await expect(watch(client)).rejects.toMatchObject({ reason: 'Forbidden' });
  await expect(write(client, 'a')).rejects.toMatchObject({ reason: 'Forbidden' });
  expect(connections()).toBe(expected);
});

it('the client refuses a server that its CA did not sign', async () => {
  const { clientOf } = await start();
  const client = clientOf(admin, { ca: (await createCertificateAuthority()).certPem });
  await expect(list(client)).rejects.toThrow(/^cannot reach 127.0.0.1: .*certificate/);
});

it.each([
  ['an earlier release', ['http/1.1']],
  ['a load balancer without ALPN', []],
])('the client uses HTTP/1.1 with %s', async (_server, ALPNProtocols) => {
  const server = createHttpsServer({ ...admin, ALPNProtocols }, (_, response) =>
    response.end('{"items":[]}'),
  );
  await once(server.listen(0, host), 'listening');
  onTestFinished(() => void server.close());
  const { clientOf, connections } = await relayTo((server.address() as AddressInfo).port);
  const client = clientOf();
  expect([(await list(client)).items, (await list(client)).items]).toEqual([[], []]);
  expect(connections()).toBe(2);
});

it('a client that offers both protocols gets HTTP/1.1', async () => {
  const { listener } = await start();
  const socket = connectTls({ host, port: listener.port, ca, ...admin, ALPNProtocols: ['h2', 'http/1.1'] });
  await once(socket, 'secureConnect');
  expect(socket.alpnProtocol).toBe('http/1.1');
  socket.destroy();
});

const write = (client: HttpClient, name: string, signal?: AbortSignal) =>
  client.create(ConfigMap, { metadata: { namespace, name } }, { signal });
const writeMany = (client: HttpClient, prefix: string) =>
  Promise.all(Array.from({ length: 20 }, (_, at) => write(client, `${prefix}-${at}`)));

it("one turn's writes arrive together, on the connection of the watches", async () => {
  const { clientOf, connections, reads } = await start();
  const client = clientOf();
  await watch(client);
  await client.get(ConfigMap, { namespace, name: 'first' });
  const before = reads();
  await writeMany(client, 'a');
  expect(reads() - before).toBe(1);
  await expect(
    client.delete(ConfigMap, { namespace, name: 'first' }, { preconditions: { uid: 'other' } }),
  ).rejects.toMatchObject({ reason: 'Conflict' });
  expect([(await list(client)).items.length, connections()]).toEqual([21, 1]);
});

it('a large body takes another connection', async () => {
  const { clientOf, connections } = await start();
  const client = clientOf();
  await list(client);
  await client.create(ConfigMap, { metadata: { name: 'large' }, data: { text: 'x'.repeat(300_000) } });
  expect(connections()).toBe(2);
});

it("a dead connection of the watches does not delay a lease's client", async () => {
  const { configOf, freeze } = await start();
  const config = configOf();
  const client = connect(config, { openTransport: multiplexed });
  const leaseClient = connect(config, { openTransport: multiplexed, maxConnections: 1 });
  onTestFinished(() => client.close());
  onTestFinished(() => leaseClient.close());
  await watch(client);
  freeze();
  expect((await write(leaseClient, 'lease')).metadata.name).toBe('lease');
});

it('the retry of a write that was given up avoids the silent connection', async () => {
  const { clientOf, clock, freeze } = await start();
  const client = clientOf();
  await watch(client);
  freeze();
  const late = new AbortController();
  const failure = write(client, 'a', late.signal).catch((error) => error);
  await clock.advance(2000);
  late.abort();
  expect(await failure).toMatchObject({ reason: 'Timeout' });
  await write(client, 'a');
});

it('each write happens once while the server sends GOAWAY, and watches continue', async () => {
  const { clientOf, listener, connections } = await start();
  const client = clientOf();
  const next = await watch(client);
  const writes: Promise<unknown>[] = [];
  listener.shed();
  for (let turn = 0; turn < 50; turn++) {
    writes.push(write(client, `a-${turn}`));
    await new Promise(setImmediate);
  }
  await Promise.all(writes);
  expect(connections()).toBeGreaterThan(1);
  expect(await next()).toBe('a-0');
  await list(client);
  listener.shed();
  await writeMany(client, 'b');
  expect((await list(client)).items).toHaveLength(71);
});

/** Starts a server that answers lists and HTTP/1.1, and leaves other requests to `fail`. */
async function faultyServer(fail: (stream: ServerHttp2Stream) => void, initialWindowSize = 1 << 20) {
  const versions: number[] = [];
  const options = { ...admin, allowHTTP1: true, settings: { initialWindowSize } };
  const server = createSecureServer(options, ({ url, httpVersionMajor, stream }, response) => {
    const isList = url.includes('limit=');
    if (!isList) versions.push(httpVersionMajor);
    if (isList || httpVersionMajor === 1) response.end('{"items":[]}');
    else fail(stream);
  });
  await once(server.listen(0, host), 'listening');
  onTestFinished(() => void server.close());
  const relay = await relayTo((server.address() as AddressInfo).port);
  const client = relay.clientOf(admin, { servers: [] });
  await list(client);
  return { client, versions, cut: relay.cut };
}

it.each<[string, (stream: ServerHttp2Stream) => void]>([
  ['REFUSED_STREAM', (stream) => stream.close(constants.NGHTTP2_REFUSED_STREAM)],
  ['a GOAWAY that excludes it', (stream) => stream.session!.goaway(0, 1)],
])('a write is sent again after %s', async (_fault, fail) => {
  const { client, versions } = await faultyServer(fail);
  await write(client, 'a');
  expect(versions).toEqual([2, 1]);
});

it.each<[string, (stream: ServerHttp2Stream, cut: () => void) => void]>([
  ['a reset', (stream) => stream.destroy(new Error('failed'))],
  ['a reset without an error', (stream) => stream.close()],
  ['a GOAWAY that includes it', (stream) => stream.session!.destroy()],
  ['the death of the server', (_stream, cut) => cut()],
  [
    'half a response',
    (stream, cut) => {
      stream.respond();
      stream.write('{', () => stream.session!.ping(cut));
    },
  ],
])('a write is not sent again after %s', async (_fault, fail) => {
  const { client, versions, cut } = await faultyServer((stream): void => fail(stream, cut));
  await expect(write(client, 'a')).rejects.toMatchObject({
    reason: 'Timeout',
    message: expect.stringContaining('may have taken effect'),
  });
  expect(versions).toEqual([2]);
});

it('a read is sent again if its connection breaks', async () => {
  const { client, versions, cut } = await faultyServer((): void => cut());
  await client.get(ConfigMap, { namespace, name: 'a' });
  expect(versions).toEqual([2, 1]);
});

it('a release that serves only GET over HTTP/2 gets writes over HTTP/1.1', async () => {
  const { client, versions } = await faultyServer((stream) => stream.close(), 65_535);
  await write(client, 'a');
  expect(versions).toEqual([1]);
});
