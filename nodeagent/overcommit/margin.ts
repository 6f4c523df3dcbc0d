/**
 * Adjusts the safety margin for overcommit. Pure functions.
 *
 * Overcommit runs extra tasks on resources that regular tasks have requested but are not using. Some regular
 * tasks may suddenly need their full request. The margin is the fraction of regular tasks that can use their
 * full request before an extra task must be evicted.
 *
 * The margin grows while evictions are more frequent than a target rate. Otherwise it shrinks slowly. For
 * comparison, Google's Borg tried three fixed margins (EuroSys'15, section 5.5).
 */

export interface Margin {
  /**
   * The fraction (0 to 1) of regular tasks that are excluded from overcommit, in case their usage spikes. The
   * unused resources of an excluded task are not offered to other tasks. The tasks with the most unused
   * resources are excluded first.
   */
  surging: number;
  /**
   * The number of evictions of tasks that ran on overcommitted capacity. The next field, `taskDays`, is the
   * total run time of tasks on such capacity. Both values decay with a half-life of 30 days.
   */
  ends: number;
  taskDays: number;
  atMs: number;
}

const dayMs = 24 * 3600_000;
/**
 * The half-life, in days, of the counters from which the eviction rate is computed. Evictions are normally so
 * rare that a shorter period would not give a meaningful rate.
 */
const memoryDays = 30;
/**
 * The initial safety margin for overcommit. The margin is the fraction of regular tasks whose unused
 * resources are not offered to other tasks, in case their usage spikes. A margin of 0.5 is a compromise. It
 * is rare for more than half of the tasks to spike at the same time, and the other half still provides a
 * useful amount of resources.
 */
const first = 0.5;
const least = 0.1;
/**
 * The factor by which the safety margin for overcommit grows. While the eviction rate is above its target,
 * each eviction multiplies the margin by this factor. While the rate is within the target, the margin halves
 * every `shrinkDays` days.
 */
const growth = 1.25;
const shrinkDays = 30;

export function newMargin(atMs: number): Margin {
  return { surging: first, ends: 0, taskDays: 0, atMs };
}

/**
 * Returns the overcommit safety margin, adjusted for the time since its last update. `budget` is the target
 * eviction rate. Its unit is evictions per task-day, where a task-day is one overcommitted task running for
 * one day.
 */
export function marginAfterTime(
  before: Margin,
  { atMs, overcommitted, budget }: { atMs: number; overcommitted: number; budget: number },
): Margin {
  const days = Math.max(0, atMs - before.atMs) / dayMs;
  const kept = 2 ** (-days / memoryDays);
  const next = {
    ...before,
    ends: before.ends * kept,
    taskDays: before.taskDays * kept + overcommitted * days,
    atMs,
  };
  const shrinks = next.ends <= next.taskDays * budget;
  return shrinks ? { ...next, surging: Math.max(least, next.surging * 2 ** (-days / shrinkDays)) } : next;
}

export function marginAfterEviction(before: Margin, budget: number): Margin {
  const ends = before.ends + 1;
  const isTooMany = ends > before.taskDays * budget;
  return { ...before, ends, surging: isTooMany ? Math.min(1, before.surging * growth) : before.surging };
}
