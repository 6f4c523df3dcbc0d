/**
 * Defines the order that breaks ties between equally good nodes. If concurrent schedulers shared one order,
 * they would all pick the same node, and all but one would get a conflict. Each non-default scheduler
 * therefore has its own stable order, derived from the scheduler's name.
 *
 * Invariant: for a given scheduler, the order of two nodes depends only on their names. Adding or removing
 * nodes does not reorder the others.
 */
import { getOrCreate } from '../../../lib/maps.ts';
import { DecisionHash } from './decision-hash.ts';

/** A comparator for node names, as for Array.sort. Returns 0 only for equal names. */
export type NodeOrder = (left: string, right: string) => number;

export const byName: NodeOrder = (left, right) => (left < right ? -1 : Number(left > right));

export function orderOf(scheduler: string): NodeOrder {
  const drawn = new Map<string, string>();
  const drawnOf = (name: string): string => {
    return getOrCreate(drawn, name, () => drawFor(scheduler, name));
  };
  return (left, right) => byName(drawnOf(left), drawnOf(right)) || byName(left, right);
}

function drawFor(scheduler: string, node: string): string {
  const hash = new DecisionHash();
  hash.add(node, scheduler);
  return hash.toString();
}
