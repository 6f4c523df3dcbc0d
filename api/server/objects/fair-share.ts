/** Divides a storage budget fairly among namespaces: for object history, the timeline and Events. */

/**
 * Returns the highest per-namespace size limit at which all namespaces together fit in `budget` (max-min
 * fairness). Only the namespaces above the limit have to shrink. For example, `sizes` of 10, 50 and 90 with a
 * budget of 100 give a limit of 45, because 10 + 45 + 45 = 100. Returns Infinity if the sizes already fit.
 */
export function fairShare(sizes: Iterable<number>, budget: number): number {
  const ascending = [...sizes].sort((left, right) => left - right);
  let left = budget;
  for (const [index, size] of ascending.entries()) {
    const share = left / (ascending.length - index);
    if (size > share) return share;
    left -= size;
  }
  return Number.POSITIVE_INFINITY;
}

/** Returns the items to drop so that at most `maxCount` remain. Each namespace keeps its first items. */
export function beyondFairShare<T extends { namespace: string }>(items: readonly T[], maxCount: number): T[] {
  const lists = [...Map.groupBy(items, ({ namespace }) => namespace).values()];
  const share = fairShare(
    lists.map(({ length }) => length),
    maxCount,
  );
  return lists.flatMap((list) => list.slice(Math.floor(share)));
}
