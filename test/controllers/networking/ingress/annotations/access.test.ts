// @module-tag ci
/** Tests allowlists, authentication and rate limits from ingress-nginx annotations, on a real HAProxy. */
import type { IncomingMessage } from 'node:http';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { patience } from '../../../../kit/eventually.ts';
import { freePorts } from '../../../../kit/free-port.ts';
import { ingress, opaqueSecret, to, withNginx } from '../objects.ts';
import { AnnotatedProxy, echo, type Request } from './annotated-proxy.ts';

let proxy: AnnotatedProxy;
/** The requests that the authentication service has received. */
const asked: IncomingMessage[] = [];
const token = 't'.repeat(6_000);

beforeAll(async () => {
  proxy = await AnnotatedProxy.start();
  proxy.secrets['default/users'] = opaqueSecret('users', { auth: 'ann:{PLAIN}open:comment\n' });
  // Responds as oauth2-proxy does. The cookie `session` selects the status.
  await proxy.addService('login', (incoming, response) => {
    asked.push(incoming);
    const status = Number(/session=(\d+)/.exec(incoming.headers.cookie ?? '')?.[1] ?? 401);
    const headers = { 'x-auth-request-user': 'ann', authorization: token, 'set-cookie': 'fresh=1' };
    response.writeHead(status, status === 202 ? headers : { 'www-authenticate': 'Bearer' }).end('text');
  });
});
afterAll(() => proxy?.stop());

const shop = (
  annotations: Record<string, string>,
  rules: Record<string, string> = { 'shop.example/': 'web' },
) => withNginx(ingress('shop', rules), annotations);
const basicAuth = { 'auth-type': 'basic', 'auth-secret': 'users' };
const basic = (text: string) => ({
  headers: { authorization: `Basic ${Buffer.from(text).toString('base64')}` },
});

async function expectOutcomes(expected: Record<string, string>, request?: Request): Promise<void> {
  expect(await proxy.outcomes(expected, request)).toEqual(expected);
}

async function statusesOf(requests: Request[]): Promise<number[]> {
  const statuses: number[] = [];
  for (const request of requests) statuses.push((await proxy.ask('/', request)).status);
  return statuses;
}

it('source ranges admit the allowlist minus the denylist, and change without a reload', async () => {
  const many = Array.from({ length: 1_500 }, (_, index) => `10.${index >> 8}.${index & 255}.0/24`).join();
  const lists = (denied: string) =>
    shop({ 'whitelist-source-range': `${many}, 127.0.1.0/25, fd00::/8`, 'denylist-source-range': denied });
  const clients = ['127.0.1.1', '127.0.1.2', '127.0.1.128'].map((from) => ({
    from,
    headers: { 'x-forwarded-for': '127.0.1.1', 'x-real-ip': '127.0.1.1' },
  }));
  await proxy.apply([lists('127.0.1.2')]);
  expect(await statusesOf(clients)).toEqual([200, 403, 403]);
  const processOf = async () =>
    /^Pid: \d+/m.exec(await proxy.haproxy.ask(proxy.haproxy.paths.worker, 'show info'))?.[0];
  const before = await processOf();
  await proxy.apply([lists('127.0.1.1/32')]);
  expect(await statusesOf(clients)).toEqual([403, 200, 403]);
  expect(await processOf()).toBe(before);
  await proxy.apply([shop({ 'allowlist-source-range': '0.0.0.0/0' })]);
  expect(await statusesOf(clients)).toEqual([200, 200, 200]);
  await proxy.apply([shop({ 'allowlist-source-range': '::/0' })]);
  expect(await statusesOf(clients)).toEqual([403, 403, 403]);
});

