// @module-tag ci
/** Tests the ingress-nginx annotations that redirect, rewrite and forward requests, on a real HAProxy. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect as connectH2, createServer as createH2cServer, createSecureServer } from 'node:http2';
import { type AddressInfo, connect, type Server, type Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { selfSigned } from '../../../../../controllers/networking/ingress/proxy/self-signed.ts';
import { ingress, ownClass, service, to, withNginx } from '../objects.ts';
import { AnnotatedProxy, echo, placeholder, type Request } from './annotated-proxy.ts';

let proxy: AnnotatedProxy;
beforeAll(async () => {
  proxy = await AnnotatedProxy.start();
});
afterAll(() => proxy?.stop());

const shop = (
  annotations: Record<string, string>,
  rules: Record<string, string> = { 'shop.example/': 'web' },
) => withNginx(ingress('shop', rules), annotations);
/** An Ingress without annotations, for the same Service as `shop`. */
const plain = () => ingress('plain', { 'plain.example/': 'web' });
const onPlain = { host: 'plain.example' };

async function expectOutcomes(expected: Record<string, string>, request?: Request): Promise<void> {
  expect(await proxy.outcomes(expected, request)).toEqual(expected);
}

describe('redirects', () => {
  it('send HTTP to HTTPS for the hosts that have TLS, or for all hosts if forced', async () => {
    const tls = [{ hosts: ['shop.example'] }];
    const rules = { 'shop.example/': 'web', 'open.example/': 'web' };
    await proxy.apply([
      withNginx(ingress('shop', rules, { tls }), { 'ssl-redirect': 'true' }),
      withNginx(ingress('forced', { 'forced.example/': 'web' }), { 'force-ssl-redirect': 'true' }),
    ]);
    const challenge = '/.well-known/acme-challenge/x';
    await expectOutcomes({ '/a?b=c': '308 https://shop.example/a?b=c', [challenge]: `web ${challenge}` });
    await expectOutcomes({ '/a': 'web /a' }, { isHttps: true });
    await expectOutcomes({ '/a': 'web /a' }, { host: 'open.example' });
    const forged = { host: 'forced.example:80', headers: { 'x-forwarded-proto': 'https' } };
    await expectOutcomes({ '/': '308 https://forced.example/' }, forged);
  });

  it('take their default from the IngressClass, which an Ingress can override', async () => {
    const secured = (host: string) => ingress(host, { [`${host}/`]: 'web' }, { tls: [{ hosts: [host] }] });
    const classes = [withNginx(ownClass, { 'ssl-redirect': 'true' })];
    await proxy.apply(
      [secured('shop.example'), withNginx(secured('plain.example'), { 'ssl-redirect': 'false' })],
      { classes },
    );
    await expectOutcomes({ '/': '308 https://shop.example/' });
    await expectOutcomes({ '/': 'web /' }, onPlain);
  });

  it('go to a fixed URL or to the application root, and need no Service', async () => {
    const at = (path: string, values: Record<string, string>, backend = 'none') =>
      withNginx(ingress(path.slice(1), { [`shop.example${path}`]: backend }), values);
    const problems = await proxy.apply([
      at('/old', { 'permanent-redirect': 'https://new.example$request_uri' }),
      at('/kept', { 'permanent-redirect': 'https://new.example', 'permanent-redirect-code': '308' }),
      at('/later', { 'temporal-redirect': 'https://new.example/%[src]|"#' }),
      at('/app', { 'app-root': '/app' }, 'web'),
    ]);
    expect(problems).toEqual([]);
    await expectOutcomes({
      '/old/a?b': '301 https://new.example/old/a?b',
      '/kept/a': '308 https://new.example',
      '/later': '302 https://new.example/%[src]|"#',
      '/': '302 http://shop.example/app',
      '/app': 'web /app',
    });
  });
});

