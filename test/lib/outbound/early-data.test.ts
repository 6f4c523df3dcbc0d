/** Tests requests whose peer has answered before the request receives its connection. */
import { once } from 'node:events';
import { ClientRequest } from 'node:http';
import { type AddressInfo, connect as connectTcp, createServer, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { Worker } from 'node:worker_threads';
import { beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { connect } from '../../../client/http-client.ts';
import { requestNode } from '../../../client/transport/node-request.ts';
import { systemClock } from '../../../lib/clock.ts';
import { acceptEarlyData } from '../../../lib/outbound/early-data.ts';
import { openTunnel } from '../../../lib/outbound/proxy.ts';
import { sendOutbound } from '../../../lib/outbound/request.ts';
import { readAll } from '../../../lib/read-all.ts';
import { exchanges } from '../../../nodeagent/network-probes/exchanges.ts';
import { setVariables } from '../../kit/http-proxy.ts';
import { type PrivateCa, privateCa } from '../../kit/private-ca.ts';

/** An HTTPS server and a proxy to it, which work while the test's thread is blocked. */
const peers = `
  const { parentPort, workerData: { tls, answered } } = require('node:worker_threads');
  const server = require('node:https').createServer(tls, (_request, response) => response.end('{}')).listen(0, '127.0.0.1');
  const proxy = require('node:http').createServer().on('connect', (_request, client) => {
    const upstream = require('node:net').connect(server.address().port, '127.0.0.1');
    client.on('error', () => {}).write('HTTP/1.1 200 OK\\r\\n\\r\\n');
    client.pipe(upstream.on('error', () => {})).pipe(client);
    upstream.once('data', () => {
      Atomics.store(answered, 0, 1);
      Atomics.notify(answered, 0);
    });
  });
  proxy.listen(0, '127.0.0.1', () => parentPort.postMessage(proxy.address().port));`;

const answered = new Int32Array(new SharedArrayBuffer(4));
let company: PrivateCa;
let proxyUrl: string;

beforeAll(async () => {
  company = await privateCa(['shop.test']);
  const worker = new Worker(peers, { eval: true, workerData: { tls: company.tls, answered } });
  proxyUrl = `http://127.0.0.1:${await once(worker, 'message')}`;
  return async () => void (await worker.terminate());
});

// Hold each request back until the server's part of the TLS handshake has arrived.
beforeEach(() => {
  answered[0] = 0;
  const { onSocket } = ClientRequest.prototype;
  const spy = vi.spyOn(ClientRequest.prototype, 'onSocket').mockImplementation(function (
    this: ClientRequest,
    ...args
  ) {
    if (args[0] instanceof TLSSocket) Atomics.wait(answered, 0, 0, 10_000);
    onSocket.apply(this, args);
  });
  return () => spy.mockRestore();
});

async function connectedPair(): Promise<[Socket, Socket]> {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const near = connectTcp((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {});
  const [[far]] = await Promise.all([once(server, 'connection'), once(near, 'connect')]);
  onTestFinished(() => {
    for (const socket of [near, far]) socket.destroy();
    server.close();
  });
  return [near, far.on('error', () => {})];
}

it("sends an outbound request through the machine's proxy", async () => {
  setVariables({ HTTPS_PROXY: proxyUrl });
  const response = await sendOutbound(new URL('https://shop.test'), { ca: company.ca });
  expect(String(await readAll(response))).toBe('{}');
});

it("reaches an API server through a kubeconfig's proxy", async () => {
  const client = connect({ server: 'https://shop.test', ca: company.ca, proxyUrl, namespace: 'default' });
  onTestFinished(() => client.close());
  await expect(client.raw('/version')).resolves.toBeDefined();
});

it('reaches a node agent over a connection that is already open', async () => {
  const tunnel = await openTunnel({ proxy: new URL(proxyUrl) }, { host: 'shop.test', port: 443 });
  onTestFinished(() => void tunnel.destroy());
  const config = {
    server: 'https://shop.test',
    ca: company.ca,
    clientCertificate: company.tls.cert,
    clientKey: company.tls.key,
    namespace: 'default',
  };
  const status = {
    addresses: [{ type: 'InternalIP', address: 'shop.test' }],
    daemonEndpoints: { kubeletEndpoint: { Port: 443 } },
  };
  const node = { metadata: { name: 'n1' }, status } as Parameters<typeof requestNode>[1];
  const response = await requestNode(config, node, { method: 'GET', path: '/images', dial: () => tunnel });
  expect(String(await readAll(response))).toBe('{}');
});

it('probes an HTTP server that responds without reading the request', async () => {
  const [socket, far] = await connectedPair();
  far.write('HTTP/1.1 204 No Content\r\n\r\n');
  const target = { host: 'shop.test', address: '127.0.0.1', port: 80, isPadded: false };
  const session = { socket, startTls: () => Promise.reject(), target, clock: systemClock };
  expect(await exchanges.http(session)).toMatchObject({ status: 204 });
});

it('skips only the first check for unread bytes', () => {
  const handle = Object.create({ hasPendingRead: () => true });
  acceptEarlyData({ _handle: handle } as unknown as Socket);
  expect([handle.hasPendingRead(), handle.hasPendingRead()]).toEqual([false, true]);
});
