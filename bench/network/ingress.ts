/**
 * Measures ingress overhead. Compares requests through an Ingress and a Gateway with a hand-configured
 * HAProxy and with direct requests, in alternating rounds on one local cluster. Also measures how quickly a
 * change takes effect with 5,000 Ingresses. Requires `wrk`.
 */
import { execa } from 'execa';
import {
  ConfigMap,
  Gateway,
  HTTPRoute,
  Ingress,
  Job,
  Node,
  Service,
  Task,
} from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import type { HttpClient } from '../../client/http-client.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { parallel } from '../kit/control-plane.ts';
import { onLocalCluster } from '../kit/local-cluster.ts';
import { percentile, type Table } from '../kit/table.ts';

const namespace = 'default';
const host = 'bench.example';
const rounds = 15;
const roundSeconds = 2;
const connections = 64;
const ingresses = 5_000;
const changes = 20;
const writers = 32;
const timeoutMs = 120_000;

const origin = { name: 'origin', port: 8081 };
const bare = { name: 'bare', port: 8082 };
const alike = { name: 'alike', port: 8083 };
/** A proxy deployed like a Gateway's: in its own network namespace, behind a load balancer address. */
const balanced = { name: 'balanced', port: 8084, hostNetwork: false };

/** HAProxy rules for the request processing that docs/networking/ingress.md guarantees. */
const sameWork = `http-request set-header X-Forwarded-For %[src]
  http-request set-header X-Real-IP %[src]
  http-request set-header X-Forwarded-Host %[req.hdr(host)]
  http-request set-header X-Forwarded-Proto %[ssl_fc,iif(https,http)]
  http-request del-header Forwarded
  http-request del-header Proxy
  http-request normalize-uri percent-decode-unreserved
  http-request normalize-uri path-merge-slashes
  http-request normalize-uri path-strip-dot
  http-request normalize-uri path-strip-dotdot full
  http-request return status 404 unless { req.hdr(host),host_only -i ${host} } { path_beg / }
  http-request disable-l7-retry unless { method GET HEAD OPTIONS }
  retry-on conn-failure empty-response
  `;

const passing = 'manual HAProxy, forwarding only';
const sameByHand = 'manual HAProxy, equivalent rules';

export async function run(): Promise<Table[]> {
  return onLocalCluster(async ({ client }) => {
    const at = await startServers(client);
    const targets = {
      'direct to the service': `http://${at.origin}:${origin.port}/`,
      [passing]: `http://${at.proxy}:${bare.port}/`,
      [sameByHand]: `http://${at.proxy}:${alike.port}/`,
      'an Ingress': `http://${at.proxy}/`,
      'manual HAProxy, equivalent rules, behind a load balancer': `http://${at.balanced}/`,
      'a Gateway': `http://${at.gateway}/`,
      'a Gateway with weighted backends': `http://${at.gateway}/parted`,
    };
    for (const url of Object.values(targets)) await untilAnswered(url);
    const loads = await inTurns(targets);
    const delays = await changesAmongMany(client, at.proxy);
    return [loadTable(loads), changeTable(delays)];
  });
}

/** Starts the proxies on one node and the backend service on another. */
async function startServers(
  client: HttpClient,
): Promise<Record<'origin' | 'proxy' | 'balanced' | 'gateway', string>> {
  const { items } = await client.list(Node);
  const [first, second] = items.map(({ metadata, status }) => ({
    name: metadata.name,
    address: status.addresses?.find(({ type }) => type === 'InternalIP')?.address ?? '',
  }));
  if (!first || !second) throw new Error('this benchmark requires at least two nodes');
  await startHaproxy(
    client,
    { ...origin, node: second.name },
    'http-request return status 200 content-type text/plain string ok',
  );
  const server = `server origin ${second.address}:${origin.port}`;
  await startHaproxy(client, { ...bare, node: first.name }, server);
  for (const proxy of [alike, balanced])
    await startHaproxy(client, { ...proxy, node: first.name }, sameWork + server);
  await client.create(Service, {
    metadata: { namespace, name: origin.name },
    spec: { selector: { app: origin.name }, ports: [{ port: 80, targetPort: origin.port }] },
  });
  await client.create(Ingress, ingressFor('bench', host));
  const [ofBalancer, gateway] = [await startBalancer(client), await startGateway(client)];
  return { origin: second.address, proxy: first.address, balanced: ofBalancer, gateway };
}