describe('basic authentication', () => {
  it('asks for a password, and keeps it from the backend', async () => {
    expect(await proxy.apply([shop({ ...basicAuth, 'auth-realm': 'The "shop" %[src]' })])).toEqual([]);
    const { status, headers } = await proxy.ask('/');
    expect([status, headers['www-authenticate']]).toEqual([401, 'Basic realm="The \\"shop\\" %[src]"']);
    expect(await statusesOf(['ann:wrong', 'bob:open', 'ann', ':'].map(basic))).toEqual([401, 401, 401, 401]);
    const { seen } = await proxy.ask('/', {
      ...basic('ann:open'),
      method: 'POST',
      body: 'x'.repeat(100_000),
    });
    expect(seen).toMatchObject({ name: 'web', bytes: 100_000 });
    expect(seen?.headers.authorization).toBeUndefined();
  });

  it('stops accepting a password that has changed, and denies all if the Secret is missing', async () => {
    const mapped = shop({ ...basicAuth, 'auth-secret': 'default/map', 'auth-secret-type': 'auth-map' });
    const clients = ['bob:one', 'bob:two'].map(basic);
    expect(await proxy.apply([mapped])).toEqual(['BadAuthSecret']);
    expect(await statusesOf(clients)).toEqual([403, 403]);
    for (const [password, statuses] of Object.entries({ one: [200, 401], two: [401, 200] })) {
      proxy.secrets['default/map'] = opaqueSecret('map', { bob: `{PLAIN}${password}` });
      await proxy.apply([mapped]);
      expect(await statusesOf(clients)).toEqual(statuses);
    }
  });

  it('admits no one while the authentication server is down, and other routes keep working', async () => {
    await proxy.apply([shop(basicAuth), ingress('plain', { 'plain.example/': 'web' })]);
    await proxy.auth.stop();
    expect(await statusesOf([basic('ann:open'), { host: 'plain.example' }])).toEqual([503, 200]);
    await proxy.auth.start();
    expect(await statusesOf([basic('ann:open')])).toEqual([200]);
  });

  it('is required together with an allowlist, unless satisfy is any', async () => {
    const inside = { from: '127.0.1.1' };
    const clients = [{}, inside, basic('ann:open'), { ...inside, ...basic('ann:open') }];
    const both = { ...basicAuth, 'whitelist-source-range': '127.0.1.0/24' };
    await proxy.apply([shop(both)]);
    expect(await statusesOf(clients)).toEqual([403, 401, 403, 200]);
    await proxy.apply([shop({ ...both, satisfy: 'any' })]);
    expect(await statusesOf(clients)).toEqual([401, 200, 200, 200]);
  });

  it('protects a default backend', async () => {
    await proxy.apply([withNginx(ingress('rest', {}, { defaultBackend: to('web') }), basicAuth)]);
    expect(await statusesOf([{}, basic('ann:open')])).toEqual([401, 200]);
  });
});

describe('a public rule for the same backend', () => {
  const open = () => ingress('open', { 'shop.example/': 'web', 'shop.example/admin/help': 'web' });

  it('does not serve any spelling of a protected path', async () => {
    await proxy.apply([open(), shop(basicAuth, { 'shop.example/admin': 'web', 'shop.example/@me': 'web' })]);
    await expectOutcomes({
      '/admin': '401',
      '//%61dmin/./x': '401',
      '/x/../admin': '401',
      '/admin%2Fx': '401',
      '/admin/x;a=b': '401',
      'http://shop.example/admin': '401',
      '/%2Fadmin': '400',
      '/admin;x/y': '400',
      '/;x/admin': '400',
      '/admin\\x': '400',
      '/admin%5cx': '400',
      '/admin/help%2Fx': '400',
      '/admin/help/..;/x': '400',
      '/%40me': '400',
      admin: '400',
      '/admin/help/a%20b': 'web /admin/help/a%20b',
      '/cart;jsessionid=1': 'web /cart;jsessionid=1',
      '/a%2Fb': 'web /a%2Fb',
    });
    await expectOutcomes({ '/admin/a%2Fb;c': 'web /admin/a%2Fb;c' }, basic('ann:open'));
  });

  it('does not serve any spelling of a protected pattern', async () => {
    await proxy.apply([
      open(),
      shop({ ...basicAuth, 'use-regex': 'true' }, { 'shop.example/keys/.*$': 'web' }),
    ]);
    await expectOutcomes({
      '/KEYS/a': '401',
      '/keys/a%0Ab': '401',
      '/%2Fkeys%2Fa': '401',
      '/keys;x/a': '400',
    });
  });

  it('does not serve a protected path that it duplicates, or whose pattern is invalid', async () => {
    const older = open();
    const problems = await proxy.apply([older, shop(basicAuth, { 'shop.example/admin/help': 'web' })]);
    expect(problems).toEqual(['Conflict', 'Conflict']);
    await expectOutcomes({ '/admin/help': '403', '/a': 'web /a' });
    const invalid = shop({ ...basicAuth, 'use-regex': 'true' }, { 'shop.example/keys/(?!public)': 'web' });
    expect(await proxy.apply([older, invalid])).toEqual(['BadPath']);
    await expectOutcomes({ '/keys/a': '403', '/a': 'web /a' });
  });
});

