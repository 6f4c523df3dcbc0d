/**
 * Adjusts the safety margin for overcommit. Pure functions.
 *
 * With overcommit, a node lends out the resources that tasks have requested but are not using. If those tasks
 * need the resources back, a borrowing task is evicted. To make this rare, the node lends nothing from some
 * of the tasks. The margin says how many: at 0.3, it lends from only 7 of 10 tasks.
 *
 * The margin grows while evictions are more frequent than a target rate. Otherwise it shrinks slowly. For
 * comparison, Google's Borg tried three fixed margins (EuroSys'15, section 5.5).
 */

export interface Margin {
  /**
   * The safety margin for overcommit, from 0 to 1: the share of tasks that are assumed to spike to their full
   * requests at the same time. For example, at 0.3 with 10 tasks, the node lends out nothing from the 3 tasks
   * that have the most unused resources.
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
 * The initial safety margin for overcommit. The margin is the fraction of a node's tasks that are assumed to
 * spike to their full requests at the same time, so a higher value is safer. At 0.5 with 10 tasks, the node
 * lends out nothing from the 5 tasks that have the most unused resources.
 *
 * The value is a compromise. More than half of the tasks rarely spike together, and the other half still
 * leaves enough CPU and memory to be worth lending.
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
