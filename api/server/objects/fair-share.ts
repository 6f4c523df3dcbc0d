/** Divides a budget of bytes among namespaces, for trimming the history and the journal. */

/**
 * The largest cap for which `sizes`, each cut to the cap, fit into `budget` together (max-min fairness): only the
 * largest lose anything. Infinite when all fit as they are.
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
