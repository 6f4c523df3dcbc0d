/**
 * Adapts the overcommit safety margin: the share of reserving tasks that can spike to their full request at
 * once without causing an eviction. The margin grows while evictions exceed the budget, and slowly shrinks
 * otherwise. Borg offered three fixed settings instead (EuroSys'15, section 5.5). Pure functions.
 */

export interface Margin {
  /**
   * The fraction (0 to 1) of reserving tasks whose unused resources are withheld from overcommit, starting
   * with the tasks that have the most unused.
   */
  surging: number;
  /**
   * The number of evictions from reclaimed resources. `taskDays` is the total time that tasks ran on them.
   * Both decay with a half-life of 30 days.
   */
  ends: number;
  taskDays: number;
  atMs: number;
}

const dayMs = 24 * 3600_000;
/**
 * The half-life of the eviction history. Within the budget, evictions are too rare to measure over a shorter
 * period.
 */
const memoryDays = 30;
/**
 * The initial margin. Half of all services rarely spike at once, and the other half still leaves a useful
 * amount to reclaim.
 */
const first = 0.5;
const least = 0.1;
/**
 * Each eviction over budget multiplies the margin by `growth`. Within the budget, the margin halves every
 * `shrinkDays`.
 */
const growth = 1.25;
const shrinkDays = 30;

export function newMargin(atMs: number): Margin {
  return { surging: first, ends: 0, taskDays: 0, atMs };
}

/**
 * Returns the margin after time has passed. `budget` is the allowed number of evictions per task-day on
 * reclaimed resources.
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
