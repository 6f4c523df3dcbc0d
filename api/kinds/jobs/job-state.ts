/** Plain facts of a job, for clients that do not load its schema. */

import { resolveCount } from '../../../lib/percent.ts';
import { type Condition, isConditionTrue } from '../../meta/conditions.ts';

interface WantedCounts {
  type: 'Service' | 'PerNode' | 'Batch';
  replicas?: number;
  scale?: { min: number; max: number };
  completions?: number;
  parallelism?: number;
  completionMode?: 'Indexed' | 'NonIndexed';
}

interface BudgetSpec extends WantedCounts {
  suspend?: boolean;
  queue?: string;
  disruption?: { maxUnavailable: number | string };
}

/** Of the job: whether its size follows what its tasks use, and what keeps it from doing so. */
export const scalingConditions = ['ScalingActive', 'ScalingLimited'];

interface ScalingMetrics {
  max: number;
  cpu?: string;
  memory?: string;
  perReplica?: object;
}

/** Where a job names no metric. */
const usualCpu = '80%';

/** The shares of their requests that tasks are to use, by resource. A job of one task at most needs none. */
export function scaledShares({ cpu, memory, perReplica = {}, max }: ScalingMetrics): Record<string, string> {
  const named = { ...(cpu === undefined ? {} : { cpu }), ...(memory === undefined ? {} : { memory }) };
  const isSilent = Object.keys({ ...named, ...perReplica }).length === 0;
  return isSilent && max > 1 ? { cpu: usualCpu } : named;
}

interface DecidedCounts {
  nodes?: number;
  scale?: { replicas: number };
}

/** How many tasks the job wants to exist when all goes well. */
export function wantedTasks({ spec, status }: { spec: WantedCounts; status?: DecidedCounts }): number {
  if (spec.type === 'PerNode') return status?.nodes ?? 0;
  if (spec.type === 'Service') {
    const { replicas = 1, scale } = spec;
    // Its limits hold from the moment they are written.
    return scale ? Math.min(scale.max, Math.max(scale.min, status?.scale?.replicas ?? replicas)) : replicas;
  }
  return spec.completions ?? (isWorkQueue(spec) ? spec.parallelism : undefined) ?? 1;
}

/** Whether the tasks of a batch share their work: the first that succeeds says that there is none left. */
export function isWorkQueue({
  completionMode,
  completions,
}: Pick<WantedCounts, 'completionMode' | 'completions'>): boolean {
  return completionMode === 'NonIndexed' && completions === undefined;
}

/** Failed attempts a batch may have where it does not say. */
export function usualBackoffLimit({ backoffLimitPerIndex }: { backoffLimitPerIndex?: number }): number {
  return backoffLimitPerIndex === undefined ? 6 : 2 ** 31 - 1;
}

/** Its indexes are this one and the next, as many as it wants tasks. */
export function firstIndex({ spec }: { spec: { identity?: { firstIndex: number } } }): number {
  return spec.identity?.firstIndex ?? 0;
}

/** `2/3`: ready tasks of a service, or succeeded indexes of a batch, out of all. */
export function readiness(job: {
  spec: WantedCounts;
  status: DecidedCounts & { readyReplicas?: number; succeeded?: number };
}): string {
  const { readyReplicas = 0, succeeded = 0 } = job.status;
  return `${job.spec.type === 'Batch' ? succeeded : readyReplicas}/${wantedTasks(job)}`;
}

/** Complete or Failed: nothing of it will run again. */
export function isFinished({ status }: { status: { conditions?: Condition[] } }): boolean {
  return isConditionTrue(status.conditions, 'Complete') || isConditionTrue(status.conditions, 'Failed');
}

/** When what still runs of the job is ended, in milliseconds since the epoch; undefined: never, or it has not started. */
export function deadlineOf({
  spec: { activeDeadlineSeconds },
  status: { startTime },
}: {
  spec: { activeDeadlineSeconds?: number };
  status: { startTime?: string };
}): number | undefined {
  if (activeDeadlineSeconds === undefined || startTime === undefined) return undefined;
  return Date.parse(startTime) + activeDeadlineSeconds * 1000;
}

const defaultProgressSeconds = 600;

/** How long a step of an update may take. A new task that is ready makes no further step before it has been so for long enough. */
export function progressSeconds({
  spec: {
    update: { minReadySeconds, progressDeadlineSeconds = defaultProgressSeconds },
  },
}: {
  spec: { update: { minReadySeconds: number; progressDeadlineSeconds?: number } };
}): number {
  return minReadySeconds + progressDeadlineSeconds;
}

interface WithProgress {
  spec: BudgetSpec;
  status: DecidedCounts & { succeeded?: number; admission?: { tasks: number } };
}

/** How many tasks its queue lets it have at once. Without a queue: any number. */
export function admittedTasks({ spec, status }: WithProgress): number {
  return spec.queue === undefined ? Number.POSITIVE_INFINITY : (status.admission?.tasks ?? 0);
}

/** How many of its tasks should run at the same time, now. */
export function wantedAtOnce(job: WithProgress): number {
  return Math.min(neededAtOnce(job), admittedTasks(job));
}

/** The same, if it was not for its queue. */
export function neededAtOnce(job: WithProgress): number {
  const { parallelism, suspend, type } = job.spec;
  if (suspend) return 0;
  const left = wantedTasks(job) - (type === 'Batch' ? (job.status.succeeded ?? 0) : 0);
  return Math.min(left, parallelism ?? left);
}

/** How many of its tasks may be taken away by choice, and how many it wants at once; undefined: it sets no limit. */
export function disruptionBudget(job: WithProgress): { wanted: number; maxUnavailable: number } | undefined {
  const { disruption, suspend } = job.spec;
  if (!disruption || suspend) return undefined;
  const wanted = wantedAtOnce(job);
  return { wanted, maxUnavailable: resolveCount(disruption.maxUnavailable, wanted, 'down') };
}
