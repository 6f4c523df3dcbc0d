/**
 * A service: indexes 0 … replicas-1, each with one live task; a second one beside it only while an
 * update surges, or a task is to leave its node. Decides what to delete and what to create; one step of a rolling update per decision.
 *
 * Invariants: no decision of ours takes an available index away when that leaves fewer than
 * replicas - maxUnavailable available, nor one that may serve when that leaves fewer of those; at most
 * maxSurge indexes get a second live task, and only if the job's queue lets in more than its replicas; what
 * is reported not ready costs no budget, so an update never waits for broken old tasks.
 */
import { admittedTasks, firstIndex, wantedTasks } from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { resolveCount } from '../../lib/percent.ts';
import { remove, removeLost } from './deletions.ts';
import { isUnproven, withKeptVersion } from './kept-version.ts';
import type { Action, DeleteReason, DeleteTask, Plan } from './plan.ts';
import {
  dueRetries,
  emptySlot,
  nextAttempt,
  type Place,
  type Retry,
  type RetryPolicy,
  type Slot,
  slotsOf,
} from './slots.ts';
import type { TaskFacts } from './task-facts.ts';

/** A service's first failure is replaced at once: it is down meanwhile. Then ever slower. */
const retryPolicy: RetryPolicy = { freeFailures: 1, forgetAfterMs: 10 * 60_000, perTemplate: true };

interface Retrying {
  policy: RetryPolicy;
  nowMs: number;
}

export function planService(job: Job, facts: readonly TaskFacts[], nowMs: number): Plan {
  const wanted = Math.min(wantedTasks(job), admittedTasks(job));
  const indexes = new Set(Array.from({ length: wanted }, (_, at) => firstIndex(job) + at));
  return planIndexes(job, facts, { indexes, nowMs });
}

export interface Indexes {
  /** Those that are to have a task. */
  indexes: ReadonlySet<number>;
  /** A new attempt goes where the last one was: it waits longer when its node has ended that one, too. */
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
  const places: Place[] = [];
  for (const index of indexes) {
    const slot = slots.get(index) ?? emptySlot(index);
    const place = placeOf(slot);
    deletions.push(...tidy(place));
    places.push(place);
  }
  deletions.push(...beyondAdmission(job, places));
  const update = planUpdate(job, places, { policy, nowMs });
  deletions.push(...update.deletions);
  const filling = withKeptVersion(job, places, fill(places, { policy, nowMs }));
  const { due, wakeAtMs } = dueRetries([...update.retries, ...filling], nowMs);
  const actions: Action[] = [...deletions, ...due];
  return { actions, ...(wakeAtMs === undefined ? {} : { wakeAtMs }) };
}

/** Tasks of indexes the service no longer has, highest index first. */
function beyond(
  facts: readonly TaskFacts[],
  wanted: ReadonlySet<number>,
  reason: DeleteReason,
): DeleteTask[] {
  return facts
    .filter(({ own, going, lost, index }) => own && !going && !lost && !wanted.has(index))
    .sort((left, right) => right.index - left.index)
    .map((fact) => remove(fact, reason));
}

function placeOf(slot: Slot): Place {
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

/** Takes out of a place what serves no purpose; none of it is needed for the index to be available. */
function tidy(place: Place): DeleteTask[] {
  const { slot, fresh, old } = place;
  const deletions = slot.live
    .filter((fact) => fact !== fresh && fact !== old)
    .map((fact) => remove(fact, 'Duplicate'));
  const latestAttempt = Math.max(...slot.tasks.filter(({ own }) => own).map(({ attempt }) => attempt));
  // Of a move or an update that was given up, what has failed goes as well.
  const isSettled = fresh !== undefined && !old;
  for (const fact of slot.tasks) {
    if (fact.own && fact.over && !fact.going && (isSettled || fact.attempt < latestAttempt))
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

/** New tasks beside old ones that the queue has no room for any more: they are not available yet. */
function beyondAdmission(job: Job, places: readonly Place[]): DeleteTask[] {
  const surging = places.filter(({ fresh, old }) => fresh && old);
  return surging.slice(admittedTasks(job) - places.length).flatMap((place) => {
    const { fresh } = place;
    delete place.fresh;
    return fresh ? [remove(fresh, 'ScaledDown')] : [];
  });
}

/**
 * The next step of a rolling update, over the places that still have nothing but an old task. One that is only to leave
 * its node goes on until its stand-in is there.
 */
function planUpdate(
  job: Job,
  places: readonly Place[],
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
  const room = roomsOf(job, places);
  for (const { slot, old } of outdated) {
    if (!old) continue;
    const retry = nextAttempt(slot, policy, nowMs);
    // While the new attempt has to wait, the old task stays: it may be all there is.
    const isDue = retry.atMs <= nowMs;
    const { available, mayServe } = old;
    const isMove = old.leaving && (old.updated || onDelete);
    if (mayServe && room.surging > 0) room.surging--;
    else if (mayServe && isMove) continue;
    else if ((available && room.unavailable <= 0) || (mayServe && room.down <= 0)) continue;
    else {
      if (available) room.unavailable--;
      if (mayServe) room.down--;
      if (isDue) deletions.push(replace(old));
    }
    retries.push(retry);
  }
  return { deletions, retries };
}

/** How many more places may have two tasks, may be unavailable, and may have no task that serves. */
function roomsOf(job: Job, places: readonly Place[]): Record<'surging' | 'unavailable' | 'down', number> {
  const wanted = places.length;
  const { maxSurge, maxUnavailable: ofThese } = updateLimits(job, wanted);
  // A share of the few that its queue lets in may be nothing, and there is no room to surge.
  const maxUnavailable = Math.max(ofThese, Math.min(1, updateLimits(job, wantedTasks(job)).maxUnavailable));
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

/** Both rounded to nothing would mean that no update ever goes on: then one may be down. */
export function updateLimits({ spec }: Job, wanted: number): { maxSurge: number; maxUnavailable: number } {
  const maxSurge = resolveCount(spec.update.maxSurge, wanted, 'up');
  const maxUnavailable = resolveCount(spec.update.maxUnavailable, wanted, 'down');
  return { maxSurge, maxUnavailable: maxSurge === 0 ? Math.max(1, maxUnavailable) : maxUnavailable };
}

/** New attempts for the places where nothing lives. */
function fill(places: readonly Place[], { policy, nowMs }: Retrying): Retry[] {
  return places
    .filter(({ fresh, old }) => !fresh && !old)
    .map(({ slot }) => nextAttempt(slot, policy, nowMs));
}
