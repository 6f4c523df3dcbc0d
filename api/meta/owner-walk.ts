/**
 * The one walk along owner references, towards owners or dependents. Users write these references, so they can
 * form cycles, and chains that are too long for recursion (R14).
 */

/**
 * Yields `start` and all that `next` leads to, depth first and each once. `next` is called only when the caller
 * continues past an item. `idOf` is needed if different values can stand for the same object.
 */
export function* walkOwnership<T>(
  start: T,
  next: (item: T) => readonly (T | undefined)[],
  idOf: (item: T) => unknown = (item) => item,
): Generator<T> {
  const seen = new Set<unknown>();
  const waiting = [start];
  for (let item = waiting.pop(); item !== undefined; item = waiting.pop()) {
    if (seen.has(idOf(item))) continue;
    seen.add(idOf(item));
    yield item;
    for (const other of next(item).toReversed()) if (other !== undefined) waiting.push(other);
  }
}

/**
 * Returns a function that finds the first answer of `decide` along an item's chain of owners, starting with the item.
 * It remembers the results, so that asking for every item of a chain takes linear time.
 */
export function inheritedFromOwners<T, R>(
  ownerOf: (item: T) => T | undefined,
  decide: (item: T) => R | undefined,
): (start: T) => R | undefined {
  const known = new Map<T, R | undefined>();
  return (start) => {
    const chain: T[] = [];
    let answer: R | undefined;
    for (const item of walkOwnership(start, (one) => [ownerOf(one)])) {
      chain.push(item);
      answer = known.has(item) ? known.get(item) : decide(item);
      if (answer !== undefined || known.has(item)) break;
    }
    for (const item of chain) known.set(item, answer);
    return answer;
  };
}
