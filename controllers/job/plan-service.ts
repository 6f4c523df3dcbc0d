/**
 * Plans a service job. Each task index from 0 to replicas-1 has one live task. An index has a second live
 * task only during a surge update, or while its task moves off a node. Each call decides which tasks to
 * delete and create, and advances a rolling update by one step.
 *
 * Invariants:
 * - An update makes an index unavailable only if at least `replicas - maxUnavailable` indexes remain
 *   available. The same minimum applies to the number of indexes that may be serving traffic.
 * - At most maxSurge indexes have a second live task. If the job is in a queue, these second tasks also need
 *   admission: the queue must admit more tasks than the job has replicas.
 * - Deleting a task that is reported as not ready does not count against maxUnavailable. Broken old tasks
 *   therefore never block an update.
 */
import { admittedTasks, desiredTaskCount, firstIndex } from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { resolveCount } from '../../lib/percent.ts';
import { remove, removeLost } from './deletions.ts';
import type { Action, DeleteReason, DeleteTask, Plan } from './plan.ts';
import { isUnproven, withPreviousVersion } from './proportional-scaling.ts';
import {
  dueRetries,
  emptySlot,
  nextAttempt,
  type Retry,
  type RetryPolicy,
  type Slot,
  slotsOf,
  type UpdateSlot,
} from './slots.ts';
import type { TaskFacts } from './task-facts.ts';

/**
 * A service task is replaced immediately after its first failure, to minimize downtime. Further failures back
 * off.
 */
const retryPolicy: RetryPolicy = { freeFailures: 1, forgetAfterMs: 10 * 60_000, perTemplate: true };

interface Retrying {
  policy: RetryPolicy;
  nowMs: number;
}

export function planService(job: Job, facts: readonly TaskFacts[], nowMs: number): Plan {
  const wanted = Math.min(desiredTaskCount(job), admittedTasks(job));
  const indexes = new Set(Array.from({ length: wanted }, (_, at) => firstIndex(job) + at));
  return planIndexes(job, facts, { indexes, nowMs });
}

export interface Indexes {
  /** The indexes that should have a task. */
  indexes: ReadonlySet<number>;
  /**
   * Whether tasks are pinned to nodes (PerNode jobs). If so, evictions also increase the retry backoff,
   * because the next attempt runs on the same node.
   */
  isTied?: boolean;
  nowMs: number;
}

export function planIndexes(
  job: Job,
  facts: readonly TaskFacts[],
  { indexes, isTied = false, nowMs }: Indexes,
): Plan {
  const slots = slotsOf(facts);
  const policy = isTied ? { ...retryPolicy, countsDisruptions: true } : retryPolicy;
  const deletions: DeleteTask[] = [
    ...removeLost(facts),
    ...beyond(facts, indexes, isTied ? 'NodeUnfit' : 'ScaledDown'),
  ];
  const places: UpdateSlot[] = [];
  for (const index of indexes) {
    const slot = slots.get(index) ?? emptySlot(index);
    const place = placeOf(slot);
    deletions.push(...tidy(place));
    places.push(place);
  }
  deletions.push(...beyondAdmission(job, places));
  const update = planUpdate(job, places, { policy, nowMs });
  deletions.push(...update.deletions);
  const filling = withPreviousVersion(job, places, fill(places, { policy, nowMs }));
  const { due, wakeAtMs } = dueRetries([...update.retries, ...filling], nowMs);
  const actions: Action[] = [...deletions, ...due];
  return { actions, ...(wakeAtMs === undefined ? {} : { wakeAtMs }) };
}

/** Returns deletions for tasks whose index is no longer desired, highest index first. */
function beyond(
  facts: readonly TaskFacts[],
  wanted: ReadonlySet<number>,
  reason: DeleteReason,
): DeleteTask[] {
  return facts
    .filter(({ own, isTerminating, lost, index }) => own && !isTerminating && !lost && !wanted.has(index))
    .sort((left, right) => right.index - left.index)
    .map((fact) => remove(fact, reason));
}

function placeOf(slot: Slot): UpdateSlot {
  const isStaying = ({ updated, leaving }: TaskFacts): boolean => updated && !leaving;
  const fresh = slot.live.find(isStaying);
  const old = slot.live.find((fact) => !isStaying(fact));
  return {
    slot,
    ...(fresh === undefined ? {} : { fresh }),
    ...(old === undefined ? {} : { old }),
    available: slot.live.some(({ available }) => available),
  };
}

/**
 * Returns delete actions for the tasks that one task index no longer needs: duplicates, superseded attempts,
 * and tasks that have been replaced. Deleting them does not affect the availability of the index.
 */
function tidy(place: UpdateSlot): DeleteTask[] {
  const { slot, fresh, old } = place;
  const deletions = slot.live
    .filter((fact) => fact !== fresh && fact !== old)
    .map((fact) => remove(fact, 'Duplicate'));
  const latestAttempt = Math.max(...slot.tasks.filter(({ own }) => own).map(({ attempt }) => attempt));
  // Each attempt to run one of the job's indexes is a separate task. Delete a terminated task in two cases:
  // - Its index has a newer attempt.
  // - Its index has exactly one live task, and that task is up to date. The terminated task may even be the
  //   newer one, left over from an abandoned update or an abandoned move to another node.
  const isSettled = fresh !== undefined && !old;
  for (const fact of slot.tasks) {
    if (fact.own && fact.over && !fact.isTerminating && (isSettled || fact.attempt < latestAttempt))
      deletions.push(remove(fact, 'Superseded'));
  }
  if (fresh && old && (fresh.available || !old.mayServe)) {
    deletions.push(replace(old));
    delete place.old;
  }
  return deletions;
}

