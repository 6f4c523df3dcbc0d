/**
 * Adapts the overcommit safety margin: the fraction of regular tasks that can spike to their full request at
 * once without forcing the eviction of an overcommitted task. The margin grows while the eviction rate
 * exceeds its target, and slowly shrinks otherwise. Google's Borg used three fixed settings instead
 * (EuroSys'15, section 5.5). Pure functions.
 */

export interface Margin {
  /**
   * The fraction (0 to 1) of regular tasks whose unused resources are not offered for overcommit, in case
   * those tasks spike. The tasks with the most unused resources are excluded first.
   */
  surging: number;
  /**
   * The number of overcommitted tasks that were evicted. The next field, `taskDays`, is the total run time of
   * overcommitted tasks. Both values decay with a half-life of 30 days.
   */
  ends: number;
  taskDays: number;
  atMs: number;
}

const dayMs = 24 * 3600_000;
/**
 * The half-life of the eviction history, in days. At the target eviction rate, evictions are too rare to
 * measure over a shorter period.
 */
const memoryDays = 30;
/**
 * The initial margin: the unused resources of half of the tasks are not overcommitted. More than half rarely
 * spike at once, and the remaining tasks still provide a useful amount to overcommit.
 */
const first = 0.5;
const least = 0.1;
/**
 * Each eviction above the target rate multiplies the safety margin by `growth`. While the rate is within the
 * target, the margin halves every `shrinkDays`.
 */
const growth = 1.25;
const shrinkDays = 30;

export function newMargin(atMs: number): Margin {
  return { surging: first, ends: 0, taskDays: 0, atMs };
}

/**
 * Returns the safety margin, updated for the time that has passed. `budget` is the target eviction rate: the
 * allowed number of evictions per day that an overcommitted task runs.
 */
export function marginAfterTime(
  before: Margin,
  { atMs, guests, budget }: { atMs: number; guests: number; budget: number },
): Margin {
  const days = Math.max(0, atMs - before.atMs) / dayMs;
  const kept = 2 ** (-days / memoryDays);
  const next = {
    ...before,
    ends: before.ends * kept,
    taskDays: before.taskDays * kept + guests * days,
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
