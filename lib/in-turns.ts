/** Splits long work over turns of the event loop, so that a server answers other requests meanwhile. */

const itemsPerTurn = 500;

export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Visits a few hundred items per turn, starting at once. `items` must tolerate changes between turns. */
export async function forEachInTurns<T>(items: Iterable<T>, visit: (item: T) => void): Promise<void> {
  let count = 0;
  for (const item of items) {
    visit(item);
    if (++count % itemsPerTurn === 0) await nextTurn();
  }
}