/** Creates the LoadBalancer Service and returns its address. */
async function startBalancer(client: HttpClient): Promise<string> {
  const metadata = { namespace, name: balanced.name };
  const ports = [{ port: 80, targetPort: balanced.port }];
  const spec = { selector: { app: balanced.name }, ports };
  await client.create(Service, {
    metadata,
    spec: { ...spec, type: 'LoadBalancer', externalTrafficPolicy: 'Local' },
  });
  let address: string | undefined;
  await until('the load balancer has its address', async () => {
    address = (await client.get(Service, metadata)).status.loadBalancer?.ingress?.[0]?.ip;
    return address !== undefined;
  });
  return address!;
}

/** Creates the Gateway and its route, and returns the Gateway's address. */
async function startGateway(client: HttpClient): Promise<string> {
  const metadata = { namespace, name: 'bench' };
  const listeners = [{ name: 'http', port: 80, protocol: 'HTTP' }];
  await client.create(Gateway, { metadata, spec: { gatewayClassName: 'gantry', listeners } } as never);
  const to = (weight: number) => ({ name: origin.name, port: 80, weight });
  const rules = [
    { backendRefs: [to(1)] },
    { matches: [{ path: { value: '/parted' } }], backendRefs: [to(9), to(1)] },
  ];
  const spec = { parentRefs: [{ name: metadata.name }], hostnames: [host], rules };
  await client.create(HTTPRoute, { metadata, spec } as never);
  let address = '';
  await until('the Gateway has its address', async () => {
    const { status } = await client.get(Gateway, metadata);
    address = status.addresses?.[0]?.value ?? '';
    return conditionOf(status.conditions, 'Programmed')?.status === 'True';
  });
  return address;
}

function ingressFor(name: string, ofHost: string) {
  const backend = { service: { name: origin.name, port: { number: 80 } } };
  const paths = [{ path: '/', pathType: 'Prefix' as const, backend }];
  return { metadata: { namespace, name }, spec: { rules: [{ host: ofHost, http: { paths } }] } };
}

interface Proxy {
  name: string;
  port: number;
  node: string;
  hostNetwork?: boolean;
}

/** Starts an HAProxy job. Access logging is enabled, as it is in the ingress proxy. */
async function startHaproxy(client: HttpClient, proxy: Proxy, line: string): Promise<void> {
  const { name, port, node, hostNetwork = true } = proxy;
  const text = `global
  log stdout format raw local0 info
  expose-experimental-directives
defaults
  mode http
  log global
  option httplog
  timeout connect 2s
  timeout client 60s
  timeout server 60s
listen ${name}
  bind :${port}
  ${line}
`;
  await client.create(ConfigMap, { metadata: { namespace, name }, data: { 'haproxy.cfg': text } });
  const container = {
    name: 'main',
    command: ['haproxy', '-db', '-f', '/etc/haproxy-bench/haproxy.cfg'],
    ports: [{ containerPort: port }],
    volumeMounts: [{ name: 'settings', mountPath: '/etc/haproxy-bench' }],
    readinessProbe: { tcpSocket: { port }, periodSeconds: 1 },
  };
  const template = {
    metadata: { labels: { app: name } },
    spec: {
      hostNetwork,
      nodeSelector: { 'kubernetes.io/hostname': node },
      containers: [container],
      volumes: [{ name: 'settings', configMap: { name } }],
    },
  };
  await client.create(Job, { metadata: { namespace, name }, spec: { type: 'Service', template } });
  await until(`${name} is ready`, async () => {
    const { items } = await client.list(Task, { namespace, labelSelector: `app=${name}` });
    return items.some(({ status }) => conditionOf(status.conditions, 'Ready')?.status === 'True');
  });
}

