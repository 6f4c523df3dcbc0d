/** A Gateway with listeners of all protocols, on a real HAProxy. */
import { request } from 'node:http';
import { request as requestByTls } from 'node:https';
import { connect } from 'node:tls';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Gateway } from '../../../api/kinds/resources.ts';
import { decideGateway } from '../../../controllers/gateway/decide-gateway.ts';
import { freePorts } from '../../kit/free-port.ts';
import { secretFor, slice } from '../ingress/objects.ts';
import { TestProxy } from '../ingress/proxy.ts';
import { gateway, httpRoute, path, ref, tcpRoute, tlsRoute, worldOf } from './objects.ts';

let proxy: TestProxy;
let ports: Record<'http' | 'tls' | 'tcp' | 'https', number>;
let entrance: Gateway;
/** Where the tasks of services listen. */
const tasks: Record<string, number> = { web: 9, api: 9 };

beforeAll(async () => {
  const [http = 0, tls = 0, tcp = 0, https = 0] = await freePorts(4);
  ports = { http, tls, tcp, https };
  const ending = (name: string, protocol: string) => ({
    ...{ name, port: tls, protocol, hostname: `${name}.example` },
    tls: { certificateRefs: [{ name }] },
  });
  entrance = gateway([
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
    slices: (key) => [slice({ [key]: '192.0.2.1' }, [{ name: '', port: tasks[key.split('/')[1]!] }])],
    httpRoutes: [
      httpRoute('a', [
        { backendRefs: [ref('web')] },
        { matches: [path('/none')], backendRefs: [ref('nobody')] },
      ]),
      httpRoute('wild', [{ backendRefs: [ref('api')] }], { hostnames: ['*.wild.example'] }),
    ],
    tlsRoutes: [tlsRoute('open', [ref('api')], { hostnames: ['open.example'] })],
    tcpRoutes: [tcpRoute('db', [ref('web', 1), ref('api', 1)])],
  });
  /** Tasks listen on this machine, where no Service may lead. */
  const decided = () => {
    const { routes } = decideGateway(entrance, world);
    const here = [...routes.backends].map(
      ([name, servers]) =>
        [name, new Map([...servers].map(([task, at]) => [task, { ...at, address: '127.0.0.1' }]))] as const,
    );
    return { ...routes, backends: new Map(here) };
  };
  proxy = await TestProxy.start(decided());
  for (const name of Object.keys(tasks)) tasks[name] = await proxy.serve(name);
  await proxy.driver.apply(decided());
});
afterAll(() => proxy?.stop());

/** Who answers, and the name in the certificate. */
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
      let text = '';
      for await (const part of response) text += part;
      resolve(response.statusCode === 200 ? JSON.parse(text).name : String(response.statusCode));
    });
    asked.on('error', () => resolve('refused')).end();
  });
}

it.each([
  ['any.example', 'web'],
  ['a.wild.example', 'api'],
  ['a.b.wild.example', 'api'],
  ['wild.example', 'web'],
])('a request for %s is answered by %s: *. stands for any number of labels', async (host, name) => {
  expect(await ask(ports.http, host)).toBe(name);
});

it('a rule whose Service is none gives 500', async () => {
  expect(await ask(ports.http, 'any.example', { url: '/none' })).toBe('500');
});

it.each([
  ['shop.example', 'web'],
  ['open.example', 'api'],
  ['other.example', 'refused'],
])('TLS for %s, on a port with HTTPS and TLS, leads to %s', async (host, name) => {
  expect(await ask(ports.tls, host, { isTls: true })).toBe(name);
});

it('a listener for all hosts shows its certificate to all', async () => {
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

it('connections to a port are parted by weight', async () => {
  const answers = await Promise.all(Array.from({ length: 40 }, () => ask(ports.tcp, 'any.example')));
  expect([...new Set(answers)].sort()).toEqual(['api', 'web']);
});

it.each(['http', 'https', 'tls', 'tcp'] as const)(
  'a listener for %s is reached by IPv6',
  async (protocol) => {
    const isTls = protocol === 'https' || protocol === 'tls';
    expect(await ask(ports[protocol], 'shop.example', { at: '::1', isTls })).toMatch(/^(web|api)$/);
  },
);
