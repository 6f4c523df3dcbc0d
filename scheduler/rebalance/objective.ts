/**
 * The interface for rebalancing objectives. Each objective finds the next moves that improve the cluster
 * toward its goal.
 */
import type { MoveSimulation, Relocation } from './move-simulation.ts';

export interface RebalanceStep {
  /** The moves, in the order in which they have already been applied to the simulation. */
  relocations: Relocation[];
  /** A human-readable description of what the moves achieve. */
  gain: string;
}

export interface Objective {
  /**
   * Finds and applies the next step, of at most `atMost` moves. Returns undefined, and changes nothing, if no
   * step would help.
   */
  next(cell: MoveSimulation, atMost: number): RebalanceStep | undefined;
}