async function until(what: string, probe: () => Promise<boolean>): Promise<void> {
  const endMs = systemClock.monotonicMs() + timeoutMs;
  while (!(await probe().catch(() => false))) {
    if (systemClock.monotonicMs() > endMs)
      throw new Error(`timed out after ${timeoutMs / 1000} s waiting until ${what}`);
    await sleep(systemClock, 10);
  }
}

async function isAnswered(url: string, name = host): Promise<boolean> {
  const { stdout } = await execa('curl', [
    '-s',
    '-o',
    '/dev/null',
    '-w',
    '%{http_code}',
    '-H',
    `Host: ${name}`,
    url,
  ]);
  return stdout === '200';
}

const untilAnswered = (url: string, name = host): Promise<void> =>
  until(`${url} responds for host ${name}`, () => isAnswered(url, name));

interface Load {
  perSecond: number;
  p99Ms: number;
}

async function inTurns(targets: Readonly<Record<string, string>>): Promise<Map<string, Load[]>> {
  const loads = new Map(Object.keys(targets).map((name): [string, Load[]] => [name, []]));
  for (let round = 0; round < rounds; round++)
    for (const [name, url] of Object.entries(targets)) loads.get(name)?.push(await load(url));
  return loads;
}

async function load(url: string): Promise<Load> {
  const args = [
    '-t',
    '1',
    '-c',
    String(connections),
    '-d',
    `${roundSeconds}s`,
    '--latency',
    '-H',
    `Host: ${host}`,
    url,
  ];
  const { stdout } = await execa('wrk', args);
  const [, number = '', unit = ''] = /99%\s+([\d.]+)(us|ms|s)/.exec(stdout) ?? [];
  const perSecond = Number(/Requests\/sec:\s+([\d.]+)/.exec(stdout)?.[1]);
  if (number === '' || /Non-2xx|Socket errors/.test(stdout))
    throw new Error(`${url} failed under load:\n${stdout}`);
  return { perSecond, p99Ms: Number(number) * ({ us: 0.001, ms: 1, s: 1000 }[unit] ?? 1) };
}

function loadTable(loads: ReadonlyMap<string, Load[]>): Table {
  const median = (values: number[]): number => percentile(values, 0.5);
  return {
    title: `Requests over ${connections} connections, ${rounds} alternating rounds of ${roundSeconds} s`,
    columns: ['path', 'requests/s', 'p99, ms', 'vs. forwarding only', 'vs. equivalent rules'],
    rows: [...loads].map(([name, all]) => [
      name,
      median(all.map(({ perSecond }) => perSecond)),
      median(all.map(({ p99Ms }) => p99Ms)),
      ...[passing, sameByHand].map((other) =>
        median(all.map(({ perSecond }, round) => perSecond / (loads.get(other)?.[round]?.perSecond ?? 1))),
      ),
    ]),
    notes: ['Values are medians. The load generator, the proxies and the service share one machine.'],
  };
}

/** Measures the time from creating an Ingress until requests for its host succeed. */
async function changesAmongMany(client: HttpClient, proxy: string): Promise<number[]> {
  await parallel(ingresses, writers, async (index) => {
    await client.create(Ingress, ingressFor(`many-${index}`, `many-${index}.example`));
  });
  await untilAnswered(`http://${proxy}/`, `many-${ingresses - 1}.example`);
  const delays: number[] = [];
  for (let change = 0; change < changes; change++) {
    const startMs = systemClock.monotonicMs();
    await client.create(Ingress, ingressFor(`late-${change}`, `late-${change}.example`));
    await untilAnswered(`http://${proxy}/`, `late-${change}.example`);
    delays.push(systemClock.monotonicMs() - startMs);
  }
  return delays;
}

function changeTable(delays: number[]): Table {
  return {
    title: `Time until a new Ingress serves requests, with ${ingresses} existing Ingresses`,
    columns: ['', 'ms'],
    rows: [
      ['median', percentile(delays, 0.5)],
      ['longest', Math.max(...delays)],
    ],
  };
}
