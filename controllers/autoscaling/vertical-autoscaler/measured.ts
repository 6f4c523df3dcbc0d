/**
 * Turns the usage reports in each task's status into input for the vertical autoscaler. A node agent's report
 * gives a task's median, 95th percentile and maximum usage over a recent measurement window. Usage is assumed
 * to stay at those levels until the next report.
 *
 * For each container of a job, there are two results:
 * - Samples for the usage history, covering the time since the previous reconcile. An example is "200m of CPU
 *   for 30 seconds". Memory samples use only the maximum from each report.
 * - One number for the container's recent usage across all tasks. For memory, it is the largest of the
 *   reported maximums. For CPU, it is the 95th percentile of the reported medians.
 */
import type { Task } from '../../../api/kinds/resources.ts';
import type { Container } from '../../../api/kinds/tasks/task-container.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { type ResourceAmounts, resourceAmounts } from '../../../api/meta/quantity.ts';
import { getOrCreate } from '../../../lib/maps.ts';
import { type OomKill, oomKillsOf } from './oom-kills.ts';

export interface Use {
  amount: number;
  seconds: number;
}

export interface Measured {
  times: Use[];
  /**
   * The usage figure that represents the whole job right now. For memory, it is the highest peak of any task.
   * For CPU, it is the 95th percentile of the tasks' median usage.
   */
  peak: number;
}

export interface MeasuredContainer {
  cpu: Measured;
  memory: Measured;
}

export interface Span {
  fromMs: number;
  toMs: number;
}

interface ReportedUsage {
  p50: ResourceAmounts;
  p95: ResourceAmounts;
  peak: ResourceAmounts;
}

type Usage = NonNullable<Task['status']['usage']>;
type Quantiles = Pick<Usage, 'p50' | 'p95' | 'peak'>;

/**
 * A container that uses at least this fraction of its CPU limit is assumed to be throttled, so its real
 * demand is higher by an unknown amount.
 */
const throttledShare = 0.95;
const throttledGrowth = 1.5;
/**
 * A job's current CPU usage is this percentile of the usage of its tasks. A percentile is used so that a few
 * unusually busy tasks do not determine the requests of all tasks.
 */
const usualShare = 0.95;

/**
 * Caches parsed usage reports, because every reconcile reads the same report until the agent sends a new one.
 */
const parsed = new WeakMap<Quantiles, ReportedUsage>();

export interface MeasuredTasks {
  containers: ReadonlyMap<string, MeasuredContainer>;
  /** The number of tasks that succeeded during the measured period. */
  runs: number;
}

interface Gathered {
  cpu: Use[];
  /** The estimated current CPU demand of each task. */
  now: number[];
  memory: Use[];
}

/**
 * Returns the usage of each container during the period `span`. Containers without measurements are omitted.
 * An OOM kill is included only if `isNewKill` returns true, meaning that the kill has not been counted
 * before.
 */
export function measuredUse(
  tasks: readonly Task[],
  span: Span,
  isNewKill: (kill: OomKill) => boolean,
): MeasuredTasks {
  const all = new Map<string, Gathered>();
  let runs = 0;
  const of = (name: string): Gathered => getOrCreate(all, name, () => ({ cpu: [], now: [], memory: [] }));
  for (const task of tasks) {
    for (const kill of oomKillsOf(task).filter(isNewKill))
      of(kill.container).memory.push({ amount: kill.bytes, seconds: 1 });
    const seconds = countedSeconds(task, span);
    if (seconds <= 0) continue;
    if (task.status.phase === 'Succeeded') runs += 1;
    for (const container of longRunningContainers(task.spec)) {
      const reported = reportedUsageOf(task, container.name);
      if (reported) gather(of(container.name), { reported, container, seconds });
    }
  }
  return { containers: new Map([...all].map(([name, gathered]) => [name, summedUp(gathered)])), runs };
}

function gather(
  { cpu, now, memory }: Gathered,
  { reported, container, seconds }: { reported: ReportedUsage; container: Container; seconds: number },
): void {
  const { p50, p95, peak } = reported;
  cpu.push({ amount: p50['cpu'] ?? 0, seconds: seconds * 0.5 });
  cpu.push({ amount: p95['cpu'] ?? 0, seconds: seconds * 0.45 });
  cpu.push({ amount: peak['cpu'] ?? 0, seconds: seconds * 0.05 });
  now.push(wantedNow(p50['cpu'] ?? 0, resourceAmounts(container.resources.limits)['cpu']));
  memory.push({ amount: peak['memory'] ?? 0, seconds });
}

function summedUp({ cpu, now, memory }: Gathered): MeasuredContainer {
  const highest = memory.reduce((most, { amount }) => Math.max(most, amount), 0);
  return { cpu: { times: cpu, peak: usual(now) }, memory: { times: memory, peak: highest } };
}

/** Returns the reported usage of one of a task's containers, or undefined if none has been reported. */
export function reportedUsageOf({ spec, status: { usage } }: Task, name: string): ReportedUsage | undefined {
  if (!usage) return undefined;
  const own = usage.containers?.find((container) => container.name === name);
  if (own) return amountsOf(own);
  const isAlone = spec.containers.length + (spec.initContainers ?? []).length === 1;
  return isAlone && spec.containers[0]?.name === name ? amountsOf(usage) : undefined;
}

/** Returns the long-running containers: regular containers and sidecars, but not other init containers. */
export function longRunningContainers({
  containers,
  initContainers = [],
}: Task['spec']): readonly Container[] {
  const sidecars = initContainers.filter(({ restartPolicy }) => restartPolicy === 'Always');
  return sidecars.length === 0 ? containers : [...containers, ...sidecars];
}

/**
 * Returns the weight, in seconds, that a task's usage report gets in the job's usage history. The time span
 * passed in is the interval since the previous reconcile.
 * - A running task counts for the whole interval.
 * - A task that terminated during the interval counts for the time that its last report covers, up to the
 *   whole interval.
 * - Any other task, such as an unreachable one, counts for 0 seconds.
 */
function countedSeconds({ status }: Task, { fromMs, toMs }: Span): number {
  const passed = (toMs - fromMs) / 1000;
  if (status.phase === 'Running') return passed;
  const { finishTime } = status;
  if (!isTerminal(status.phase) || finishTime === undefined || Date.parse(finishTime) < fromMs) return 0;
  return Math.min(passed, status.usage?.windowSeconds ?? 0);
}

function amountsOf(quantiles: Quantiles): ReportedUsage {
  return getOrCreate(parsed, quantiles, () => {
    const { p50, p95, peak } = quantiles;
    return { p50: resourceAmounts(p50), p95: resourceAmounts(p95), peak: resourceAmounts(peak) };
  });
}

function wantedNow(used: number, limit: number | undefined): number {
  return limit !== undefined && used >= limit * throttledShare ? used * throttledGrowth : used;
}

function usual(amounts: number[]): number {
  amounts.sort((left, right) => left - right);
  return amounts[Math.max(0, Math.ceil(amounts.length * usualShare) - 1)] ?? 0;
}
