/** What a rebalance is for. Each objective finds the next moves that bring the cell closer to it, or none. */
import type { MovingCell, Relocation } from './moving-cell.ts';

export interface Step {
  /** Made already, in this order. */
  relocations: Relocation[];
  /** What they are good for, in words and numbers. */
  gain: string;
}

export interface Objective {
  /** At most so many moves; undefined when nothing is gained by them, and the cell is as it was. */
  next(cell: MovingCell, atMost: number): Step | undefined;
}
