/**
 * Room for a gang that fits nowhere: as many members as it needs get a node that is free or can be made free, each
 * counting for the next. One that must stay within one domain of its `topologyKey` gets the domain that costs
 * least to clear.
 *
 * Invariant: afterwards either room is kept for `needed` members, or the cluster state is as it was.
 */

import type { SchedulingTask } from '../core/cell/scheduling-task.ts';
import { clearableDomains, type Domain, withinDomain } from '../core/gang-domains.ts';
import { type Candidate, candidateOf, compareCandidates } from '../core/preemption.ts';
import type { Preemption } from '../core/preemption-index.ts';
import type { GangPlaces, GangTools, WaitingGang } from '../gang-placement.ts';

/** Domains whose costs are compared; beyond these a large cell would take too long. */
const maxOffers = 16;

interface Offer {
  domain: Domain;
  cost: Candidate;
}

/** Undefined when no room can be made for so many. */
export function makeRoomForGang(tools: GangTools, gang: WaitingGang): GangPlaces<Preemption> | undefined {
  const [first] = gang.members;
  if (first?.gang?.topologyKey === undefined) return roomWithin(tools, gang, undefined);
  const domain = cheapestDomain(tools, gang, first);
  return domain && roomWithin(tools, gang, domain);
}

function cheapestDomain(tools: GangTools, gang: WaitingGang, first: SchedulingTask): Domain | undefined {
  const { state } = tools;
  const offers: Offer[] = [];
  for (const domain of clearableDomains(state, first, gang.needed)) {
    let places: GangPlaces<Preemption> | undefined;
    state.attempt(() => {
      places = placesWithin(tools, gang, domain);
      return false;
    });
    const victims = places && [...places.values()].flatMap((place) => place.victims);
    if (victims) offers.push({ domain, cost: candidateOf(first, victims, state) });
    if (offers.length === maxOffers) break;
  }
  return offers.sort((left, right) => compareCandidates(left.cost, right.cost))[0]?.domain;
}

function roomWithin(
  tools: GangTools,
  gang: WaitingGang,
  domain: Domain | undefined,
): GangPlaces<Preemption> | undefined {
  let places: GangPlaces<Preemption> | undefined;
  tools.state.attempt(() => {
    places = placesWithin(tools, gang, domain);
    return places !== undefined;
  });
  return places;
}

/** Keeps room for the members one after the other; undefined at the first that gets none. */
function placesWithin(
  { schedule, preempt, keepRoom }: GangTools,
  { members, needed }: WaitingGang,
  domain: Domain | undefined,
): GangPlaces<Preemption> | undefined {
  const places = new Map<string, Preemption>();
  for (const task of members.slice(0, needed)) {
    const asked = withinDomain(task, domain);
    const decision = schedule(asked);
    const place =
      decision.node === undefined
        ? preempt(asked)
        : { node: decision.node, slot: decision.slot, victims: [], overridesBudgets: false };
    if (!place) return undefined;
    keepRoom(task, place);
    places.set(task.uid, place);
  }
  return places;
}
