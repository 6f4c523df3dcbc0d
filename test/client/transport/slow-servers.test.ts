/**
 * Tests many clients against slow but live API servers, on a virtual clock. The clients are real down to the
 * transport. A simulated server accepts connections one at a time from a bounded queue, and an abandoned
 * connection costs it as much time as any other.
 */

import { expect, test } from 'vitest';
import {
  formatReconnect,
  formatSpread,
  reconnectHeader,
  spreadHeader,
} from '../../../api/kinds/nodes/agent-spread.ts';
import { ConfigMap } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { knownServers } from '../../../client/access/known-servers.ts';
import { HttpClient } from '../../../client/http-client.ts';
import { Reflector } from '../../../client/reflector.ts';
import { FailoverTransport } from '../../../client/transport/failover-transport.ts';
import type { Transport, TransportRequest } from '../../../client/transport/transport.ts';
import { sleep, VirtualClock } from '../../../lib/clock.ts';
import { silentLogger as logger } from '../../../lib/logger.ts';
import { seededRandom } from '../../../lib/random.ts';

const backlog = 200;
const deadlineMs = 30_000;
const head = { status: 200, headers: {} };
const emptyList = Buffer.from(JSON.stringify({ metadata: { resourceVersion: '1' }, items: [] }));
const bookmark = Buffer.from(
  `${JSON.stringify({ type: 'BOOKMARK', object: { metadata: { resourceVersion: '1' } } })}\n`,
);
const unavailable = () => new ApiError('ServiceUnavailable', 'the connection ended');

class SimulatedServer {
  handshakeMs = 1;
  isFrozen = false;
  isDown = false;
  /** The times at which requests for watches arrived. */
  watchStartsMs: number[] = [];
  requests = 0;
  headers: Record<string, string | undefined> = {};
  /** The number of connection attempts. */
  connections = 0;
  readonly watches = new Set<AbortController>();
  readonly #clock: VirtualClock;
  #busyUntilMs = 0;

  constructor(clock: VirtualClock) {
    this.#clock = clock;
  }

  restart(): void {
    for (const watch of this.watches) watch.abort();
  }

