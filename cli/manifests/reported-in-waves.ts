/** Writes many objects concurrently, and reports the results in the order of the manifests. */
import { type Placed, wavesOf } from '../../operations/apply/waves.ts';
import { exitCodes, type PrintResult, severalReported } from '../output/failure.ts';

/** The maximum number of concurrent writes. */
export const maxConcurrentWrites = 16;

/**
 * Splits the items into batches, called waves, so that an object is written after the objects that it depends
 * on. The batches run one after another. Within a batch, the items run concurrently. Returns the highest exit
 * code.
 */
export async function reportedInWaves<T>(
  context: Parameters<typeof severalReported>[0],
  items: readonly T[],
  { placeOf, act }: { placeOf: (item: T) => Placed; act: (item: T) => Promise<PrintResult> },
): Promise<number> {
  let code: number = exitCodes.ok;
  for (const wave of wavesOf(items, placeOf))
    code = Math.max(code, await severalReported(context, wave, act, maxConcurrentWrites));
  return code;
}
