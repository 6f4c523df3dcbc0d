/** The memory of each component and the size of the store, under a steady churn of short jobs. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Event, Job, type Resource, Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { EventRecorder } from '../../client/event-recorder.ts';
import { createWithRetry } from '../kit/control-plane.ts';
import { type LocalCluster, onLocalCluster, partsOf } from '../kit/local-cluster.ts';
import { paced } from '../kit/pace.ts';
import { residentBytes } from '../kit/process-usage.ts';
import type { Table } from '../kit/table.ts';

const namespace = 'default';
const mebibyte = 1024 ** 2;
const maxRows = 24;
const template = { spec: { containers: [{ name: 'main', command: ['sleep', '1'] }] } };

/** Values by column name. */
type Sample = Record<string, number>;

/** Runs the benchmark. Flags: `--minutes 120`, `--rate 8` in jobs per second, `--store embedded` or `etcd`. */
export function run(args: string[]): Promise<Table> {
  const { values } = parseArgs({
    args,
    options: {
      minutes: { type: 'string', default: '120' },
      rate: { type: 'string', default: '8' },
      store: { type: 'string', default: 'embedded' },
    },
  });
  const [minutes, rate] = [Number(values.minutes), Number(values.rate)];
  if (!(minutes > 0 && rate > 0)) throw new RangeError('--minutes and --rate must be positive numbers');
  if (values.store !== 'embedded' && values.store !== 'etcd')
    throw new RangeError(`--store must be embedded or etcd, not ${values.store}`);
  const flags = ['--nodes', '0', '--sim', '10', ...(values.store === 'etcd' ? ['--etcd'] : [])];
  return onLocalCluster(async (cluster) => {
    const done = new AbortController();
    const [samples] = await Promise.all([
      churn(cluster, minutes, rate).finally(() => done.abort()),
      recordStarts(cluster.client, done.signal),
    ]);
    const restarts = Object.values(partsOf(cluster.home).parts).reduce((sum, part) => sum + part.restarts, 0);
    return {
      title: `${rate} short jobs per second on 10 simulated nodes, with the ${values.store} store`,
      ...summarize(samples),
      notes: [
        'Components show their resident memory, and the store the size of its files, in MiB.',
        `Restarts of components: ${restarts}.`,
      ],
    };
  }, flags);
}

async function churn(cluster: LocalCluster, minutes: number, perSecond: number): Promise<Sample[]> {
  const count = Math.max(10, Math.round(minutes));
  const startMs = performance.now();
  const samples: Sample[] = [];
  let created = 0;
  while (samples.length < count) {
    await paced({ perSecond, seconds: (minutes * 60) / count, inFlight: 32 }, () =>
      createWithRetry(cluster.client, Job, {
        metadata: { namespace, name: `short-${created++}` },
        spec: { type: 'Batch', ttlSecondsAfterFinished: 0, template },
      }),
    );
    const sample = { minute: (performance.now() - startMs) / 60_000, created, ...(await measure(cluster)) };
    console.error(
      Object.entries(sample)
        .map(([name, value]) => `${name} ${Number(value.toFixed(1))}`)
        .join(', '),
    );
    samples.push(sample);
  }
  return samples;
}

/** Records the Event with which a real agent reports the start of a container. Simulated nodes record none. */
async function recordStarts(client: Client, signal: AbortSignal): Promise<void> {
  const events = new EventRecorder({ client, component: 'soak' }).start();
  const parameters = { namespace, fieldSelector: 'status.phase=Running', resourceVersion: '0', signal };
  while (!signal.aborted) {
    try {
      for await (const event of client.watch(Task, parameters))
        if (event.type === 'ADDED')
          events.record(event.object, {
            type: 'Normal',
            reason: 'Started',
            message: 'started container main',
          });
    } catch (error) {
      if (!signal.aborted && !hasReason(error, 'Expired', 'Timeout', 'ServiceUnavailable')) throw error;
    }
  }
  await events.stop();
}

async function measure({ client, home }: LocalCluster): Promise<Sample> {
  const sample: Sample = { jobs: await countOf(client, Job), events: await countOf(client, Event) };
  const { parts } = partsOf(home);
  for (const [name, { pid }] of Object.entries(parts)) sample[name] = residentBytes(pid) / mebibyte;
  const directory = home.path('etcd-0' in parts ? 'etcd-0' : 'store');
  const sizes = readdirSync(directory, { recursive: true, encoding: 'utf8' }).map(
    (name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0,
  );
  return { ...sample, store: sumOf(sizes) / mebibyte };
}

async function countOf<T extends KubeObject>(client: Client, resource: Resource<T>): Promise<number> {
  const { items, metadata } = await client.list(resource, { namespace, limit: 1 });
  return items.length + (metadata.remainingItemCount ?? 0);
}

function summarize(samples: readonly Sample[]): Pick<Table, 'columns' | 'rows'> {
  const columns = Object.keys(samples[0]!);
  const step = Math.ceil(samples.length / maxRows);
  const shown = samples.filter((_, at) => (samples.length - 1 - at) % step === 0);
  const lastHalf = samples.slice(Math.floor(samples.length / 2));
  const measures = columns.slice(1);
  return {
    columns,
    rows: [
      ...shown.map((sample) => columns.map((name) => sample[name]!)),
      ['maximum', ...measures.map((name) => Math.max(...samples.map((sample) => sample[name]!)))],
      ['slope of the last half, per hour', ...measures.map((name) => slopePerMinute(lastHalf, name) * 60)],
    ],
  };
}

/** Fits a line by least squares. */
function slopePerMinute(samples: readonly Sample[], name: string): number {
  const mean = sumOf(samples.map(({ minute }) => minute!)) / samples.length;
  const offsets = samples.map(({ minute }) => minute! - mean);
  return (
    sumOf(offsets.map((offset, at) => offset * samples[at]![name]!)) /
    sumOf(offsets.map((offset) => offset ** 2))
  );
}

function sumOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0);
}
