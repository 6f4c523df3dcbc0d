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
   * Finds the next task moves toward this rebalancing goal, and applies them to the simulated cluster.
   * `atMost` limits the number of moves. If no moves would help, changes nothing and returns undefined.
   */
  next(cluster: MoveSimulation, atMost: number): RebalanceStep | undefined;
}
