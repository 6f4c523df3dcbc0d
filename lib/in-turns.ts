/** Splits long work over turns of the event loop, so that a server answers other requests meanwhile. */

export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Visits some items in each turn, starting at once. `items` must tolerate changes between turns. */
export async function forEachInTurns<T>(
  items: Iterable<T>,
  visit: (item: T) => void,
  itemsPerTurn = 500,
): Promise<void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    if (++count % itemsPerTurn === 0) await nextTurn();
  }
}
