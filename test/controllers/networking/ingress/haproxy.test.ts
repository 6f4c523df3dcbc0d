// @module-tag ci
/** Tests the generated configuration, and changes to it at runtime, on a real HAProxy. */

import { execFileSync } from 'node:child_process';
import { readdir, readFile } from 'node:fs/promises';
import { get as httpGet, type IncomingHttpHeaders, request } from 'node:http';
import { connect } from 'node:net';
import { dirname } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { createCertificateAuthority, issueCertificate } from '../../../../api/server/access/pki.ts';
import { certificateIn } from '../../../../controllers/networking/ingress/certificate.ts';
import type { Plan } from '../../../../controllers/networking/ingress/plans.ts';
import type { Certificate, Routes, Server } from '../../../../controllers/networking/ingress/routes.ts';
import { eventually, patience } from '../../../kit/eventually.ts';
import { listening } from '../../../kit/listening.ts';
import { secretFor } from './objects.ts';
import { TestProxy } from './proxy.ts';

let proxy: TestProxy;
const at: Record<string, Server> = {};
const pems: string[] = [];

const thumbprint = 'x'.repeat(43);
const certificate = (pem: string): Certificate => ({ pem, hosts: ['shop.example'] });
const routesWith = (
  backends: Record<string, string[]>,
  more: Record<string, string> = {},
  plans: Record<string, Plan> = {},
): Routes => ({
  plans: new Map(Object.entries(plans)),
  hosts: new Map([
    ['shop.example', 'shop.example'],
    ['.wild.example', '*.wild.example'],
  ]),
  exact: new Map([['shop.example/only', 'default:api:80']]),
  prefixes: new Map([
    ['shop.example/', 'default:web:80'],
    ['shop.example/admin/', 'default:api:80'],
    ['*.wild.example/', 'default:api:80'],
    ...Object.entries(more),
  ]),
  backends: new Map(
    Object.entries(backends).map(([name, servers]) => [
      name,
      new Map(servers.map((each) => [each, at[each]!])),
    ]),
  ),
  certificates: new Map([['default/shop', certificate(pems[0]!)]]),
  challenges: new Map([['shop.example', thumbprint]]),
});
const usual = { 'default:web:80': ['web-0'], 'default:api:80': ['api-0'] };

beforeAll(async () => {
  for (let index = 0; index < 2; index++) {
    const read = certificateIn(await secretFor('shop.example'));
    pems.push('pem' in read ? read.pem : '');
  }
  const none = { address: '127.0.0.1', port: 9, protocol: 'http' } as const;
  Object.assign(at, { 'web-0': none, 'api-0': none });
  proxy = await TestProxy.start(routesWith(usual));
  for (const name of ['web-0', 'web-1', 'web-2', 'api-0', 'new-0'])
    at[name] = { address: '127.0.0.1', port: await proxy.serve(name), protocol: 'http' };
  await proxy.driver.apply(routesWith(usual));
});
afterAll(() => proxy?.stop());

interface Answer {
  status: number;
  name?: string;
  url?: string;
  headers?: Record<string, string>;
  text?: string;
  /** The response headers. */
  answer?: IncomingHttpHeaders;
}

function ask(path: string, headers: Record<string, string> = {}, method = 'GET'): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const options = {
      port: proxy.ports.http,
      path,
      method,
      headers: { host: 'shop.example', ...headers },
      agent: false as const,
    };
    const asked = request(options, async (response) => {
      let text = '';
      for await (const part of response) text += part;
      const said = text.startsWith('{') ? JSON.parse(text) : {};
      resolve({ status: response.statusCode ?? 0, text, answer: response.headers, ...said });
    });
    asked.on('error', reject).end();
  });
}

/** Sends a raw request and returns the status line of the response. */
function send(text: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(proxy.ports.http, '127.0.0.1', () => socket.write(text));
    socket.on('error', reject).once('data', (part) => {
      socket.destroy();
      resolve(String(part).split('\r\n')[0] ?? '');
    });
  });
}

