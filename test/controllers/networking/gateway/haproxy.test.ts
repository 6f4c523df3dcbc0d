// @module-tag ci
/** Tests a Gateway with listeners of all protocols on a real HAProxy. */

import { type RequestOptions, request } from 'node:http';
import { request as requestByTls } from 'node:https';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import type { Gateway, Secret } from '../../../../api/kinds/resources.ts';
import { decideGateway } from '../../../../controllers/networking/gateway/decide-gateway.ts';
import { metricsTokenDigest } from '../../../../controllers/networking/ingress/metrics-token.ts';
import { TrafficServer } from '../../../../controllers/networking/ingress/proxy/traffic/traffic-server.ts';
import { systemClock as clock } from '../../../../lib/clock.ts';
import { silentLogger as logger } from '../../../../lib/logger.ts';
import { patience } from '../../../kit/eventually.ts';
import { freePorts } from '../../../kit/free-port.ts';
import { secretFor, slice } from '../ingress/objects.ts';
import { TestProxy } from '../ingress/proxy.ts';
import { gateway, httpRoute, path, ref, tcpRoute, tlsRoute, worldOf } from './objects.ts';

let proxy: TestProxy;
let ports: Record<'http' | 'tls' | 'tcp' | 'https', number>;
let testGateway: Gateway;
/** The port of the task behind each Service. */
const tasks: Record<string, number> = { web: 9, api: 9, flaky: 9 };
/** The request bodies that the `flaky` backend received, by path. */
const tried = new Map<string, string[]>();

const metricsToken = 'a-token';
const metricsSecret = { data: { token: btoa(metricsToken) } } as unknown as Secret;
const scrape = (path: string, token?: string) =>
  fetch(`http://127.0.0.1:${proxy.ports.metrics}${path}`, {
    headers: token ? { authorization: `Bearer ${token}` } : {},
  });

beforeAll(async () => {
  const [http = 0, tls = 0, tcp = 0, https = 0] = await freePorts(4);
  ports = { http, tls, tcp, https };
  const ending = (name: string, protocol: string) => ({
    name,
    port: tls,
    protocol,
    hostname: `${name}.example`,
    tls: { certificateRefs: [{ name }] },
  });
  testGateway = gateway([
    { name: 'http', port: http, protocol: 'HTTP' },
    ending('shop', 'HTTPS'),
    ending('open', 'TLS'),
    { name: 'db', port: tcp, protocol: 'TCP' },
    { name: 'all', port: https, protocol: 'HTTPS', tls: { certificateRefs: [{ name: 'all' }] } },
  ]);
  const world = worldOf({
    secrets: {
      'default/all': await secretFor('all.example'),
      'default/shop': await secretFor('shop.example'),
      'default/open': await secretFor('open.example'),
    },
    services: { 'default/web': {}, 'default/api': {}, 'default/flaky': {}, 'default/empty': {} },
    slices: (key) =>
      key === 'default/empty'
        ? []
        : [slice({ [key]: '192.0.2.1' }, [{ name: '', port: tasks[key.split('/')[1]!] }])],
    httpRoutes: [
      httpRoute('a', [
        { backendRefs: [ref('web')] },
        { matches: [path('/none')], backendRefs: [ref('nobody')] },
      ]),
      httpRoute('retry', [
        { matches: [path('/twice')], retry: { attempts: 2, codes: [500, 503] }, backendRefs: [ref('flaky')] },
        {
          matches: [path('/silence')],
          retry: { attempts: 1 },
          timeouts: { backendRequest: '1s' },
          backendRefs: [ref('flaky')],
        },
        { matches: [path('/never')], retry: { attempts: 0 }, backendRefs: [ref('flaky')] },
        { matches: [path('/usual')], backendRefs: [ref('flaky')] },
      ]),
      httpRoute(
        'counted',
        [
          { name: 'plain', backendRefs: [ref('flaky')] },
          { matches: [path('/', { method: 'PUT' })], backendRefs: [ref('flaky')] },
          {
            matches: [path('/old')],
            filters: [{ type: 'RequestRedirect', requestRedirect: { scheme: 'https' } }],
          },
          { matches: [path('/none')], backendRefs: [ref('nobody')] },
          { matches: [path('/empty')], backendRefs: [ref('empty')] },
        ],
        { hostnames: ['counted.example'] },
      ),
      httpRoute('wild', [{ backendRefs: [ref('api')] }], { hostnames: ['*.wild.example'] }),
    ],
    tlsRoutes: [tlsRoute('open', [ref('api')], { hostnames: ['open.example'] })],
    tcpRoutes: [tcpRoute('db', [ref('web', 1), ref('api', 1)])],
  });
  /**
   * Returns the routes with every backend address replaced by loopback. The test's backends listen there, but
   * a Service may not route to it.
   */
  const decided = () => {
    const routes = {
      ...decideGateway(testGateway, world).routes,
      metricsTokenDigest: metricsTokenDigest(metricsSecret),
    };
    const here = [...routes.backends].map(
      ([name, servers]) =>
        [name, new Map([...servers].map(([task, at]) => [task, { ...at, address: '127.0.0.1' }]))] as const,
    );
    return { ...routes, backends: new Map(here) };
  };
  proxy = await TestProxy.start(decided());
  for (const name of ['web', 'api']) tasks[name] = await proxy.serve(name);
  // A request for `/RULE/HOW/TIMES` fails TIMES times in the manner HOW, and then succeeds.
  tasks['flaky'] = await proxy.serveAt('127.0.0.1', 'flaky', async (asked, response) => {
    const { url = '' } = asked;
    const [, , how, times] = url.split('/');
    const bodies = [...(tried.get(url) ?? []), await text(asked)];
    tried.set(url, bodies);
    if (bodies.length > Number(times)) response.end();
    else if (how === 'close') asked.socket.destroy();
    else if (how !== 'silent') response.writeHead(Number(how), { connection: 'close' }).end();
  });
  await proxy.driver.apply(decided());
});
afterAll(() => proxy?.stop());

