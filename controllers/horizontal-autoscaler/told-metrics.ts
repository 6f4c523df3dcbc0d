/**
 * Metrics that the tasks of a job tell themselves, asked for through the API server, which leads to the port of a task on
 * whichever node it is. Of counters the last values are remembered, and their rate is what counts. A metric is the sum over
 * its labels; a task whose sum is below 0, or no number, has told nothing.
 */

import type { MetricIdentifier } from '../../api/kinds/autoscaling/metrics.ts';
import type { JobScale } from '../../api/kinds/jobs/job-scale.ts';
import { Task } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { ReconcileContext } from '../../client/controller.ts';
import { objectPath } from '../../client/resource-path.ts';
import { readBody } from '../../client/transport/bounded-body.ts';
import { messageOf } from '../../lib/errors.ts';
import { LinkedAbort } from '../../lib/linked-abort.ts';
import { findMetric, parseExposition, type ToldMetric } from './exposition.ts';
import type { PodValues } from './metrics.ts';

type Context = Pick<ReconcileContext, 'client' | 'clock' | 'signal' | 'key'>;

type Series = ToldMetric['series'];

interface Reading {
  series: Series;
  atMs: number;
  /** In a second; undefined until it was read twice. */
  rate?: number;
}

interface Round {
  metrics: JobScale['metrics'];
  tasks: readonly Task[];
}

const timeoutMs = 5_000;
const maxBytes = 4 << 20;
const askedAtOnce = 16;
/** Over less than this a rate says little. */
const leastPeriodMs = 5_000;

export class ToldMetrics {
  /** By job, then by task and metric. */
  readonly #counters = new Map<string, Map<string, Reading>>();

  /** Asks each task once, when the first metric is read. */
  reader(round: Round, context: Context): (metric: MetricIdentifier) => Promise<PodValues> {
    let answers: Promise<Answers> | undefined;
    return async ({ name }) => {
      answers ??= askAll(round, context);
      return this.#valuesOf(name, { ...(await answers), asked: round.tasks }, context);
    };
  }

  forget(key: string): void {
    this.#counters.delete(key);
  }

  /** Throws ApiError NotFound when no task tells it. */
  #valuesOf(
    name: string,
    { told, failure, asked }: Answers & { asked: readonly Task[] },
    { key, clock }: Context,
  ): PodValues {
    const atMs = clock.monotonicMs();
    const before = this.#counters.get(key) ?? new Map<string, Reading>();
    const uids = new Set(asked.map(({ metadata }) => metadata.uid));
    const readings = new Map([...before].filter(([id]) => uids.has(id.split(' ', 1)[0])));
    const values = new Map<string, number>();
    let missing = 'no task tells it';
    for (const [task, metrics] of told) {
      const metric = findMetric(metrics, name);
      if (!metric) continue;
      const id = `${task.metadata.uid} ${name}`;
      const reading = metric.isCounter ? nextReading(before.get(id), metric.series, atMs) : undefined;
      if (reading) readings.set(id, reading);
      const value = reading ? reading.rate : sumOf([...metric.series.values()]);
      if (value === undefined) missing = 'its rate is known when it has been read twice';
      else if (value >= 0 && Number.isFinite(value)) values.set(task.metadata.name, value);
      else missing = `${task.metadata.name} says that it is ${value}`;
    }
    this.#counters.set(key, readings);
    if (values.size > 0) return values;
    throw new ApiError('NotFound', failure ?? missing);
  }
}

/**
 * Each series counts by itself, as in Prometheus: one that fell began anew, and of one that comes or goes nobody knows how
 * much it grew. In their sum either would look like a burst of all that was ever counted.
 */
function nextReading(before: Reading | undefined, series: Series, atMs: number): Reading {
  if (!before) return { series, atMs };
  const passedMs = atMs - before.atMs;
  if (passedMs < leastPeriodMs) return before;
  const grown = [...series].flatMap(([labels, value]) => {
    const last = before.series.get(labels);
    if (last === undefined) return [];
    return [value < last ? value : value - last];
  });
  return { series, atMs, ...(grown.length === 0 ? {} : { rate: (sumOf(grown) * 1000) / passedMs }) };
}

const sumOf = (numbers: readonly number[]): number => numbers.reduce((sum, each) => sum + each, 0);

interface Answers {
  told: ReadonlyMap<Task, ReadonlyMap<string, ToldMetric>>;
  /** Why one of the tasks said nothing. */
  failure?: string;
}

async function askAll({ metrics, tasks }: Round, context: Context): Promise<Answers> {
  const told = new Map<Task, ReadonlyMap<string, ToldMetric>>();
  const left = tasks.filter(
    ({ status, metadata }) => status.phase === 'Running' && !metadata.deletionTimestamp,
  );
  let failure: string | undefined;
  const work = async (): Promise<void> => {
    for (let task = left.pop(); task; task = left.pop()) {
      try {
        told.set(task, parseExposition(await ask(task, metrics, context)));
      } catch (error) {
        context.signal.throwIfAborted();
        failure = `${task.metadata.name} does not answer: ${firstWords(messageOf(error))}`;
      }
    }
  };
  await Promise.all(Array.from({ length: askedAtOnce }, work));
  return { told, ...(failure === undefined ? {} : { failure }) };
}

/** What a task answers in place of metrics may be a whole page of HTML, and this goes into a condition. */
function firstWords(text: string): string {
  const lines = text.replace(/<[^>]*>/g, '').split('\n');
  return (lines.find((line) => line.trim() !== '') ?? '').trim().slice(0, 200);
}

async function ask(
  { metadata: { namespace, name } }: Task,
  { port = '', path = '/metrics' }: NonNullable<JobScale['metrics']> = { path: '/metrics' },
  { client, clock, signal }: Context,
): Promise<string> {
  const life = new LinkedAbort(signal);
  const timer = clock.after(timeoutMs, () =>
    life.abort(new ApiError('Timeout', `no answer in ${timeoutMs / 1000}s`)),
  );
  try {
    const at = `${objectPath(Task, { namespace, name: `${name}:${port}` }, 'proxy')}${path}`;
    return (await readBody(client.stream(at, life.signal), maxBytes)).toString();
  } finally {
    timer.cancel();
    life.release();
  }
}
