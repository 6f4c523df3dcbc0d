/**
 * Divides a storage budget, in bytes, fairly among namespaces. The result is used to trim the object history
 * and the journal.
 */

/**
 * Computes a common size limit by max-min fairness. If every size above the limit is cut down to it, the sum
 * of `sizes` fits in `budget`. Returns the highest such limit, so that only the largest sizes are cut.
 * Returns Infinity if the sum already fits.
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
