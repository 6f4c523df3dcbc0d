/** Limits the number of concurrent calls. */
import { allDone } from '../../../lib/all-done.ts';

/**
 * Runs `act` on all items with at most `width` calls in flight. Rejects with the first error after all
 * running calls have finished.
 */
export async function mapConcurrently<T>(
  items: readonly T[],
  width: number,
  act: (item: T, index: number) => Promise<void>,
): Promise<void> {
  const queue = items.entries();
  const workers = Array.from({ length: Math.min(width, items.length) }, async () => {
    for (const [index, item] of queue) await act(item, index);
  });
  await allDone(workers);
}