describe('a request', () => {
  it.each([
    ['/', 'web-0', '/'],
    ['/administrator', 'web-0', '/administrator'],
    ['/admin', 'api-0', '/admin'],
    ['/admin/x?y=/../z', 'api-0', '/admin/x?y=/../z'],
    ['/only', 'api-0', '/only'],
    ['/only/', 'web-0', '/only/'],
    ['//admin', 'api-0', '/admin'],
    ['/./admin', 'api-0', '/admin'],
    ['/%6Fnly', 'api-0', '/only'],
    ['/x?%61=%2f', 'web-0', '/x?a=%2F'],
    ['/x/../admin', 'api-0', '/admin'],
    ['/x/%2e%2E/%61dmin', 'api-0', '/admin'],
    ['/admin%2fusers', 'api-0', '/admin%2Fusers'],
    ['/group%2Fproject', 'web-0', '/group%2Fproject'],
    ['/a/b.c/d..e/...', 'web-0', '/a/b.c/d..e/...'],
  ])('for %s goes to %s, which receives %s', async (path, name, url) => {
    expect(await ask(path)).toMatchObject({ status: 200, name, url });
  });

  it.each(['/x/..%2fadmin', '/x%2f%2e%2e%2fadmin', '/x/..;/admin', '/x\\..\\admin', '/x%5c..%5cadmin'])(
    'for %s is rejected, because servers interpret the path differently',
    async (path) => expect((await ask(path)).status).toBe(400),
  );

  it.each([
    ['SHOP.example:8080', 200],
    ['shop.example.', 200],
    ['a.wild.example', 200],
    ['a.b.wild.example', 404],
    ['wild.example', 404],
    ['other.example', 404],
  ])('to %s gets %i', async (host, status) => expect((await ask('/', { host })).status).toBe(status));

  it('cannot name two hosts or smuggle another request in its body', async () => {
    const two = 'GET / HTTP/1.1\r\nHost: shop.example\r\nHost: other.example\r\n\r\n';
    expect(await send(two)).toContain('400');
    expect(await send('GET http://other.example/ HTTP/1.1\r\nHost: shop.example\r\n\r\n')).toContain('400');
    const body = '0\r\n\r\nGET /admin HTTP/1.1\r\nHost: shop.example\r\n\r\n';
    const both = `POST / HTTP/1.1\r\nHost: shop.example\r\nContent-Length: ${body.length}\r\nTransfer-Encoding: chunked\r\n\r\n`;
    const before = proxy.output.length;
    await send(`${both}${body}`);
    await vi.waitFor(() => expect(proxy.output.slice(before)).toContain('POST'), patience);
    expect(proxy.output.slice(before)).not.toContain('/admin');
  });

  it('cannot spoof the client address with forwarding headers', async () => {
    const { headers } = await ask('/', {
      'x-forwarded-for': '8.8.8.8',
      'x-real-ip': '8.8.8.8',
      forwarded: 'for=8.8.8.8',
    });
    expect(headers).toMatchObject({
      'x-forwarded-for': '127.0.0.1',
      'x-real-ip': '127.0.0.1',
      'x-forwarded-proto': 'http',
    });
    expect(headers).not.toHaveProperty('forwarded');
  });
});

describe('an ACME HTTP-01 challenge', () => {
  const path = '/.well-known/acme-challenge/tok_en-1';

  it('is answered by the proxy despite a catch-all rule, and only for the host being validated', async () => {
    expect(await ask(path)).toMatchObject({ status: 200, text: `tok_en-1.${thumbprint}` });
    expect((await ask(path, { host: 'a.wild.example' })).name).toBe('api-0');
    for (const other of [`${path}/x`, `${path}%0a`, '/.well-known/acme-challenge/'])
      expect((await ask(other)).name).toBe('web-0');
  });

  it('is passed to another ACME client that has an exact rule for the path', async () => {
    const { exact, ...routes } = routesWith(usual);
    const solver = new Map([...exact, [`shop.example${path}`, 'default:api:80']]);
    await proxy.driver.apply({ ...routes, exact: solver });
    expect((await ask(path)).name).toBe('api-0');
    await proxy.driver.apply({ ...routes, exact, challenges: new Map() });
    expect((await ask(path)).name).toBe('web-0');
    await proxy.driver.apply(routesWith(usual));
    expect((await ask(path)).text).toBe(`tok_en-1.${thumbprint}`);
  });
});

