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
  /** The condition shown to users, starting with "if" or "when", such as `if node n1 were uncordoned`. */
  text: string;
  assumption: Assumption;
}

export interface Counterfactual {
  /**
   * The category of each hypothetical change that would let a pending task be scheduled. If there are several
   * changes, all of them are needed together.
   */
  kinds: readonly IdeaKind[];
  text: string;
  /** The node on which the task would be scheduled after the changes. */
  node: string;
  /**
   * The hypothetical changes that allowed the task to be placed in the simulation. They are stored so that
   * the simulation can be repeated.
   */
  assumptions: readonly Assumption[];
}
