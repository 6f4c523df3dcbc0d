/** Divides a budget of bytes among namespaces, for trimming the history and the journal. */

/**
 * Returns the largest per-item cap at which `sizes` fit in `budget` (max-min fairness), so that only the
 * largest items are trimmed. Returns Infinity if everything already fits.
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
