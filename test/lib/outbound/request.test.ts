/** Tests outbound requests over real connections, with a proxy and servers on loopback. */
import { once } from 'node:events';
import type { RequestListener } from 'node:http';
import { type AddressInfo, createServer, type LookupFunction } from 'node:net';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { ConnectionPool } from '../../../lib/outbound/connection-pool.ts';
import { type OutboundRequest, sendOutbound } from '../../../lib/outbound/request.ts';
import { readAll } from '../../../lib/read-all.ts';
import { freePorts } from '../../kit/free-port.ts';
import { setVariables, useProxy } from '../../kit/http-proxy.ts';
import { listening } from '../../kit/listening.ts';
import { type PrivateCa, privateCa } from '../../kit/private-ca.ts';

let company: PrivateCa;
beforeAll(async () => {
  company = await privateCa(['shop.test', '127.0.0.1']);
});

const echo: RequestListener = async (request, response) => {
  const { host, 'proxy-authorization': login = '' } = request.headers;
  response.end(`${request.method} ${host}${request.url} ${await readAll(request)}${login}`.trim());
};
const portOf = async (tls?: PrivateCa['tls']) => (await listening(echo, tls)).split(':')[1];
const text = async (url: string, request?: OutboundRequest) =>
  String(await readAll(await sendOutbound(new URL(url), request)));
const resolvingTo = (...addresses: string[]) => {
  const lookup: LookupFunction = (_host, _options, done) =>
    done(
      null,
      addresses.map((address) => ({ address, family: 4 })),
    );
  return { lookup, isInCluster: () => false };
};

it.each(['NODE_EXTRA_CA_CERTS', 'SSL_CERT_FILE'] as const)('trusts the CAs in %s', async (variable) => {
  const url = `https://127.0.0.1:${await portOf(company.tls)}/`;
  await expect(text(url)).rejects.toThrow('certificate');
  company.trust(variable);
  expect(await text(url)).toContain('GET');
  await expect(text(url, { ca: (await privateCa(['other.test'])).ca })).rejects.toThrow('certificate');
});

it.each(['http', 'https'])('sends requests through an %s proxy that requires a login', async (scheme) => {
  company.trust();
  const proxy = await useProxy({
    login: 'anna:p@ss/word',
    ...(scheme === 'https' ? { tls: company.tls } : {}),
  });
  const [secure, plain] = [await portOf(company.tls), await portOf()];
  const post = { method: 'POST', body: 'hello' };
  expect(await text(`https://shop.test:${secure}/a?b`, post)).toBe(`POST shop.test:${secure}/a?b hello`);
  expect(await text(`http://shop.test:${plain}/a?b`, post)).toBe(`POST shop.test:${plain}/a?b hello`);
  expect(proxy.requests).toEqual([`CONNECT shop.test:${secure}`, `POST http://shop.test:${plain}/a?b`]);
});

it("verifies the server's name inside a tunnel", async () => {
  company.trust();
  await useProxy();
  await expect(text(`https://other.test:${await portOf(company.tls)}`)).rejects.toThrow('altnames');
});

it('a pool reuses a tunnel, even after the signal of the first request aborts', async () => {
  const proxy = await useProxy();
  const pool = new ConnectionPool({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => pool.close());
  const url = `https://shop.test:${await portOf(company.tls)}`;
  const first = new AbortController();
  await text(url, { pool, ca: company.ca, signal: first.signal });
  await text(url, { pool, ca: company.ca });
  first.abort();
  await text(url, { pool, ca: company.ca });
  expect(proxy.requests).toHaveLength(1);
});

it('a guarded request tunnels to the checked address, and still sends and verifies the name', async () => {
  const proxy = await useProxy();
  const [secure, plain] = [await portOf(company.tls), await portOf()];
  const request = { guard: resolvingTo('192.0.2.7'), ca: company.ca };
  expect(await text(`https://shop.test:${secure}`, request)).toBe(`GET shop.test:${secure}/`);
  expect(await text(`http://shop.test:${plain}`, request)).toBe(`GET shop.test:${plain}/`);
  expect(proxy.requests).toEqual([`CONNECT 192.0.2.7:${secure}`, `CONNECT 192.0.2.7:${plain}`]);
});

it('a request to an endpoint in the cluster does not use the proxy', async () => {
  const proxy = await useProxy();
  const endpoint = { host: '127.0.0.1', port: Number(await portOf(company.tls)) };
  expect(await text('https://shop.test', { endpoint, ca: company.ca })).toBe('GET shop.test/');
  expect(proxy.requests).toEqual([]);
});

it('errors name the proxy and the reason, but not the password', async () => {
  const { address } = await useProxy({ login: 'anna:right' });
  const [closed] = await freePorts(1);
  await expect(text(`https://shop.test:${closed}`)).rejects.toThrow(
    `the proxy ${address} responded with HTTP 503 to the request for shop.test:${closed}`,
  );
  for (const [proxy, reason] of [
    [address, 'HTTP 407'],
    [`127.0.0.1:${closed}`, 'ECONNREFUSED'],
  ]) {
    setVariables({ HTTPS_PROXY: `http://anna:hunter2@${proxy}`, HTTP_PROXY: `http://anna:hunter2@${proxy}` });
    for (const scheme of ['http', 'https'])
      await expect(text(`${scheme}://shop.test:${closed}`)).rejects.toThrow(
        new RegExp(`^(?!.*hunter2).*the proxy ${proxy}.*${reason}`),
      );
  }
});

it('aborting a request closes its connection to a proxy that does not respond', async () => {
  const silent = createServer();
  await once(silent.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void silent.close());
  setVariables({ HTTPS_PROXY: `127.0.0.1:${(silent.address() as AddressInfo).port}` });
  const stop = new AbortController();
  const failed = expect(text('https://shop.test', { signal: stop.signal })).rejects.toThrow('abort');
  const [socket] = await once(silent, 'connection');
  const closed = new Promise((resolve) =>
    socket
      .on('error', () => {})
      .on('close', resolve)
      .resume(),
  );
  stop.abort();
  await Promise.all([failed, closed]);
});

it('a connection error gives the reason for each address of the host', async () => {
  const [closed] = await freePorts(1);
  await expect(
    text(`http://shop.test:${closed}`, { guard: resolvingTo('127.0.0.1', '127.0.0.2') }),
  ).rejects.toThrow(`connect ECONNREFUSED 127.0.0.1:${closed}; connect ECONNREFUSED 127.0.0.2:${closed}`);
});
