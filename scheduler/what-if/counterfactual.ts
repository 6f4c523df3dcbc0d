/**
 * Types for the changes that would make a pending task schedulable. An Idea is an untested change, and a
 * Counterfactual is an idea that worked when simulated on a copy of the cluster.
 */
import type { Assumption } from './what-if-cluster.ts';

/**
 * A one-word category for a suggested change, such as `uncordon`. Plugins choose the categories of their own
 * suggestions.
 */
export type IdeaKind = string;

export interface Idea {
  kind: IdeaKind;
  /**
   * Describes the hypothetical change to users. Starts with "if" or "when", such as `if node n1 were
   * uncordoned`.
   */
  text: string;
  assumption: Assumption;
}

export interface Counterfactual {
  /**
   * The category of each hypothetical change, such as `uncordon`. The pending task becomes schedulable only
   * if all of these changes are made.
   */
  kinds: readonly IdeaKind[];
  text: string;
  /** The node on which the pending task would be scheduled if the suggested changes were made. */
  node: string;
  /**
   * The hypothetical changes that allowed the task to be placed in the simulation. They are stored so that
   * the simulation can be repeated.
   */
  assumptions: readonly Assumption[];
}