function replace(old: TaskFacts): DeleteTask {
  return remove(old, old.updated ? 'Moved' : 'Outdated');
}

/**
 * Returns delete actions for the surge tasks that exceed the number of tasks that the job's queue has
 * admitted. Surge tasks are the extra tasks of a rolling update. They are not available yet, so deleting them
 * causes no downtime.
 */
function beyondAdmission(job: Job, places: readonly UpdateSlot[]): DeleteTask[] {
  const surging = places.filter(({ fresh, old }) => fresh && old);
  return surging.slice(admittedTasks(job) - places.length).flatMap((place) => {
    const { fresh } = place;
    delete place.fresh;
    return fresh ? [remove(fresh, 'ScaledDown')] : [];
  });
}

/**
 * Plans the next step of a rolling update. Considers only the task indexes that still have an old task and no
 * new task to replace it.
 *
 * Some old tasks are replaced only because they must move to another node. Such a task keeps running until
 * the new task is available.
 */
function planUpdate(
  job: Job,
  places: readonly UpdateSlot[],
  { policy, nowMs }: Retrying,
): { deletions: DeleteTask[]; retries: Retry[] } {
  const deletions: DeleteTask[] = [];
  const retries: Retry[] = [];
  const { onDelete = false } = job.spec.update;
  const isOpen = isUnproven(places);
  const outdated = places.filter(
    ({ fresh, old }) => old && !fresh && (old.leaving || !(onDelete || (old.kept && isOpen))),
  );
  if (outdated.length === 0) return { deletions, retries };
  if (job.spec.identity) outdated.reverse();
  const budget = updateBudget(job, places);
  for (const { slot, old } of outdated) {
    if (!old) continue;
    const retry = nextAttempt(slot, policy, nowMs);
    // The replacement task may have to wait for a retry backoff. Keep the old task until the backoff ends,
    // because it may be the only task that is serving.
    const isDue = retry.atMs <= nowMs;
    const { available, mayServe } = old;
    const isMove = old.leaving && (old.updated || onDelete);
    if (mayServe && budget.surging > 0) budget.surging--;
    else if (mayServe && isMove) continue;
    else if ((available && budget.unavailable <= 0) || (mayServe && budget.down <= 0)) continue;
    else {
      if (available) budget.unavailable--;
      if (mayServe) budget.down--;
      if (isDue) deletions.push(replace(old));
    }
    retries.push(retry);
  }
  return { deletions, retries };
}

/**
 * Returns how much further a rolling update may go, as three counts of task indexes:
 *
 * - `surging`: how many more may run a new task alongside the old one.
 * - `unavailable`: how many more may become unavailable.
 * - `down`: how many more may be left with no task that serves traffic.
 */
function updateBudget(
  job: Job,
  places: readonly UpdateSlot[],
): Record<'surging' | 'unavailable' | 'down', number> {
  const wanted = places.length;
  const { maxSurge, maxUnavailable: ofThese } = updateLimits(job, wanted);
  // If the queue admits only a few of the job's tasks, a percentage in maxUnavailable may round down to zero.
  // If the queue also has no capacity for an extra (surge) task, the update can never proceed. Therefore
  // allow one unavailable task, provided that maxUnavailable would be at least one with all tasks admitted.
  const maxUnavailable = Math.max(
    ofThese,
    Math.min(1, updateLimits(job, desiredTaskCount(job)).maxUnavailable),
  );
  const mostSurging = Math.min(maxSurge, admittedTasks(job) - wanted);
  const surging = places.filter(({ fresh, old }) => fresh && old).length;
  const unavailable = places.filter(({ available }) => !available);
  const down = unavailable.filter(({ old }) => !old?.mayServe);
  return {
    surging: mostSurging - surging,
    unavailable: maxUnavailable - unavailable.length,
    down: maxUnavailable - down.length,
  };
}

/**
 * Resolves maxSurge and maxUnavailable to task counts. If both are zero, maxUnavailable becomes one so that
 * the update can proceed.
 */
export function updateLimits({ spec }: Job, wanted: number): { maxSurge: number; maxUnavailable: number } {
  const maxSurge = resolveCount(spec.update.maxSurge, wanted, 'up');
  const maxUnavailable = resolveCount(spec.update.maxUnavailable, wanted, 'down');
  return { maxSurge, maxUnavailable: maxSurge === 0 ? Math.max(1, maxUnavailable) : maxUnavailable };
}

/** For each task index that has no live task, returns the next attempt to create a task for that index. */
function fill(places: readonly UpdateSlot[], { policy, nowMs }: Retrying): Retry[] {
  return places
    .filter(({ fresh, old }) => !fresh && !old)
    .map(({ slot }) => nextAttempt(slot, policy, nowMs));
}