describe('regular expression paths', () => {
  it('are rewritten with their groups, which keep their encoding', async () => {
    const rules = { 'shop.example/api(/|$)(.*)': 'api' };
    expect(
      await proxy.apply([shop({ 'rewrite-target': '/$2', 'x-forwarded-prefix': '/api' }, rules)]),
    ).toEqual([]);
    await expectOutcomes({
      '/api/users?a=1': 'api /users?a=1',
      '/api': 'api /',
      '/API/Users': 'api /Users',
      '/api/a%20b%2Fc%3Fd%0Ae': 'api /a%20b%2Fc%3Fd%0Ae',
      '/apis': '404',
      '/x/api/users': '404',
    });
    expect((await proxy.ask('/api')).seen?.headers['x-forwarded-prefix']).toBe('/api');
  });

  it.each([
    ['/', '/', '/a/b?c', 'web /a/b?c'],
    ['/old', '/new', '/old/a?c', 'web /new?c'],
    ['/p/(\\d+)', '/show?id=$1', '/p/12?c', 'web /show?id=12&c'],
    ['/p/(\\d+)', '/show?', '/p/12?c', 'web /show'],
    ['/(.*)', 'https://new.example/$1', '/a?c', '302 https://new.example/a?c'],
    ['/files(.*)', '/public/$1', '/files../secret', '400'],
  ])('%s with the target %s turns %s into %s', async (path, target, sent, outcome) => {
    await proxy.apply([shop({ 'rewrite-target': target }, { [`shop.example${path}`]: 'web' })]);
    expect(await proxy.outcome(sent)).toBe(outcome);
  });

  it('match and capture as a reference engine does', async () => {
    const patterns = [
      '/(a|ab)(c|bcd)(d*)',
      '/(a*?)(a+)b?$',
      '/(?:x([0-9]{2,3}))+(\\b.)?',
      '/([^/]+)/?(.*)\\.js$',
    ];
    const paths = ['/abcd', '/aaab', '/aaa', '/x12x345-', '/x1', '/lib/a.b.js', '/a.js', '/a.jsx', '/ABCDD'];
    for (const pattern of patterns) {
      await proxy.apply([shop({ 'rewrite-target': '/m?$1,$2,$3' }, { [`shop.example${pattern}`]: 'web' })]);
      const expected = paths.map((path) => {
        const match = new RegExp(`^${pattern}`, 'i').exec(path);
        return [path, match ? `web /m?${[1, 2, 3].map((group) => match[group] ?? '').join()}` : '404'];
      });
      await expectOutcomes(Object.fromEntries(expected));
    }
  });

  it('compete with plain paths by length, which keep their meaning', async () => {
    await proxy.apply([
      ingress('plain', {
        'shop.example/': 'web',
        'shop.example/v1/docs/all': 'web',
        '=shop.example/v1/x': 'web',
      }),
      shop({ 'use-regex': 'true' }, { 'shop.example/v[12]/': 'api' }),
    ]);
    await expectOutcomes({
      '/v1/a': 'api /v1/a',
      '/v3/a': 'web /v3/a',
      '/v1/x': 'web /v1/x',
      '/v1/docs/all/a': 'web /v1/docs/all/a',
      '/v1/docs/allowed': 'api /v1/docs/allowed',
    });
  });

  it('fall back to the default backend', async () => {
    const rest = ingress('rest', {}, { defaultBackend: to('web') });
    await proxy.apply([rest, shop({ 'use-regex': 'true' }, { 'shop.example/v[12]': 'api' })]);
    await expectOutcomes({ '/v1': 'api /v1', '/v3': 'web /v3' });
  });

  it('take linear time, and a request that exceeds its steps matches no other rule', async () => {
    const rules = {
      'shop.example/n/(a+)+$': 'api',
      'shop.example/w/(?:.*a){90}b': 'api',
      'shop.example/': 'web',
    };
    await proxy.apply([shop({ 'use-regex': 'true' }, rules), plain()]);
    const long = 'a'.repeat(5_000);
    expect((await proxy.ask(`/n/${long}!`)).seen?.name).toBe('web');
    expect(await proxy.outcome(`/w/${long}`)).toBe('503');
    await expectOutcomes({ '/': 'web /' }, onPlain);
  });
});

it('proxy-body-size limits bodies with and without a Content-Length', async () => {
  await proxy.apply([shop({ 'proxy-body-size': '100k' }), plain()]);
  const post = async (bytes: number, more: Request = {}) => {
    const { status, seen } = await proxy.ask('/', { method: 'POST', body: 'x'.repeat(bytes), ...more });
    return seen?.bytes ?? status;
  };
  const chunked = { headers: { 'transfer-encoding': 'chunked' } };
  expect([await post(102_400), await post(102_400, chunked)]).toEqual([102_400, 102_400]);
  expect([await post(0, { headers: { 'content-length': '102401' } }), await post(102_401, chunked)]).toEqual([
    413, 413,
  ]);
  expect(await post(500_000, chunked)).toBe(413);
  expect(await post(200_000, { ...chunked, ...onPlain })).toBe(200_000);
  await expectOutcomes({ '/': 'web /' });
});

it('proxy-read-timeout applies to its own Ingress only', async () => {
  const waiting: (() => void)[] = [];
  await proxy.addService('slow', (incoming, response) =>
    waiting.push(() => echo('slow')(incoming, response)),
  );
  const timeouts = { 'proxy-read-timeout': '1', 'proxy-connect-timeout': '600' };
  await proxy.apply([
    shop(timeouts, { 'shop.example/': 'slow' }),
    ingress('plain', { 'plain.example/': 'slow' }),
  ]);
  const patient = proxy.outcome('/', onPlain);
  await expect.poll(() => waiting.length, { timeout: 30_000 }).toBe(1);
  expect(await proxy.outcome('/')).toBe('504');
  waiting[0]?.();
  expect(await patient).toBe('slow /');
});

