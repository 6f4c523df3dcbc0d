/**
 * The interface for rebalancing objectives. Each objective finds the next moves that improve the cluster
 * toward its goal.
 */
import type { MoveSimulation, Relocation } from './move-simulation.ts';

export interface RebalanceStep {
  /** The task moves of this step. They have already been applied to the simulation, in this order. */
  relocations: Relocation[];
  /** A human-readable description of what the moves achieve. */
  gain: string;
}

export interface Objective {
  /**
   * Finds the next set of task moves that advances this objective, and applies it to the simulation. `atMost`
   * limits the number of moves. Returns undefined, and changes nothing, if no moves would help.
   */
  next(cluster: MoveSimulation, atMost: number): RebalanceStep | undefined;
}
