/**
 * Many clients against API servers that are slow but alive, on a virtual clock. The clients are real down to the transport. A
 * simulated server accepts connections one after another from a bounded queue, and an abandoned connection costs it as much as any.
 */
import { expect, test } from 'vitest';
import { ConfigMap } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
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
  /** Attempts to connect. */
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

  /** A pool of connections, as HttpsTransport has it: one that answered a request is kept for the next. */
  open(): Transport {
    let idle = 0;
    const acquire = async ({ signal }: TransportRequest): Promise<void> => {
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
        return { ...head, body: emptyList };
      },
      stream: async (request) => {
        await acquire(request);
        return { ...head, chunks: this.#watch(request) };
      },
      close: () => {},
    };
  }

  /** A request on an open connection costs little, but waits for the handshakes ahead of it. */
  get #queueMs(): number {
    return Math.max(0, this.#busyUntilMs - this.#clock.monotonicMs());
  }

  /** How long the handshake takes, with the wait in the queue. */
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
        await sleep(this.#clock, 15_000, watch.signal);
        if (watch.signal.aborted) throw unavailable();
        if (!this.isFrozen) yield bookmark;
      }
    } finally {
      this.watches.delete(watch);
    }
  }
}

/** Three servers; all clients begin with the first. */
async function cluster({ clients, watchesEach }: { clients: number; watchesEach: number }) {
  const clock = new VirtualClock();
  const random = seededRandom(1);
  const urls = ['https://a.test', 'https://b.test', 'https://c.test'];
  const servers = urls.map(() => new SimulatedServer(clock)) as [
    SimulatedServer,
    SimulatedServer,
    SimulatedServer,
  ];
  const sink = { replace: () => {}, apply: () => {} };
  const reflectors = Array.from({ length: clients }).flatMap(() => {
    const transport = new FailoverTransport({
      clock,
      random,
      config: { server: 'https://a.test', servers: urls, namespace: 'default' },
      openTransport: ({ server = '' }) => servers[urls.indexOf(server)]!.open(),
    });
    const client = new HttpClient({ transport });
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

test('servers that stay slow get all watches back after one of them restarts, and the clients come to rest', async () => {
  const { clock, servers, total, stop } = await cluster({ clients: 6, watchesEach: 15 });
  for (const server of servers) server.handshakeMs = 300;
  servers[0].restart();
  await clock.advance(150_000);
  expect(total(({ watches }) => watches.size)).toBe(90);
  const connections = total((server) => server.connections);
  await clock.advance(30_000);
  expect(total((server) => server.connections)).toBe(connections);

  // Once the servers respond promptly again, a frozen one is left as fast as ever.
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