describe('a routing plan', () => {
  const share = (backend: string, weight = 1): Plan['shares'][number] => ({ backend, weight });
  const [web, api] = [share('default:web:80'), share('default:api:80')];
  const follow = (plans: Record<string, Plan>) =>
    proxy.driver.apply(routesWith(usual, { 'shop.example/plan/': '?first' }, plans));

  it('splits requests by backend weight', async () => {
    await follow({ '?first': { shares: [share('default:web:80', 9), share('default:api:80', 1)] } });
    const answers = await Promise.all(Array.from({ length: 400 }, () => ask('/plan')));
    const ofApi = answers.filter(({ name }) => name === 'api-0').length;
    expect(answers.every(({ status }) => status === 200)).toBe(true);
    expect(ofApi).toBeGreaterThan(10);
    expect(ofApi).toBeLessThan(80);
  });

  it('matches on method, headers and query, and otherwise falls through to the next plan or 404', async () => {
    await follow({
      '?first': {
        when: { method: 'GET', headers: [['X-Version', 'two|:%;']], query: [['a', 'b c']] },
        otherwise: '?second',
        shares: [api],
      },
      '?second': { when: { headers: [['x-version', 'one']] }, shares: [web] },
    });
    const asked = async (path: string, version?: string) =>
      (await ask(path, version === undefined ? {} : { 'x-version': version })).name;
    expect(await asked('/plan?x=1&a=b%20c', 'two|:%;')).toBe('api-0');
    expect(await asked('/plan?a=b+c', 'one')).toBe('web-0');
    expect((await ask('/plan?a=b', { 'x-version': 'two|:%;' })).status).toBe(404);
  });

  it("modifies the request's headers, host and path, and the response's headers", async () => {
    const headers = {
      set: [['x-set', 'a "b" %[src]']],
      add: [['x-had', 'new']],
      remove: ['x-gone'],
    } as const;
    await follow({
      '?first': {
        request: headers,
        answer: { set: [['x-answer', '1']] },
        host: 'inner.example',
        path: { path: '/new/', instead: '/plan' },
        shares: [{ ...web, request: { set: [['x-share', 'web']] } }],
      },
    });
    const answer = await ask('/plan/a?b=c', { 'x-had': 'old', 'x-gone': '1', 'x-set': '2' });
    expect(answer).toMatchObject({ status: 200, url: '/new/a?b=c' });
    expect(answer.headers).toMatchObject({
      'x-set': 'a "b" %[src]',
      'x-had': 'old, new',
      'x-share': 'web',
      host: 'inner.example',
    });
    expect(answer.headers).not.toHaveProperty('x-gone');
    expect(answer.answer).toMatchObject({ 'x-answer': '1' });
  });

  it.each([
    ['/plan/x', '/xyz', '/xyz/x'],
    ['/plan/x', '/xyz/', '/xyz/x'],
    ['/plan', '/xyz', '/xyz'],
    ['/plan/', '/xyz', '/xyz/'],
    ['/plan/x', '', '/x'],
    ['/plan', '', '/'],
    ['/plan/', '/', '/'],
  ])('rewrites %s, with %j replacing /plan, to %s', async (asked, path, url) => {
    await follow({ '?first': { path: { path, instead: '/plan' }, shares: [web] } });
    expect((await ask(asked)).url).toBe(url);
  });

  it('redirects, or responds with 500 if no backend has a weight', async () => {
    const redirect = { status: 301, scheme: 'https', port: 8443, path: { path: '/new' } } as const;
    await follow({ '?first': { redirect, shares: [] } });
    expect(await ask('/plan/a?b=c')).toMatchObject({
      status: 301,
      answer: { location: 'https://shop.example:8443/new?b=c' },
    });
    await follow({ '?first': { shares: [share('default:web:80', 0)] } });
    expect((await ask('/plan')).status).toBe(500);
  });

  it('sets CORS headers for the allowed origins only', async () => {
    const sharing = {
      origins: ['https://shop.example', 'https://*.pages.example'],
      methods: ['PUT', 'GET'],
      headers: ['*'],
      exposed: ['x-total'],
      hasCredentials: true,
      maxAgeSeconds: 60,
    };
    await follow({ '?first': { sharing, shares: [web] } });
    const from = (origin: string, more: Record<string, string> = {}, method = 'GET') =>
      ask('/plan', { origin, ...more }, method);
    const wish = { 'access-control-request-method': 'PUT', 'access-control-request-headers': 'x-a' };
    const asked = await from('https://a.pages.example', wish, 'OPTIONS');
    expect([asked.name, asked.status]).toEqual([undefined, 200]);
    expect(asked.answer).toMatchObject({
      'access-control-allow-origin': 'https://a.pages.example',
      'access-control-allow-credentials': 'true',
      'access-control-allow-methods': 'PUT, GET',
      'access-control-allow-headers': 'x-a',
      'access-control-max-age': '60',
    });
    const got = await from('https://shop.example');
    expect(got).toMatchObject({
      name: 'web-0',
      answer: {
        'access-control-allow-origin': 'https://shop.example',
        'access-control-expose-headers': 'x-total',
      },
    });
    for (const origin of ['https://pages.example', 'http://a.pages.example', 'https://a.pages.example.test'])
      expect((await from(origin, wish, 'OPTIONS')).answer).not.toHaveProperty('access-control-allow-origin');
  });

  it("mirrors requests without waiting for the mirror's response", async () => {
    const name = `copies-${proxy.ports.http}`;
    const asked: string[] = [];
    const port = await proxy.serve(name, new Promise(() => {}), ({ method, url }) =>
      asked.push(`${method} ${url}`),
    );
    const servers = [`127.0.0.1:${port}`];
    const copies = [
      { servers, share: 1_000_000 },
      { servers, share: 0 },
    ];
    await follow({ '?first': { copies, path: { path: '/new' }, shares: [web] } });
    expect(await ask('/plan?a=b')).toMatchObject({ name: 'web-0', url: '/new?a=b' });
    await vi.waitFor(() => expect(asked).toEqual(['GET /new?a=b']), patience);
    await proxy.end(name);
  });

  it('responds with 504 when the backend exceeds its timeout', async () => {
    const never = new Promise(() => {});
    at['slow-0'] = { address: '127.0.0.1', port: await proxy.serve('slow-0', never), protocol: 'http' };
    const slow = routesWith(
      { ...usual, 'default:slow:80': ['slow-0'] },
      { 'shop.example/plan/': '?first' },
      {
        '?first': { timeoutMs: 50, shares: [share('default:slow:80')] },
      },
    );
    await proxy.driver.apply(slow);
    expect((await ask('/plan')).status).toBe(504);
    await proxy.end('slow-0');
  });
});