describe('external authentication', () => {
  const external = {
    'auth-url': 'http://login.default.svc.cluster.local/oauth2/auth',
    'auth-response-headers': 'X-Auth-Request-User, X-Auth-Request-Email, Authorization',
  };
  const session = (status: number) => ({ headers: { cookie: `session=${status}` } });

  it('sends the request without its body, and passes only the headers of the service on', async () => {
    expect(await proxy.apply([shop(external)])).toEqual([]);
    const forged = { 'x-auth-request-email': 'root', x_auth_request_user: 'root', 'x-original-uri': '/open' };
    const request = {
      method: 'POST',
      body: 'x'.repeat(200_000),
      headers: { cookie: 'session=202', ...forged },
    };
    const { seen, headers } = await proxy.ask('/a?b', request);
    expect(seen).toMatchObject({
      bytes: 200_000,
      headers: { 'x-auth-request-user': 'ann', authorization: token },
    });
    expect(Object.values(seen?.headers ?? {})).not.toContain('root');
    expect(headers['set-cookie']).toEqual(['fresh=1']);
    const question = asked.at(-1);
    expect([question?.method, question?.url]).toEqual(['GET', '/oauth2/auth']);
    expect(question?.headers).toMatchObject({
      host: 'login.default.svc.cluster.local',
      'x-original-url': 'http://shop.example/a?b',
      'x-original-method': 'POST',
      'x-auth-request-redirect': '/a?b',
      'x-real-ip': '127.0.0.1',
    });
    expect(
      Object.keys(question?.headers ?? {}).filter((name) => /content-length|original-uri/.test(name)),
    ).toEqual([]);
  });

  it('admits only on 2xx, and not if the service is down', async () => {
    await proxy.apply([shop(external)]);
    expect(await statusesOf([200, 401, 403, 302, 404].map(session))).toEqual([200, 401, 403, 500, 500]);
    expect((await proxy.ask('/')).headers['www-authenticate']).toBe('Bearer');
    proxy.setTasks('down', { down: (await freePorts(1))[0] ?? 0 });
    await proxy.apply([shop({ 'auth-url': 'http://down/' })]);
    expect(await statusesOf([session(200)])).toEqual([500]);
  });

  it('works on the host of the request, and redirects to the sign-in page', async () => {
    const values = {
      'auth-url': 'https://$host/oauth2/auth',
      'auth-signin': 'https://$host/oauth2/start?rd=$escaped_request_uri',
      'enable-cors': 'true',
    };
    const login = withNginx(ingress('login', { 'shop.example/oauth2': 'login' }), {
      'force-ssl-redirect': 'true',
    });
    expect(await proxy.apply([shop(values), login])).toEqual([]);
    await expectOutcomes({ '/a?b=c': '302 https://shop.example/oauth2/start?rd=%2Fa%3Fb%3Dc' });
    await expectOutcomes({ '/a': 'web /a' }, { ...session(202), from: '127.0.1.1' });
    expect(asked.at(-1)?.headers).toMatchObject({ host: 'shop.example', 'x-real-ip': '127.0.1.1' });
    await expectOutcomes({ '/a': '204' }, { method: 'OPTIONS' });
    await proxy.apply([shop({ ...values, 'auth-signin': 'https://login.example/start' }), login]);
    await expectOutcomes({ '/a': '302 https://login.example/start?rd=http://shop.example%2Fa' });
  });

  it('on its own host fails on a loop, a default backend, or an allowlist that has only the client', async () => {
    const own = shop({ 'auth-url': 'http://$host/auth' }, { 'shop.example/app': 'web' });
    const rest = ingress('rest', {}, { defaultBackend: to('api') });
    const listed = withNginx(ingress('listed', { 'shop.example/auth': 'api' }), {
      'whitelist-source-range': '127.0.0.1',
    });
    const restOfHost = ingress('rest', { 'shop.example/other': 'api' }, { defaultBackend: to('api') });
    const loop = [shop({ 'auth-url': 'http://$host/auth' })];
    for (const ingresses of [loop, [own, rest], [own, restOfHost], [own, listed]]) {
      await proxy.apply(ingresses);
      await expectOutcomes({ '/app': ingresses.includes(listed) ? '403' : '500' });
    }
  });
});

describe('rate limits', () => {
  it('count for each Ingress and client, allow a burst, and exempt the listed clients', async () => {
    const limits = { 'limit-rpm': '1', 'limit-burst-multiplier': '2', 'limit-whitelist': '127.0.2.3' };
    await proxy.apply([shop(limits), withNginx(ingress('other', { 'other.example/': 'web' }), limits)]);
    const times = (request: Request) => statusesOf(Array.from({ length: 4 }, () => request));
    expect(await times({ from: '127.0.2.1' })).toEqual([200, 200, 200, 503]);
    expect(await times({ from: '127.0.2.2' })).toEqual([200, 200, 200, 503]);
    expect(await times({ from: '127.0.2.1', host: 'other.example' })).toEqual([200, 200, 200, 503]);
    expect(await times({ from: '127.0.2.3' })).toEqual([200, 200, 200, 200]);
  });

  it('admit a client again as time passes', async () => {
    await proxy.apply([shop({ 'limit-rps': '2', 'limit-burst-multiplier': '1' })]);
    const burst = async () =>
      Promise.all(Array.from({ length: 10 }, () => proxy.outcome('/', { from: '127.0.3.1' })));
    await expect.poll(burst, patience).toContain('503');
    await expect.poll(burst, patience).toContain('web /');
  });

  it('limit the concurrent requests of a client', async () => {
    const waiting: (() => void)[] = [];
    await proxy.addService('slow', (incoming, response) =>
      waiting.push(() => echo('slow')(incoming, response)),
    );
    await proxy.apply([
      shop({ 'limit-connections': '1' }, { 'shop.example/': 'web', 'shop.example/slow': 'slow' }),
    ]);
    const held = proxy.outcome('/slow');
    await expect.poll(() => waiting.length, patience).toBe(1);
    expect(await statusesOf([{}, { from: '127.0.4.1' }])).toEqual([503, 200]);
    waiting[0]?.();
    await held;
    await expect.poll(() => proxy.outcome('/'), patience).toBe('web /');
  });
});