  /**
   * Returns a transport with a connection pool like that of HttpsTransport: a connection is reused after its
   * request completes.
   */
  open(): Transport {
    let idle = 0;
    const acquire = async ({ signal }: TransportRequest): Promise<void> => {
      if (this.isDown) throw unavailable();
      const isKept = idle > 0;
      if (isKept) idle--;
      const waitMs = isKept ? this.#queueMs : this.#accept();
      await sleep(this.#clock, this.isFrozen ? deadlineMs : Math.min(waitMs, deadlineMs), signal);
      if (signal?.aborted || this.isFrozen || waitMs >= deadlineMs) throw unavailable();
    };
    return {
      request: async (request) => {
        await acquire(request);
        idle++;
        this.requests++;
        return { ...head, headers: this.headers, body: emptyList };
      },
      stream: async (request) => {
        this.watchStartsMs.push(this.#clock.monotonicMs());
        await acquire(request);
        return { ...head, headers: this.headers, chunks: this.#watch(request) };
      },
      close: () => {},
    };
  }

  /**
   * The time until all queued handshakes finish. A request on an open connection is cheap, but still waits
   * this long.
   */
  get #queueMs(): number {
    return Math.max(0, this.#busyUntilMs - this.#clock.monotonicMs());
  }

  /**
   * Queues a new connection and returns the duration of its handshake in milliseconds, including the time in
   * the queue.
   */
  #accept(): number {
    this.connections++;
    const nowMs = this.#clock.monotonicMs();
    if (this.#queueMs > backlog * this.handshakeMs) return deadlineMs;
    this.#busyUntilMs = Math.max(this.#busyUntilMs, nowMs) + this.handshakeMs;
    return this.#busyUntilMs - nowMs;
  }

  async *#watch({ signal }: TransportRequest): AsyncGenerator<Buffer> {
    const watch = new AbortController();
    signal?.addEventListener('abort', () => watch.abort());
    this.watches.add(watch);
    try {
      for (;;) {
        await sleep(this.#clock, 10_000, watch.signal);
        if (watch.signal.aborted) throw unavailable();
        if (!this.isFrozen) yield bookmark;
      }
    } finally {
      this.watches.delete(watch);
    }
  }
}

/** Creates three simulated servers, and clients that all connect to the first one initially. */
async function cluster({
  clients,
  watchesEach,
  nodes = 0,
  known = 3,
  isEarlierRelease = false,
}: {
  clients: number;
  watchesEach: number;
  nodes?: number;
  known?: number;
  isEarlierRelease?: boolean;
}) {
  const clock = new VirtualClock();
  const random = seededRandom(1);
  const urls = ['https://a.test', 'https://b.test', 'https://c.test'];
  const servers = urls.map(() => new SimulatedServer(clock)) as [
    SimulatedServer,
    SimulatedServer,
    SimulatedServer,
  ];
  const spread = formatSpread(nodes);
  for (const server of servers)
    server.headers = {
      [spreadHeader]: spread,
      [reconnectHeader]: isEarlierRelease ? undefined : spread && formatReconnect(nodes),
    };
  const sink = { replace: () => {}, apply: () => {} };
  const reflectors = Array.from({ length: clients }).flatMap(() => {
    const config = { server: 'https://a.test', servers: urls.slice(0, known), namespace: 'default' };
    const transport = new FailoverTransport({
      clock,
      random,
      config,
      openTransport: ({ server = '' }) => servers[urls.indexOf(server)]!.open(),
    });
    const client = new HttpClient({
      transport,
      spreadMs: () => knownServers(config).spreadMs,
      reconnectMs: () => knownServers(config).reconnectMs,
    });
    return Array.from(
      { length: watchesEach },
      () => new Reflector({ client, resource: ConfigMap, sink, clock, random, logger }),
    );
  });
  for (const reflector of reflectors) reflector.start();
  await clock.advance(6_000);
  const total = (of: (server: SimulatedServer) => number) => servers.reduce((sum, each) => sum + of(each), 0);
  return { clock, servers, total, stop: () => Promise.all(reflectors.map((each) => each.stop())) };
}

test('all watches resume after one of several slow servers restarts, and the clients stop reconnecting', async () => {
  const { clock, servers, total, stop } = await cluster({ clients: 6, watchesEach: 15 });
  for (const server of servers) server.handshakeMs = 300;
  servers[0].restart();
  await clock.advance(150_000);
  expect(total(({ watches }) => watches.size)).toBe(90);
  const connections = total((server) => server.connections);
  await clock.advance(30_000);
  expect(total((server) => server.connections)).toBe(connections);

  // Once the servers respond promptly again, clients fail over from a frozen server as quickly as before.
  for (const server of servers) server.handshakeMs = 1;
  await clock.advance(5_000);
  const [busiest] = servers.toSorted((left, right) => right.watches.size - left.watches.size);
  busiest!.isFrozen = true;
  await clock.advance(5_000);
  expect(busiest!.watches.size).toBe(0);
  expect(total(({ watches }) => watches.size)).toBe(90);
  await stop();
});

test('watches of a frozen server resume on another within five seconds', async () => {
  const { clock, servers, stop } = await cluster({ clients: 2, watchesEach: 5 });
  servers[0].isFrozen = true;
  await clock.advance(5_000);
  expect(servers.map(({ watches }) => watches.size)).toEqual([0, 10, 0]);
  await stop();
});

test('the agents of a large cluster resume their watches gradually, without a probe or a relist', async () => {
  const { clock, servers, total, stop } = await cluster({
    clients: 5,
    watchesEach: 8,
    nodes: 5000,
    isEarlierRelease: true,
  });
  const watching = (): number => total(({ watches }) => watches.size);
  await clock.advance(20_000);
  servers[0].restart();
  await clock.advance(2_500);
  expect(watching()).toBe(0);
  await clock.advance(12_500);
  expect(watching()).toBeLessThan(40);
  await clock.advance(15_000);
  expect(watching()).toBe(40);
  expect(total(({ requests }) => requests)).toBe(40);

  servers[0].isFrozen = true;
  await clock.advance(77_000);
  expect(servers[1].watches.size).toBe(40);
  await stop();
});

test('the agents of a large cluster keep their place in a long queue of handshakes', async () => {
  const { clock, servers, total, stop } = await cluster({ clients: 30, watchesEach: 1, nodes: 5000 });
  await clock.advance(60_000);
  const before = total(({ connections }) => connections);
  for (const server of servers) server.handshakeMs = 1600;
  servers[0].restart();
  await clock.advance(80_000);
  expect(servers[0].watches.size).toBe(30);
  expect(total(({ connections }) => connections) - before).toBe(30);
  await stop();
});

test.each([
  ['a bookmark', 15_000],
  ['no data', 1_000],
])('an agent resumes eight watches that got %s in one round trip', async (_data, livedMs) => {
  const { clock, servers, stop } = await cluster({ clients: 1, watchesEach: 8, nodes: 1000 });
  await clock.advance(livedMs);
  servers[1].handshakeMs = 100;
  servers[0].isDown = true;
  servers[0].restart();
  await clock.advance(11_000);
  expect(servers[1].watches.size).toBe(8);
  expect(new Set(servers[1].watchStartsMs.map(Math.round)).size).toBe(1);
  await stop();
});

test.each([
  [1000, 10_000],
  [5000, 30_000],
])('with %i nodes, agents spread their failover over %i ms, and send no probes', async (nodes, periodMs) => {
  const { clock, servers, total, stop } = await cluster({ clients: 20, watchesEach: 2, nodes });
  await clock.advance(15_000);
  servers[0].isDown = true;
  servers[0].restart();
  await clock.advance(periodMs / 10);
  expect(servers[1].watches.size).toBe(0);
  await clock.advance(periodMs * 0.4);
  expect(servers[1].watches.size).toBeLessThan(30);
  await clock.advance(periodMs / 2);
  expect(servers[1].watches.size).toBe(40);
  await clock.advance(60_000);
  expect(total(({ requests }) => requests)).toBe(40);
  await stop();
});

test('a failed attempt to resume does not repeat the whole delay', async () => {
  const { clock, servers, stop } = await cluster({ clients: 20, watchesEach: 2, nodes: 5000, known: 1 });
  await clock.advance(15_000);
  servers[0].isDown = true;
  servers[0].restart();
  await clock.advance(28_000);
  servers[0].isDown = false;
  await clock.advance(12_000);
  expect(servers[0].watches.size).toBe(40);
  await stop();
});

test('a client with one server sends no probes while bookmarks arrive', async () => {
  const { clock, servers, stop } = await cluster({ clients: 1, watchesEach: 1, known: 1 });
  await clock.advance(60_000);
  expect(servers[0].requests).toBe(1);
  await stop();
});