it("a verified backend gets requests only if the service CA issued its certificate for the Service's name", async () => {
  const authority = await createCertificateAuthority();
  const hosts = ['web.default.svc'];
  const { certPem: cert, keyPem: key } = await issueCertificate(authority, {
    commonName: 'web',
    hosts,
    usage: 'server',
    days: 1,
  });
  const port = Number((await listening((_, response) => response.end('safe'), { cert, key })).split(':')[1]);
  const server = { address: '127.0.0.1', port, protocol: 'https' } as const;
  const routes = { ...routesWith(usual), serviceAuthority: authority.certPem };
  await proxy.driver.apply(routes);
  const answerOf = async (name: string, verified: string, trusting: Routes = routes) => {
    const servers: ReadonlyMap<string, Server> = new Map([[name, { ...server, verified }]]);
    const backends = new Map([...routes.backends, ['default:web:80', servers] as const]);
    await proxy.driver.apply({ ...trusting, backends });
    return ask('/');
  };
  // The first two changes go through HAProxy's runtime API. The third is read from the configuration files.
  expect((await answerOf('right', 'web.default.svc')).text).toBe('safe');
  expect((await answerOf('wrong', 'other.default.svc')).status).toBe(503);
  expect((await answerOf('new', 'web.default.svc', routesWith(usual))).status).toBe(503);
  await proxy.driver.apply(routesWith(usual));
});