/**
 * Sends a request. Returns the name of the backend that responded, the status code if it is not 200, or
 * `refused`.
 */
function ask(
  port: number,
  host: string,
  { url = '/', isTls = false, at = '127.0.0.1' } = {},
): Promise<string> {
  return new Promise((resolve) => {
    const options = {
      host: at,
      port,
      path: url,
      headers: { host },
      servername: host,
      rejectUnauthorized: false,
      agent: false as const,
    };
    const asked = (isTls ? requestByTls : request)(options, async (response) => {
      const said = await text(response);
      resolve(response.statusCode === 200 ? JSON.parse(said).name : String(response.statusCode));
    });
    asked.on('error', () => resolve('refused')).end();
  });
}

it.each([
  ['any.example', 'web'],
  ['a.wild.example', 'api'],
  ['a.b.wild.example', 'api'],
  ['wild.example', 'web'],
])('a request for %s goes to %s, because a wildcard matches any number of labels', async (host, name) => {
  expect(await ask(ports.http, host)).toBe(name);
});

it('a rule whose Service does not exist responds with 500', async () => {
  expect(await ask(ports.http, 'any.example', { url: '/none' })).toBe('500');
});

it.each([
  ['shop.example', 'web'],
  ['open.example', 'api'],
  ['other.example', 'refused'],
])(
  'a TLS connection for %s on a port shared by HTTPS and TLS listeners results in %s',
  async (host, name) => {
    expect(await ask(ports.tls, host, { isTls: true })).toBe(name);
  },
);

it('a listener without a hostname presents its certificate for every host', async () => {
  const nameFor = (servername: string) =>
    new Promise((resolve, reject) => {
      const socket = connect({ port: ports.https, servername, rejectUnauthorized: false }, () => {
        resolve(socket.getPeerCertificate().subject.CN);
        socket.destroy();
      }).on('error', reject);
    });
  expect(await Promise.all(['all.example', 'other.example'].map(nameFor))).toEqual([
    'all.example',
    'all.example',
  ]);
  expect(await ask(ports.https, 'other.example', { isTls: true })).toBe('web');
});

it('TCP connections are distributed by weight', async () => {
  const answers = await Promise.all(Array.from({ length: 40 }, () => ask(ports.tcp, 'any.example')));
  expect([...new Set(answers)].sort()).toEqual(['api', 'web']);
});

it.each(['http', 'https', 'tls', 'tcp'] as const)(
  'a listener for %s is reachable over IPv6',
  async (protocol) => {
    const isTls = protocol === 'https' || protocol === 'tls';
    expect(await ask(ports[protocol], 'shop.example', { at: '::1', isTls })).toMatch(/^(web|api)$/);
  },
);

