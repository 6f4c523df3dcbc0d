/**
 * How many owners may want all of their room back at once before a lent task has to end for it: as long as more tasks
 * end than the budget allows, more room stays unlent; with fewer, slowly less (Borg, EuroSys'15 section 5.5, had three
 * such settings to choose from). Pure.
 */

export interface Margin {
  /** Share of a node's owners, 0 to 1, whose unused room stays unlent: that of those who leave the most. */
  surging: number;
  /** Lent tasks that were ended, and days that lent tasks have run; both count half after a month. */
  ends: number;
  taskDays: number;
  atMs: number;
}

const dayMs = 24 * 3600_000;
/** Ends are so rare within the budget that a shorter memory would not see them. */
const memoryDays = 30;
/** Services surge one by one, or some together: half of them at once is rare, and what is left is worth lending. */
const first = 0.5;
const least = 0.1;
/** An end too many makes it so much larger; as long as there are few, it halves in so many days. */
const growth = 1.25;
const shrinkDays = 30;

export function newMargin(atMs: number): Margin {
  return { surging: first, ends: 0, taskDays: 0, atMs };
}

/** `budget`: ends for each day that a task runs on lent room. */
export function afterTime(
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

export function afterEnd(before: Margin, budget: number): Margin {
  const ends = before.ends + 1;
  const isTooMany = ends > before.taskDays * budget;
  return { ...before, ends, surging: isTooMany ? Math.min(1, before.surging * growth) : before.surging };
}