describe('without a reload', () => {
  /** The master's socket refuses connections for a moment after a reload. The current worker is listed first. */
  const currentWorker = () =>
    eventually(
      'the master responds',
      async () => /^\d+ +worker/m.exec(await proxy.ask(proxy.paths.master, 'show proc'))?.[0],
    );

  it('the driver changes servers, adds Services and replaces certificates', async () => {
    const before = await currentWorker();
    await proxy.driver.apply(routesWith({ ...usual, 'default:web:80': ['web-1'] }));
    expect((await ask('/')).name).toBe('web-1');
    const more = { 'shop.example/a;b/': 'default:new:80' };
    const grown = routesWith({ ...usual, 'default:new:80': ['new-0'] }, more);
    await proxy.driver.apply(grown);
    expect([(await ask('/')).name, (await ask('/a;b/c')).name]).toEqual(['web-0', 'new-0']);
    await proxy.driver.apply({ ...grown, certificates: new Map([['default/shop', certificate(pems[1]!)]]) });
    expect(await presentedCertificate('shop.example')).toBe(pems[1]!.split('-----')[2]!.replaceAll('\n', ''));
    expect(await currentWorker()).toEqual(before);
    await vi.waitFor(async () => {
      await proxy.driver.removeLeft();
      const servers = await proxy.ask(proxy.paths.worker, 'show servers state default:web:80');
      expect(servers).not.toContain('web-1');
    }, patience);
  });

  it('the driver adds an IPv6 server or replaces an IPv4 server with it, and it survives a later reload', async () => {
    const port = await proxy.serveAt('::1', 'six', (_request, response) => response.end('six'));
    const six: Server = { address: '::1', port, protocol: 'http' };
    const leading = (name: string): Routes => {
      const routes = routesWith(usual);
      return {
        ...routes,
        backends: new Map([...routes.backends, ['default:web:80', new Map([[name, six]])]]),
      };
    };
    for (const [name, tidily] of [
      ['web-0', false],
      ['six-0', false],
      ['six-0', true],
    ] as const) {
      await proxy.driver.apply(leading(name), { tidily });
      expect((await ask('/')).text).toBe('six');
    }
    await proxy.driver.apply(routesWith(usual));
  });

  it('a new certificate takes effect immediately', async () => {
    const before = await currentWorker();
    const { certificates, ...routes } = routesWith(usual);
    const added = { pem: pems[1]!, hosts: ['new.example', '*.new.example'] };
    await proxy.driver.apply({ ...routes, certificates: new Map([...certificates, ['default/new', added]]) });
    for (const [host, pem] of Object.entries({ 'a.new.example': pems[1]!, 'shop.example': pems[0]! }))
      expect(await presentedCertificate(host)).toBe(pem.split('-----')[2]!.replaceAll('\n', ''));
    expect(await currentWorker()).toEqual(before);
  });

  it('a server added at runtime reuses idle connections like any other', async () => {
    await proxy.driver.apply(routesWith({ ...usual, 'default:web:80': ['web-0', 'web-2'] }));
    const table = await proxy.ask(proxy.paths.worker, 'show servers conn default:web:80');
    const [titles = [], row = []] = ['# bkname', 'default:web:80/web-2'].map((start) =>
      table
        .split('\n')
        .find((line) => line.startsWith(start))
        ?.replace('# ', '')
        .split(' '),
    );
    expect(row[titles.indexOf('idle_lim')]).toBe('-1');
  });

  it('no request fails when a server stops before it is removed from the backend', async () => {
    await proxy.driver.apply(routesWith({ ...usual, 'default:web:80': ['web-0', 'web-2'] }));
    const answers = Array.from({ length: 20 }, () => ask('/'));
    await proxy.end('web-2');
    answers.push(...Array.from({ length: 20 }, () => ask('/')));
    expect(new Set((await Promise.all(answers)).map(({ status }) => status))).toEqual(new Set([200]));
  });

  it('a new Service uses a spare backend until the next reload, which drops no request', async () => {
    const grown = routesWith(
      { ...usual, 'default:new:80': ['new-0'] },
      { 'shop.example/new/': 'default:new:80' },
    );
    await proxy.driver.apply(grown);
    expect(proxy.driver.usesSpareBackends).toBe(true);
    let isOver = false;
    const answers: number[] = [];
    const asking = (async () => {
      while (!isOver) answers.push((await ask('/new')).status);
    })();
    await proxy.driver.apply(grown, { tidily: true });
    isOver = true;
    await asking;
    expect(new Set(answers)).toEqual(new Set([200]));
    expect(proxy.driver.usesSpareBackends).toBe(false);
  });
});