it('proxy-buffer-size admits large headers for its own Ingress only', async () => {
  const large = 'x'.repeat(40_000);
  const port = await listen(
    createServer({ maxHeaderSize: 100_000 }, ({ url }, response) =>
      response.writeHead(200, { large: url === '/large' ? large : '', connection: 'close' }).end(),
    ),
  );
  proxy.setTasks('large', { large: port });
  await proxy.apply([
    shop({ 'proxy-buffer-size': '64k' }, { 'shop.example/': 'large' }),
    ingress('plain', { 'plain.example/': 'large' }),
  ]);
  await expectOutcomes({ '/': '200', '/large': '200' }, { headers: { large } });
  await expectOutcomes({ '/': '200', '/large': '502' }, onPlain);
  await expectOutcomes({ '/': '400' }, { ...onPlain, headers: { large } });
});

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const sockets: Socket[] = [];
  server.on('connection', (socket) => sockets.push(socket.on('error', () => {})));
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return (server.address() as AddressInfo).port;
}

/** Starts an HTTP/2 backend that echoes its protocol, the server name of the handshake and the host. */
async function http2Backend(hasTls: boolean): Promise<number> {
  const pem = await selfSigned(Date.now());
  const server = hasTls ? createSecureServer({ cert: pem, key: pem }) : createH2cServer();
  server.on('request', ({ socket, authority }, response) => {
    const name = `${hasTls ? 'h2' : 'h2c'} ${(socket as TLSSocket).servername || '-'}`;
    response.end(JSON.stringify({ name, url: authority }));
  });
  return listen(server);
}

it.each([
  ['HTTPS', 'h2'],
  ['GRPCS', 'h2'],
  ['GRPC', 'h2c'],
])('backend-protocol %s connects with %s, and upstream-vhost sets the host', async (protocol, name) => {
  proxy.setTasks('other', { other: await http2Backend(name === 'h2') });
  await proxy.apply([
    shop({ 'backend-protocol': protocol, 'upstream-vhost': 'in.example' }, { 'shop.example/': 'other' }),
  ]);
  expect(await proxy.outcome('/')).toBe(`${name} - in.example`);
});

it('a request over HTTP/2 is rewritten and gets the upstream host', async () => {
  await proxy.apply([
    shop({ 'rewrite-target': '/$1', 'upstream-vhost': 'in.example' }, { 'shop.example/a/(.*)': 'web' }),
  ]);
  const session = connectH2(`https://127.0.0.1:${proxy.haproxy.ports.https}`, { rejectUnauthorized: false });
  onTestFinished(() => session.destroy());
  const [body] = await once(session.request({ ':authority': 'shop.example', ':path': '/a/b?c' }), 'data');
  expect(JSON.parse(String(body))).toMatchObject({ url: '/b?c', headers: { host: 'in.example' } });
});

it('a WebSocket works on a route with a body limit, and ends after proxy-read-timeout', async () => {
  const server = createServer().on('upgrade', (_request, socket) => {
    socket.write('HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: echo\r\n\r\n');
    socket.pipe(socket);
  });
  proxy.setTasks('tunnel', { tunnel: await listen(server) });
  const open = async (values: Record<string, string>): Promise<Socket> => {
    await proxy.apply([shop(values, { 'shop.example/': 'tunnel' })]);
    const socket = connect(proxy.haproxy.ports.http, '127.0.0.1').setEncoding('utf8');
    socket.write('GET / HTTP/1.1\r\nhost: shop.example\r\nconnection: upgrade\r\nupgrade: echo\r\n\r\n');
    return socket;
  };
  const socket = await open({ 'proxy-body-size': '10' });
  expect((await once(socket, 'data'))[0]).toMatch(/^HTTP\/1.1 101/);
  socket.write('more than ten bytes');
  expect(await once(socket, 'data')).toEqual(['more than ten bytes']);
  socket.destroy();
  await once((await open({ 'proxy-read-timeout': '1' })).resume(), 'close');
});

