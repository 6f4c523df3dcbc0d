/**
 * Defines the order that breaks ties between equally good nodes. With one shared order, concurrent schedulers
 * would all pick the same node and all but one would conflict. Each non-default scheduler therefore has its
 * own stable order, derived from its name.
 *
 * Invariant: the order of two node names depends on nothing else, so adding or removing nodes does not
 * reorder the others.
 */
import { DecisionHash } from './decision-hash.ts';

/** A comparator for node names, as for Array.sort. Returns 0 only for equal names. */
export type NodeOrder = (left: string, right: string) => number;

export const byName: NodeOrder = (left, right) => (left < right ? -1 : Number(left > right));

export function orderOf(scheduler: string): NodeOrder {
  const drawn = new Map<string, string>();
  const drawnOf = (name: string): string => {
    let text = drawn.get(name);
    if (text === undefined) drawn.set(name, (text = drawFor(scheduler, name)));
    return text;
  };
  return (left, right) => byName(drawnOf(left), drawnOf(right)) || byName(left, right);
}

function drawFor(scheduler: string, node: string): string {
  const hash = new DecisionHash();
  hash.add(node, scheduler);
  return hash.toString();
}