it('no other process of the same user can listen on its ports with SO_REUSEPORT', () => {
  const listen = `use Socket; socket(my $s, PF_INET, SOCK_STREAM, 0);
    setsockopt($s, SOL_SOCKET, $_, 1) for SO_REUSEADDR, SO_REUSEPORT;
    print bind($s, sockaddr_in($ARGV[0], INADDR_LOOPBACK)) && listen($s, 1) ? 'listens' : $!{EADDRINUSE} ? 'in use' : $!`;
  for (const port of Object.values(proxy.ports))
    expect(execFileSync('perl', ['-e', listen, String(port)], { encoding: 'utf8' })).toBe('in use');
});

it('a reload refuses no new connection', async () => {
  const routes = routesWith(usual);
  const statusOfNew = (): Promise<number | string | undefined> =>
    new Promise((resolve) => {
      const options = {
        host: '127.0.0.1',
        port: proxy.ports.http,
        agent: false,
        headers: { host: 'shop.example' },
      };
      httpGet(options, (response) => resolve(response.resume().statusCode)).on('error', ({ message }) =>
        resolve(message),
      );
    });
  await proxy.driver.apply(routes);
  let isOver = false;
  const answers = new Set<unknown>();
  const clients = Array.from({ length: 4 }, async () => {
    while (!isOver) answers.add(await statusOfNew());
  });
  for (let n = 0; n < 6; n++) await proxy.driver.apply(routes, { tidily: true });
  isOver = true;
  await Promise.all(clients);
  expect(answers).toEqual(new Set([200]));
});

it('hosts without a certificate get the self-signed one', async () => {
  const own = (await readFile(proxy.paths.ownCertificate, 'utf8')).split('-----')[2]!.replaceAll('\n', '');
  expect(await presentedCertificate('other.example')).toBe(own);
  expect(await presentedCertificate('shop.example')).not.toBe(own);
});

it('a killed HAProxy restarts with all routes and receives later changes', async () => {
  const routes = routesWith(
    { ...usual, 'default:new:80': ['new-0'] },
    { 'shop.example/new/': 'default:new:80' },
  );
  await proxy.driver.apply(routes);
  await proxy.kill();
  await proxy.launch();
  await vi.waitFor(async () => expect((await ask('/new')).name).toBe('new-0'), patience);
  await proxy.driver.apply(routesWith({ ...usual, 'default:web:80': ['web-1'] }));
  expect((await ask('/')).name).toBe('web-1');
});

it('a restarted driver brings a running HAProxy to the desired state and deletes old keys', async () => {
  const running = await TestProxy.start(routesWith(usual));
  try {
    const [secret, hosts] = [
      `default/${'s'.repeat(253)}`,
      Array.from({ length: 3_000 }, (_, index) => `h${index}.example`),
    ];
    const certificates = new Map([[secret, { pem: pems[0]!, hosts }]]);
    await running.restartProgram();
    await running.driver.apply({ ...routesWith({ 'default:other:80': ['web-0'] }), certificates });
    expect(await running.ask(running.paths.worker, 'show backend')).toContain('default:other:80');
    const keys = (await readdir(dirname(running.paths.master))).filter((name) => name.endsWith('.pem'));
    expect(keys.map((name) => name.slice(0, 12)).sort()).toEqual(['default_ssss', 'self-signed.']);
  } finally {
    await running.stop();
  }
});

/** Returns the certificate that the proxy presents for the server name, in base64. */
function presentedCertificate(servername: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { port: proxy.ports.https, host: '127.0.0.1', servername, rejectUnauthorized: false };
    const socket = connectTls(options, () => {
      resolve(socket.getPeerCertificate().raw.toString('base64'));
      socket.destroy();
    });
    socket.on('error', reject);
  });
}
