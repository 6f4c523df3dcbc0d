// @module-tag ci
/** Tests on a real HAProxy that a new version gets its share of the requests and no more, also while servers fail. */
import { createHash } from 'node:crypto';
import { Agent, get } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { trafficShareHint } from '../../../../api/kinds/services/traffic-share.ts';
import type { Routes } from '../../../../controllers/networking/ingress/routes.ts';
import { serversWithShares } from '../../../../controllers/networking/ingress/server-shares.ts';
import { trafficBetween } from '../../../../controllers/workloads/release/gates/error-rate.ts';
import { countersIn } from '../../../../controllers/workloads/release/gates/proxy-counters.ts';
import { eventually } from '../../../kit/eventually.ts';
import { freePorts } from '../../../kit/free-port.ts';
import { TestProxy } from './proxy.ts';

/** The servers of a backend by name, with the percentage of those that belong to a new version. */
type Servers = Record<string, { percent: number; isExact?: boolean; job?: string } | undefined>;

let proxy: TestProxy;
const ports = new Map<string, number>();
const agent = new Agent({ keepAlive: true });
const token = 'secret';

function routesTo(servers: Servers, backend = 'default:web:80'): Routes {
  const candidates = Object.entries(servers).map(([name, share]) => ({
    name,
    server: { address: '127.0.0.1', port: ports.get(name)!, protocol: 'http' as const },
    hints: share ? { [trafficShareHint]: { job: 'web', isExact: true, ...share } } : {},
  }));
  const none = new Map<string, never>();
  return {
    hosts: new Map([['shop.example', 'shop.example']]),
    prefixes: new Map([['shop.example/', backend]]),
    backends: new Map([[backend, serversWithShares(candidates)]]),
    ...{ exact: none, plans: none, certificates: none, challenges: none },
    metricsTokenDigest: createHash('sha256').update(token).digest('hex'),
  };
}

beforeAll(async () => {
  proxy = await TestProxy.start(routesTo({}));
  for (const name of ['old-0', 'old-1', 'new-0', 'new-1', 'other-0'])
    ports.set(name, await proxy.serveAt('127.0.0.1', name, (_request, response) => response.end(name)));
  ports.set('drops', await proxy.serveAt('127.0.0.1', 'drops', ({ socket }) => socket.destroy()));
  // The local end of an open connection refuses others, and no other process can start to listen there.
  const held = get({ host: '127.0.0.1', port: await proxy.serve('holds', new Promise(() => {})) });
  await new Promise((resolve) => held.on('error', () => {}).on('finish', resolve));
  ports.set('refuses', held.socket?.localPort ?? 0);
});
afterAll(() => proxy?.stop());

function ask(): Promise<string> {
  const options = { host: '127.0.0.1', port: proxy.ports.http, agent, headers: { host: 'shop.example' } };
  return new Promise((resolve, reject) => {
    get(options, async (response) => {
      const name = await text(response);
      resolve(response.statusCode === 200 ? name : 'failed');
    }).on('error', reject);
  });
}

/** Resets the counts of HAProxy's threads, and waits until the previous worker can no longer accept a request. */
async function reload(routes: Routes): Promise<void> {
  agent.destroy();
  await proxy.driver.apply(routes, { tidily: true });
  await eventually('only one worker runs', async () => {
    const processes = await proxy.ask(proxy.paths.master, 'show proc');
    return processes.match(/^\d+ +worker/gm)?.length === 1;
  });
}

/** Counts the responses by server. Requests in sequence share a connection, and so a thread of HAProxy. */
async function countsOf(servers: Servers, requests: number): Promise<Record<string, number>> {
  await reload(routesTo(servers));
  return countResponses(requests);
}

async function countResponses(requests: number): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (let sent = 0; sent < requests; sent++) {
    const name = await ask();
    counts[name] = (counts[name] ?? 0) + 1;
  }
  return counts;
}

