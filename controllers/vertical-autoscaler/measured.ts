/**
 * What the tasks of a job used since the controller last looked, by container: from the usage that agents tell in the
 * tasks' status, which holds until they tell another. Pure.
 *
 *   cpu     how long which rate was used; now counts what 19 of 20 tasks exceed for less than half of the time
 *   memory  the peaks; now counts the highest
 */
import type { Task } from '../../api/kinds/resources.ts';
import type { Container } from '../../api/kinds/tasks/task-container.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { type ResourceAmounts, resourceAmounts } from '../../api/meta/quantity.ts';
import { type Kill, killsOf } from './kills.ts';

export interface Use {
  amount: number;
  seconds: number;
}

export interface Measured {
  times: Use[];
  /** What counts as used now. */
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

interface Told {
  p50: ResourceAmounts;
  p95: ResourceAmounts;
  peak: ResourceAmounts;
}

type Usage = NonNullable<Task['status']['usage']>;
type Quantiles = Pick<Usage, 'p50' | 'p95' | 'peak'>;

/** More than this part of its limit means that it wants more: how much more, nobody knows. */
const throttledShare = 0.95;
const throttledGrowth = 1.5;
/** Of tasks, by what they use now: a few of many that work more than the rest are no measure for all. */
const usualShare = 0.95;

/** The same usage is read at every look until the task tells another. */
const parsed = new WeakMap<Quantiles, Told>();

export interface MeasuredTasks {
  containers: ReadonlyMap<string, MeasuredContainer>;
  /** Tasks that succeeded meanwhile. */
  runs: number;
}

interface Gathered {
  cpu: Use[];
  /** The cpu that each task wants now. */
  now: number[];
  memory: Use[];
}

/** Containers that were not measured are left out. `isNews`: whether a kill was not counted before. */
export function measuredUse(
  tasks: readonly Task[],
  span: Span,
  isNews: (kill: Kill) => boolean,
): MeasuredTasks {
  const all = new Map<string, Gathered>();
  let runs = 0;
  const of = (name: string): Gathered => {
    const gathered = all.get(name) ?? { cpu: [], now: [], memory: [] };
    all.set(name, gathered);
    return gathered;
  };
  for (const task of tasks) {
    for (const kill of killsOf(task).filter(isNews))
      of(kill.container).memory.push({ amount: kill.bytes, seconds: 1 });
    const seconds = countedSeconds(task, span);
    if (seconds <= 0) continue;
    if (task.status.phase === 'Succeeded') runs += 1;
    for (const container of lastingContainers(task.spec)) {
      const told = toldOf(task, container.name);
      if (told) gather(of(container.name), { told, container, seconds });
    }
  }
  return { containers: new Map([...all].map(([name, gathered]) => [name, summedUp(gathered)])), runs };
}

function gather(
  { cpu, now, memory }: Gathered,
  { told, container, seconds }: { told: Told; container: Container; seconds: number },
): void {
  const { p50, p95, peak } = told;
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

/** What one container of a task uses; undefined while that is not known. */
export function toldOf({ spec, status: { usage } }: Task, name: string): Told | undefined {
  if (!usage) return undefined;
  const own = usage.containers?.find((container) => container.name === name);
  if (own) return amountsOf(own);
  const isAlone = spec.containers.length + (spec.initContainers ?? []).length === 1;
  return isAlone && spec.containers[0]?.name === name ? amountsOf(usage) : undefined;
}

/** All but the init containers that end before the others start. */
export function lastingContainers({ containers, initContainers = [] }: Task['spec']): readonly Container[] {
  const sidecars = initContainers.filter(({ restartPolicy }) => restartPolicy === 'Always');
  return sidecars.length === 0 ? containers : [...containers, ...sidecars];
}

/** A task that cannot be heard tells nothing; one that has ended since the last look tells its last words once. */
function countedSeconds({ status }: Task, { fromMs, toMs }: Span): number {
  const passed = (toMs - fromMs) / 1000;
  if (status.phase === 'Running') return passed;
  const { finishTime } = status;
  if (!isTerminal(status.phase) || finishTime === undefined || Date.parse(finishTime) < fromMs) return 0;
  return Math.min(passed, status.usage?.windowSeconds ?? 0);
}

function amountsOf(quantiles: Quantiles): Told {
  const known = parsed.get(quantiles);
  if (known) return known;
  const { p50, p95, peak } = quantiles;
  const told = { p50: resourceAmounts(p50), p95: resourceAmounts(p95), peak: resourceAmounts(peak) };
  parsed.set(quantiles, told);
  return told;
}

function wantedNow(used: number, limit: number | undefined): number {
  return limit !== undefined && used >= limit * throttledShare ? used * throttledGrowth : used;
}

function usual(amounts: number[]): number {
  amounts.sort((left, right) => left - right);
  return amounts[Math.max(0, Math.ceil(amounts.length * usualShare) - 1)] ?? 0;
}