describe('an ExternalName Service', () => {
  const alias = (externalName: string) => service('alias', [], { type: 'ExternalName', externalName });
  const approved = (key: string) => ({
    approvals: () => ({ default: JSON.stringify({ [key]: { addresses: [placeholder] } }) }),
  });
  const through = (port: number, values: Record<string, string> = {}) =>
    withNginx(ingress('shop', {}, { defaultBackend: to('alias', port) }), values);

  it('leads to a Service of the same namespace', async () => {
    proxy.services['default/alias'] = [alias('web.default.svc.cluster.local')];
    expect(await proxy.apply([through(80)])).toEqual([]);
    await expectOutcomes({ '/a': 'web /a' });
  });

  it('leads to an external host once its addresses are approved, with its name in the handshake', async () => {
    const port = await http2Backend(true);
    proxy.services['default/alias'] = [alias('far.example.')];
    const secured = through(port, { 'backend-protocol': 'HTTPS' });
    expect(await proxy.apply([secured])).toEqual(['BadBackend']);
    await expectOutcomes({ '/': '503' });
    expect(await proxy.apply([secured], approved(`far.example:${port}`))).toEqual([]);
    await expectOutcomes({ '/': 'h2 far.example shop.example' });
  });

  it('that leads back to the proxy ends in 508', async () => {
    const port = proxy.haproxy.ports.http;
    proxy.services['default/alias'] = [alias('loop.example')];
    await proxy.apply([through(port)], approved(`loop.example:${port}`));
    await expectOutcomes({ '/': '508' });
  });
});

describe('CORS', () => {
  const from = async (origin: string, method = 'GET') => {
    const { status, headers } = await proxy.ask('/', { method, headers: { origin } });
    const entries = Object.entries(headers).filter(([name]) => name.startsWith('access-control-'));
    return { status, ...Object.fromEntries(entries.map(([name, value]) => [name.slice(15), value])) };
  };

  it('allows every origin by default, but never echoes it, which would share credentials', async () => {
    await proxy.apply([shop({ 'enable-cors': 'true' })]);
    const usual = { 'allow-origin': '*', 'allow-credentials': 'true' };
    expect(await from('https://a.example')).toEqual({ status: 200, ...usual });
    expect(await from('https://a.example', 'OPTIONS')).toEqual({
      status: 204,
      ...usual,
      'allow-methods': 'GET, PUT, POST, DELETE, PATCH, OPTIONS',
      'allow-headers': expect.stringContaining('Authorization'),
      'max-age': '1728000',
    });
  });

  it('allows no methods and no headers if their lists are invalid', async () => {
    await proxy.apply([
      shop({ 'enable-cors': 'true', 'cors-allow-methods': 'GET POST', 'cors-allow-headers': 'X-A; X-B' }),
    ]);
    expect(await from('https://a.example', 'OPTIONS')).toEqual({
      status: 204,
      'allow-origin': '*',
      'allow-credentials': 'true',
      'max-age': '1728000',
    });
  });

  it('allows the listed origins, where a wildcard stands for one label', async () => {
    await proxy.apply([
      shop({
        'enable-cors': 'true',
        'cors-allow-origin': 'https://a.example, https://*.b.example',
        'cors-allow-credentials': 'false',
        'cors-expose-headers': 'X-Total',
      }),
    ]);
    for (const origin of ['https://a.example', 'https://x.b.example'])
      expect(await from(origin)).toEqual({
        status: 200,
        'allow-origin': origin,
        'expose-headers': 'X-Total',
      });
    for (const origin of [
      'http://a.example',
      'https://x.y.b.example',
      'https://b.example',
      'https://xb.example',
    ])
      expect(await from(origin)).toEqual({ status: 200 });
  });
});

it('an affinity cookie keeps a client on its task, across a reload, until that task is gone', async () => {
  const ports: Record<string, number> = {};
  for (const name of ['a', 'b', 'c'])
    ports[name] = await proxy.haproxy.serveAt('127.0.0.1', name, echo(name));
  const values = { affinity: 'cookie', 'session-cookie-name': 'route', 'session-cookie-max-age': '60' };
  const apply = async (tasks: Record<string, number>): Promise<void> => {
    proxy.setTasks('many', tasks);
    await proxy.apply([shop(values, { 'shop.example/app': 'many' })]);
  };
  await apply(ports);
  const first = await proxy.ask('/app');
  const [setCookie = ''] = first.headers['set-cookie'] ?? [];
  expect(setCookie).toMatch(/^route=[0-9A-F]{40}; Path=\/app; Max-Age=60; HttpOnly$/);
  const again = () => proxy.ask('/app', { headers: { cookie: `x=1; ${setCookie.split(';')[0]}` } });
  const { [first.seen?.name ?? '']: _own, ...others } = ports;
  await proxy.haproxy.restartProgram();
  await apply({ ...others, ...ports });
  for (let turn = 0; turn < 4; turn++) {
    const { seen, headers } = await again();
    expect([seen?.name, headers['set-cookie']]).toEqual([first.seen?.name, undefined]);
  }
  await apply(others);
  const moved = await again();
  expect(Object.keys(others)).toContain(moved.seen?.name);
  expect(moved.headers['set-cookie']).toEqual([expect.stringMatching(/^route=/)]);
});