it('each new version gets its share, which its servers divide evenly', async () => {
  const [own, other] = [{ percent: 10 }, { percent: 1, job: 'other' }];
  const servers = { 'old-0': undefined, 'new-0': own, 'new-1': own, 'other-0': other };
  // Both versions earn the 100th request, so one of them gets the next.
  expect(await countsOf(servers, 101)).toEqual({ 'old-0': 90, 'new-0': 5, 'new-1': 5, 'other-0': 1 });
});

it('a share changes, moves to a spare backend and ends without a reload', async () => {
  await reload(routesTo({ 'old-0': undefined, 'new-0': undefined }));
  const workerPid = async () => (await proxy.ask(proxy.paths.worker, 'show info')).match(/^Pid: \d+/m)![0];
  const before = await workerPid();
  for (const [percent, backend] of [[5], [50], [0], [20, 'default:next:80']] as const) {
    await proxy.driver.apply(routesTo({ 'old-0': undefined, 'new-0': { percent } }, backend));
    expect((await countResponses(100))['new-0'] ?? 0).toBe(percent);
  }
  await proxy.driver.apply(routesTo({ 'old-0': undefined, 'new-0': undefined }, 'default:next:80'));
  expect(await countResponses(20)).toEqual({ 'old-0': 10, 'new-0': 10 });
  expect(await workerPid()).toBe(before);
});

it.each(['refuses', 'drops'])(
  'a stable server that %s connections fails over to stable ones',
  async (name) => {
    const stable = { [name]: undefined, 'old-0': undefined, 'old-1': undefined };
    for (const isExact of [true, false]) {
      const counts = await countsOf({ ...stable, 'new-0': { percent: 25, isExact } }, 100);
      expect(counts).toEqual({ 'new-0': 25, 'old-0': expect.any(Number), 'old-1': expect.any(Number) });
    }
  },
);

it.each(['refuses', 'drops'])('requests fail if the only stable server %s connections', async (name) => {
  await reload(routesTo({ [name]: undefined, 'new-0': { percent: 25 } }));
  const names = await Promise.all(Array.from({ length: 40 }, ask));
  expect(names.filter((one) => one === 'failed').length).toBeGreaterThanOrEqual(30);
});

it.each(['stops', 'drops'])(
  'the requests of a new server that %s fail over too, and the error rate gate counts them',
  async (name) => {
    ports.set('stops', await proxy.serve('stops'));
    const names = new Set([name]);
    const read = async () => {
      const headers = { authorization: `Bearer ${token}`, connection: 'close' };
      const response = await fetch(`http://127.0.0.1:${proxy.ports.metrics}/metrics?scope=server`, {
        headers,
      });
      return countersIn(await response.text(), { namespace: 'default', names });
    };
    await reload(routesTo({ 'old-0': undefined, [name]: { percent: 50 } }));
    // The health check that follows a reload would otherwise mark the server as down before any request.
    await eventually('the first check', async () =>
      new RegExp(`,${name},.*,L4OK,`).test(await proxy.ask(proxy.paths.worker, 'show stat')),
    );
    await proxy.end('stops');
    const before = await read();
    expect(await countResponses(4)).toEqual({ 'old-0': 4 });
    expect(trafficBetween(before, await read(), names)).toEqual({ requests: 2, errors: 2 });
  },
);

it('a TCP route keeps the share too', async () => {
  const [port = 0] = await freePorts(1);
  const backend = 'default:web:80:tcp';
  await reload({
    ...routesTo({ refuses: undefined, 'old-0': undefined, 'new-0': { percent: 50 } }, backend),
    ports: new Map([[port, 'tcp']]),
    exact: new Map([[`${port}/`, backend]]),
  });
  const connect = () =>
    new Promise<string>((resolve, reject) => {
      get({ host: '127.0.0.1', port, agent: false }, (response) => resolve(text(response))).on(
        'error',
        reject,
      );
    });
  // Each connection may reach another of HAProxy's threads, of which there are at most 64.
  const names: string[] = [];
  while (names.length < 66) names.push(await connect());
  expect(new Set(names)).toEqual(new Set(['old-0', 'new-0']));
  expect(names.filter((name) => name === 'new-0').length).toBeLessThanOrEqual(33);
});
