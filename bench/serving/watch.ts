/**
 * Measures watch fan-out: event throughput and latency with many watchers, the API server's CPU cost, and the
 * effect of one stalled watcher on the others.
 */
import { ConfigMap } from '../../api/kinds/resources.ts';
import { HttpsTransport } from '../../client/transport/https-transport.ts';
import { BenchCluster, type StoreName } from '../kit/control-plane.ts';
import { paced } from '../kit/pace.ts';
import { percentile, type Table } from '../kit/table.ts';
import { Watchers } from '../kit/watchers.ts';

const watcherCount = 1000;
const objectCount = 100;
const seconds = 5;
const inFlight = 64;
const fullRate = 1000;
const rates = [10, 100, fullRate];

type Figures = Map<string, number>;

export async function run(): Promise<Table> {
  const embedded = await measure('embedded');
  const etcd = await measure('etcd');
  return {
    title: `Watch fan-out: ${watcherCount} watchers over TLS, ${objectCount} objects`,
    columns: ['target rate', 'embedded', 'etcd'],
    rows: [...embedded].map(([what, figure]) => [what, figure, etcd.get(what) ?? '']),
    notes: [
      'A change is a PATCH of a ConfigMap by one client. Latency is the time from sending the PATCH until a watcher receives the event.',
      'Each watcher has its own TLS connection. The watcher process, the writer, the API server and the store share the cores.',
    ],
  };
}

async function measure(store: StoreName): Promise<Figures> {
  const cell = await BenchCluster.start(store);
  const watched = (index: number) => ({ namespace: 'default', name: `watched-${index % objectCount}` });
  try {
    for (let index = 0; index < objectCount; index++)
      await cell.client.create(ConfigMap, { metadata: watched(index) });
    const watchers = await Watchers.open(cell.kubeconfigFile, watcherCount);
    const change = (index: number): Promise<unknown> => {
      const body = { data: { index: `${index}`, sentMs: `${performance.timeOrigin + performance.now()}` } };
      return cell.client.patch(ConfigMap, watched(index), { type: 'merge', body });
    };
    const figures: Figures = new Map();
    const atRate = (perSecond: number, suffix: string): Promise<void> =>
      measureRate({ cell, watchers, figures, change }, perSecond, `${perSecond} changes/s${suffix}`);
    // Warm up, which also opens the writer's connections.
    const warmUp = await paced({ perSecond: fullRate, seconds: 1, inFlight }, change);
    await watchers.caughtUp(warmUp);
    for (const rate of rates) await atRate(rate, '');
    const slow = await openOneThatDoesNotRead(cell);
    await atRate(fullRate, ', one stalled watcher');
    slow.close();
    figures.set('API server resident memory, MiB', cell.apiServerBytes() / 2 ** 20);
    watchers.close();
    return figures;
  } finally {
    await cell.stop();
  }
}

async function measureRate(
  {
    cell,
    watchers,
    figures,
    change,
  }: {
    cell: BenchCluster;
    watchers: Watchers;
    figures: Figures;
    change: (index: number) => Promise<unknown>;
  },
  perSecond: number,
  title: string,
): Promise<void> {
  const before = { delivered: watchers.delivered, fewest: watchers.fewest };
  const cpu = { server: cell.apiServerCpuSeconds(), watchers: watchers.cpuSeconds };
  watchers.lateMs = [];
  const startMs = performance.now();
  const changes = await paced({ perSecond, seconds, inFlight }, change);
  const madeIn = (performance.now() - startMs) / 1000;
  await watchers.caughtUp(before.fewest + changes);
  const heardIn = (performance.now() - startMs) / 1000;
  const delivered = watchers.delivered - before.delivered;
  const set = (what: string, figure: number): unknown => figures.set(`${title}: ${what}`, figure);
  set('made/s', changes / madeIn);
  set('delivered/s', delivered / heardIn);
  set('latency, p50 ms', percentile(watchers.lateMs, 0.5));
  set('latency, p99 ms', percentile(watchers.lateMs, 0.99));
  set('missed', changes * watcherCount - delivered);
  set('API server CPU s per million events', (cell.apiServerCpuSeconds() - cpu.server) / (delivered / 1e6));
  set('watcher CPU s per million events', (watchers.cpuSeconds - cpu.watchers) / (delivered / 1e6));
}

/** Opens a watch and then stops reading from its connection. */
async function openOneThatDoesNotRead(cell: BenchCluster): Promise<{ close(): void }> {
  const transport = new HttpsTransport({ config: await cell.clusterConfig() });
  const path = '/api/v1/namespaces/default/configmaps?watch=true';
  const { chunks } = await transport.stream({ method: 'GET', path, headers: {} });
  await chunks[Symbol.asyncIterator]().next();
  return transport;
}