/** Sends a request and returns the status code of the response. */
const send = (options: RequestOptions, body = ''): Promise<number | undefined> =>
  new Promise((resolve, reject) => {
    const asked = request({ ...options, port: ports.http, agent: false }, (response) =>
      resolve(response.resume().statusCode),
    );
    asked.on('error', reject).end(body);
  });

it.each([
  ['GET', '/twice/503/2', 200, 3],
  ['GET', '/twice/500/3', 500, 3],
  ['GET', '/twice/502/1', 502, 1],
  ['POST', '/twice/503/1', 200, 2],
  ['GET', '/silence/silent/1', 200, 2],
  ['GET', '/never/close/1', 502, 1],
  ['GET', '/usual/503/1', 503, 1],
  ['GET', '/usual/close/1', 200, 2],
  ['POST', '/usual/close/2', 502, 1],
])(
  '%s %s is retried according to its rule: status %i after %i attempts',
  async (method, url, status, count) => {
    const body = method === 'POST' ? 'an order' : '';
    const answered = await send({ method, path: url }, body);
    expect([answered, tried.get(url)]).toEqual([status, Array.from({ length: count }, () => body)]);
  },
);

it('logs and metrics distinguish the rules of a route, even if they share a Service', async ({
  onTestFinished,
}) => {
  const traffic = new TrafficServer({ paths: proxy.paths, backendOf: String, clock, logger });
  await traffic.start();
  onTestFinished(() => traffic.stop());
  const asked = [
    'GET /x/200/0',
    'GET /x/404/1',
    'GET /x/500/1',
    'PUT /x/200/0',
    'GET /old',
    'GET /none',
    'GET /empty',
  ];
  for (const [method, path] of asked.map((each) => each.split(' ')))
    await send({ method, path, headers: { host: 'counted.example' } });
  await vi.waitFor(() => {
    const logged = proxy.output.match(/(?<=HTTP\/1.1" HTTPRoute\/default\/counted\/)\S+/g);
    expect(logged?.sort()).toEqual(['1', '2', '3', '4', 'plain', 'plain', 'plain']);
  }, patience);
  const metrics = await (await scrape('/metrics/routes', metricsToken)).text();
  const counts = (what: string) =>
    ['plain', '1', '2', '3', '4'].map((rule) => {
      const name = `gantry_route_${what}_total{kind="HTTPRoute",route_namespace="default",route="counted",rule="${rule}"} `;
      return Number.parseInt(metrics.split(name)[1] ?? '', 10);
    });
  expect(counts('requests')).toEqual([3, 1, 1, 1, 1]);
  expect(counts('client_errors')).toEqual([1, 0, 0, 0, 0]);
  expect(counts('server_errors')).toEqual([1, 0, 0, 0, 0]);
  await expect
    .poll(async () => (await scrape('/metrics/traffic', metricsToken)).text(), patience)
    .toMatch(
      /errors_total\{kind="HTTPRoute",route_namespace="default",route="counted",backend_service="\w+"\} 1/,
    );
});

it.each(['127.0.0.1', '::1'])(
  'a backend receives the client address %s, even behind a shared TLS port',
  async (at) => {
    const host = 'shop.example';
    const options = {
      host: at,
      port: ports.tls,
      servername: host,
      headers: { host },
      rejectUnauthorized: false,
    };
    const said = await new Promise<string>((resolve, reject) => {
      const asked = requestByTls({ ...options, agent: false }, (response) => resolve(text(response)));
      asked.on('error', reject).end();
    });
    expect(JSON.parse(said).headers).toMatchObject({ 'x-forwarded-for': at, 'x-real-ip': at });
  },
);

it('names routes and Services in metrics only to clients with the token', async () => {
  expect(await (await scrape('/metrics', metricsToken)).text()).toContain('default:web');
  for (const token of [undefined, 'wrong']) {
    expect((await scrape('/metrics/routes', token)).status).toBe(401);
    for (const path of ['/metrics', '/metrics?scope=*', '/metrics?scope=backend']) {
      const totals = await (await scrape(path, token)).text();
      expect(totals).toContain('haproxy_frontend_http_requests_total');
      expect(totals).not.toContain('default:');
    }
  }
});
