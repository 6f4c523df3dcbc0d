/** Judges whether the memory of a cluster's components stays flat. Pure functions. */
import { percentile } from '../table.ts';

export interface MemoryTrend {
  /** The medians of the last three quarters of the samples, in MiB. The first quarter is the warm-up. */
  quarters: number[];
  isFlat: boolean;
}

/** Memory is flat if the last quarter exceeds the second by at most 10%, or by at most 10 MiB. */
export function memoryTrend(mebibytes: readonly number[]): MemoryTrend {
  const size = mebibytes.length / 4;
  const medianOf = (quarter: number) =>
    percentile(mebibytes.slice(quarter * size, (quarter + 1) * size), 0.5);
  const [early, late] = [medianOf(1), medianOf(3)];
  return { quarters: [early, medianOf(2), late], isFlat: late - early <= Math.max(10, early / 10) };
}
