/**
 * Metrics that the tasks of a job tell themselves, asked for through the API server, which leads to the port of a task on
 * whichever node it is. Of counters the last value is remembered, and their rate is what counts.
 */
import type { JobScale } from '../../api/kinds/jobs/job-scale.ts';
import type { MetricIdentifier } from '../../api/kinds/limits/metrics.ts';
import { Task } from '../../api/kinds/resources.ts';
import { ApiError, messageOf } from '../../api/meta/api-error.ts';
import type { ReconcileContext } from '../../client/controller.ts';
import { LinkedAbort } from '../../client/linked-abort.ts';
import { objectPath } from '../../client/resource-path.ts';
import { readBody } from '../../client/transport/bounded-body.ts';
import { findMetric, parseExposition, type ToldMetric } from './exposition.ts';
import type { PodValues } from './metrics.ts';

type Context = Pick<ReconcileContext, 'client' | 'clock' | 'signal' | 'key'>;

interface Reading {
  value: number;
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
    let found = false;
    for (const [task, metrics] of told) {
      const metric = findMetric(metrics, name);
      if (!metric) continue;
      found = true;
      const id = `${task.metadata.uid} ${name}`;
      const reading = metric.isCounter ? nextReading(before.get(id), metric.value, atMs) : undefined;
      if (reading) readings.set(id, reading);
      const value = reading ? reading.rate : metric.value;
      if (value !== undefined) values.set(task.metadata.name, Math.max(0, value));
    }
    this.#counters.set(key, readings);
    if (values.size > 0) return values;
    const missing = found ? 'its rate is known when it has been read twice' : 'no task tells it';
    throw new ApiError('NotFound', failure ?? missing);
  }
}

/** A counter that fell began anew. */
function nextReading(before: Reading | undefined, value: number, atMs: number): Reading {
  if (!before) return { value, atMs };
  const passedMs = atMs - before.atMs;
  if (passedMs < leastPeriodMs) return before;
  const grown = value < before.value ? value : value - before.value;
  return { value, atMs, rate: (grown * 1000) / passedMs };
}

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
