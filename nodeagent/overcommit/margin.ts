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
   * Overcommit runs extra tasks on resources that regular tasks have requested but do not use. This field is
   * the fraction (0 to 1) of regular tasks whose unused resources are held back, in case their usage spikes.
   * The tasks with the most unused resources are chosen first.
   */
  surging: number;
  /**
   * `ends` counts the evictions of tasks that ran on overcommitted capacity. `taskDays` is the total time, in
   * days, that tasks have run on such capacity. Both values decay with a half-life of 30 days.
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
 * The initial safety margin for overcommit, which runs extra tasks on resources that regular tasks have
 * requested but are not using. The margin is the fraction of regular tasks that can spike to their full
 * request before an extra task must be evicted.
 *
 * 0.5 is a compromise. More than half of the tasks rarely spike at once, and the other half still leave a
 * useful amount for the extra tasks.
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
 * Returns the overcommit safety margin, updated for the time that has passed. The margin shrinks over time as
 * long as the eviction rate is at most `budget`. The rate is measured in evictions per task-day. A task-day
 * is one task running on overcommitted capacity for one day.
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
