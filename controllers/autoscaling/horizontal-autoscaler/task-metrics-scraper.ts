/**
 * Scrapes the metrics that a job's tasks expose. Requests go through the API server's proxy, which can reach
 * a task's port on any node. For a counter, the scraper stores the previous values and reports the rate of
 * increase. A metric's value is the sum over all its series. If that sum is negative or not finite, the task
 * counts as having no value.
 */

import type { MetricIdentifier } from '../../../api/kinds/autoscaling/metrics.ts';
import type { JobScale } from '../../../api/kinds/jobs/job-scale.ts';
import { Task } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { readBody } from '../../../api/meta/bounded-body.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { objectPath } from '../../../client/resource-path.ts';
import { messageOf } from '../../../lib/errors.ts';
import { LinkedAbort } from '../../../lib/linked-abort.ts';
import { sum } from '../../../lib/sum.ts';
import { findMetric, parseExposition, type ScrapedMetric } from './exposition.ts';
import type { PodValues } from './metrics.ts';

type Context = Pick<ReconcileContext, 'client' | 'clock' | 'signal' | 'key'>;

type Series = ScrapedMetric['series'];

interface Reading {
  series: Series;
  atMs: number;
  /** The increase per second. Undefined until the counter has been scraped twice. */
  rate?: number;
}

interface Round {
  metrics: JobScale['metrics'];
  tasks: readonly Task[];
}

const timeoutMs = 5_000;
const maxBytes = 4 << 20;
const scrapeConcurrency = 16;
/** The shortest interval over which a rate is computed. Shorter intervals are too noisy. */
const leastPeriodMs = 5_000;

export class TaskMetricsScraper {
  /** The last counter readings, keyed by job and then by task uid and metric name. */
  readonly #counters = new Map<string, Map<string, Reading>>();

  /**
   * Returns a function that reads a metric for all tasks. Each task is scraped only once, when the first
   * metric is read.
   */
  reader(round: Round, context: Context): (metric: MetricIdentifier) => Promise<PodValues> {
    let answers: Promise<ScrapeResults> | undefined;
    return async ({ name }) => {
      answers ??= scrapeAll(round, context);
      return this.#valuesOf(name, { ...(await answers), targets: round.tasks }, context);
    };
  }

  forget(key: string): void {
    this.#counters.delete(key);
  }

  /** Returns a metric's value for each task. Throws ApiError NotFound if no task has a usable value. */
  #valuesOf(
    name: string,
    { scraped, failure, targets }: ScrapeResults & { targets: readonly Task[] },
    { key, clock }: Context,
  ): PodValues {
    const atMs = clock.monotonicMs();
    const before = this.#counters.get(key) ?? new Map<string, Reading>();
    const uids = new Set(targets.map(({ metadata }) => metadata.uid));
    const readings = new Map([...before].filter(([id]) => uids.has(id.split(' ', 1)[0])));
    const values = new Map<string, number>();
    let missing = 'no task exposes this metric';
    for (const [task, metrics] of scraped) {
      const metric = findMetric(metrics, name);
      if (!metric) continue;
      const id = `${task.metadata.uid} ${name}`;
      const reading = metric.isCounter ? nextReading(before.get(id), metric.series, atMs) : undefined;
      if (reading) readings.set(id, reading);
      const value = reading ? reading.rate : sum([...metric.series.values()]);
      if (value === undefined) missing = 'the rate is not available until the counter has been scraped twice';
      else if (value >= 0 && Number.isFinite(value)) values.set(task.metadata.name, value);
      else
        missing = `task ${task.metadata.name} reports the invalid value ${value}; metric ${name} must be finite and not negative`;
    }
    this.#counters.set(key, readings);
    if (values.size > 0) return values;
    throw new ApiError('NotFound', failure ?? missing);
  }
}

/**
 * Computes the rate of a counter. Like Prometheus, it computes the increase of each series separately and
 * then adds them up. A series whose value decreased is treated as having been reset. A series that appeared
 * or disappeared is skipped, because its increase is unknown. If the series were summed first, either case
 * would look like a spike.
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
  return { series, atMs, ...(grown.length === 0 ? {} : { rate: (sum(grown) * 1000) / passedMs }) };
}

interface ScrapeResults {
  scraped: ReadonlyMap<Task, ReadonlyMap<string, ScrapedMetric>>;
  /** The error from one of the tasks that could not be scraped. */
  failure?: string;
}

async function scrapeAll({ metrics, tasks }: Round, context: Context): Promise<ScrapeResults> {
  const scraped = new Map<Task, ReadonlyMap<string, ScrapedMetric>>();
  const left = tasks.filter(
    ({ status, metadata }) => status.phase === 'Running' && !metadata.deletionTimestamp,
  );
  let failure: string | undefined;
  const work = async (): Promise<void> => {
    for (let task = left.pop(); task; task = left.pop()) {
      try {
        scraped.set(task, parseExposition(await scrapeTask(task, metrics, context)));
      } catch (error) {
        context.signal.throwIfAborted();
        failure = `failed to scrape task ${task.metadata.name}: ${firstLine(messageOf(error))}`;
      }
    }
  };
  await Promise.all(Array.from({ length: scrapeConcurrency }, work));
  return { scraped, ...(failure === undefined ? {} : { failure }) };
}

/**
 * Shortens an error to its first line for use in a condition. A task may respond with a whole HTML page
 * instead of metrics.
 */
function firstLine(text: string): string {
  const lines = text.replace(/<[^<>]*>/g, '').split('\n');
  return (lines.find((line) => line.trim() !== '') ?? '').trim().slice(0, 200);
}

async function scrapeTask(
  { metadata: { namespace, name } }: Task,
  { port = '', path = '/metrics' }: NonNullable<JobScale['metrics']> = { path: '/metrics' },
  { client, clock, signal }: Context,
): Promise<string> {
  const life = new LinkedAbort(signal);
  const timer = clock.after(timeoutMs, () =>
    life.abort(new ApiError('Timeout', `no response within ${timeoutMs / 1000}s`)),
  );
  try {
    const at = `${objectPath(Task, { namespace, name: `${name}:${port}` }, 'proxy')}${path}`;
    return (await readBody(client.stream(at, life.signal), maxBytes)).toString();
  } finally {
    timer.cancel();
    life.release();
  }
}
