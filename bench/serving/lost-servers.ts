/**
 * Measures the impact on clients when one of three servers is killed, frozen or disconnected for ten seconds,
 * under 50 writes per second and 100 watches spread across the servers. Requires root, to create network
 * namespaces.
 */
import { ConfigMap } from '../../api/kinds/resources.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { Reflector } from '../../client/reflector.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';
import type { Table } from '../kit/table.ts';
import { type Fault, ThreeServers } from '../kit/three-servers.ts';

const writesPerSecond = 50;
const watchCount = 100;
const faultMs = 10_000;
/** How long to wait for a server to recover before the next fault. */
const restMs = 10_000;
const faults: readonly Fault[] = ['killed', 'frozen', 'cut off'];

class Watcher {
  /** By object name: the time from sending the write until this watcher saw it. */
  readonly seen = new Map<string, number>();
  readonly reflector: Reflector<ConfigMap>;

  constructor(client: HttpClient) {
    this.reflector = new Reflector({
      client,
      resource: ConfigMap,
      scope: { namespace: 'default' },
      logger: silentLogger,
      sink: {
        replace: (maps) => {
          for (const map of maps) this.#note(map);
        },
        apply: ({ object }) => this.#note(object),
      },
    });
    this.reflector.start();
  }

  #note({ metadata: { name }, data }: ConfigMap): void {
    if (this.seen.has(name)) return;
    this.seen.set(name, performance.now() - Number(data?.['sentMs']));
  }
}

class Load {
  readonly acknowledged: string[] = [];
  readonly errors = new Map<string, number>();
  sent = 0;
  longestGapMs = 0;
  readonly #clients: readonly HttpClient[];
  #answeredMs = performance.now();

  constructor(clients: readonly HttpClient[]) {
    this.#clients = clients;
  }

  async run(prefix: string, until: Promise<unknown>): Promise<void> {
    let isOver = false;
    void until.then(() => (isOver = true));
    this.#answeredMs = performance.now();
    const startMs = performance.now();
    const writes: Promise<void>[] = [];
    for (let count = 0; !isOver; count++) {
      writes.push(this.#write(`${prefix}-${count}`, this.#clients[count % this.#clients.length]!));
      const dueMs = startMs + ((count + 1) * 1000) / writesPerSecond;
      await sleep(systemClock, Math.max(0, dueMs - performance.now()));
    }
    await Promise.all(writes);
  }

  async #write(name: string, client: HttpClient): Promise<void> {
    this.sent++;
    try {
      const data = { sentMs: String(performance.now()) };
      await client.create(ConfigMap, { metadata: { name, namespace: 'default' }, data });
      this.acknowledged.push(name);
      const nowMs = performance.now();
      this.longestGapMs = Math.max(this.longestGapMs, nowMs - this.#answeredMs);
      this.#answeredMs = nowMs;
    } catch (error) {
      const reason = (error as { reason?: string }).reason ?? String(error);
      this.errors.set(reason, (this.errors.get(reason) ?? 0) + 1);
    }
  }
}

/** Runs the benchmark. `only` selects faults; the default is all. */
export async function run(only: string[]): Promise<Table> {
  const cluster = await ThreeServers.start();
  try {
    const clients = cluster.configs().map((config) => connect(config));
    const watchers = Array.from(
      { length: watchCount },
      (_, at) => new Watcher(clients[at % clients.length]!),
    );
    const rows: Table['rows'] = [];
    for (const fault of faults.filter((each) => only.length === 0 || only.includes(each)))
      for (const server of [0, 1, 2]) rows.push(await measure(cluster, { fault, server, clients, watchers }));
    await Promise.all(watchers.map(({ reflector }) => reflector.stop()));
    return {
      title: `${writesPerSecond} writes per second and ${watchCount} watches while one of three servers is down for ${faultMs / 1000} s`,
      columns: [
        'server',
        'sent',
        'acknowledged',
        'lost',
        'missed by watches',
        'longest gap between responses, s',
        'slowest event, s',
        'errors',
      ],
      rows,
    };
  } finally {
    await cluster.stop();
  }
}

interface Trial {
  fault: Fault;
  server: number;
  clients: readonly HttpClient[];
  watchers: readonly Watcher[];
}

async function measure(cluster: ThreeServers, trial: Trial): Promise<(string | number)[]> {
  const { fault, server, clients, watchers } = trial;
  const load = new Load(clients);
  const faultIsOver = (async () => {
    await sleep(systemClock, 2_000);
    await cluster.break(server, fault);
    await sleep(systemClock, faultMs);
    cluster.mend(server, fault);
    await sleep(systemClock, restMs);
  })();
  await load.run(`${fault.replace(' ', '-')}-${server}`, faultIsOver);
  const { items } = await clients[0]!.list(ConfigMap, { namespace: 'default' });
  const stored = new Set(items.map(({ metadata }) => metadata.name));
  const missing = (there: { has(name: string): boolean }): number =>
    load.acknowledged.filter((name) => !there.has(name)).length;
  // Wait for the last watch events to arrive.
  for (let tries = 0; tries < 50 && watchers.some(({ seen }) => missing(seen) > 0); tries++)
    await sleep(systemClock, 100);
  // Count only acknowledged writes. A write that timed out may be committed after the server recovers, which
  // would inflate the watch latency.
  const tookMs = watchers.flatMap(({ seen }) => load.acknowledged.map((name) => seen.get(name) ?? 0));
  return [
    `${server + 1} ${fault}`,
    load.sent,
    load.acknowledged.length,
    missing(stored),
    watchers.reduce((sum, { seen }) => sum + missing(seen), 0),
    load.longestGapMs / 1000,
    tookMs.reduce((most, one) => Math.max(most, one), 0) / 1000,
    [...load.errors].map(([reason, count]) => `${count} ${reason}`).join(', ') || 'none',
  ];
}
