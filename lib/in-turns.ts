/** Splits long work over turns of the event loop, so that a server answers other requests meanwhile. */
import { systemClock } from './clock.ts';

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

const sliceMs = 10;
let lastSlice = Promise.resolve();

/** Waits for a turn of the event loop that no other slice of this process has. */
function nextSlice(): Promise<void> {
  lastSlice = lastSlice.then(nextTurn);
  return lastSlice;
}

/**
 * Splits work of unknown duration into time slices. Only one slice of all TimeSlices runs in each turn of the event
 * loop, so the length of a turn does not depend on how much such work is in progress.
 */
export class TimeSlice {
  #startMs = systemClock.monotonicMs();

  get isOver(): boolean {
    return systemClock.monotonicMs() - this.#startMs >= sliceMs;
  }

  async next(): Promise<void> {
    await nextSlice();
    this.#startMs = systemClock.monotonicMs();
  }
}

/** Like `Array.prototype.map`, in time slices. The first slice starts at once. */
export async function mapInSlices<T, R>(
  items: Iterable<T>,
  convert: (item: T, index: number) => R,
): Promise<R[]> {
  const slice = new TimeSlice();
  const results: R[] = [];
  for (const item of items) {
    if (slice.isOver) await slice.next();
    results.push(convert(item, results.length));
  }
  return results;
}
