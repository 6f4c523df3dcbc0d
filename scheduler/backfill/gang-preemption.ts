/**
 * Uses preemption to make room for a gang that does not fit. The gang's members are placed one at a time.
 * Each member gets a node that either has free capacity or has tasks that can be preempted. Each placement
 * takes the earlier ones into account.
 *
 * A gang with a `topologyKey` must stay within one topology domain. The domain with the lowest preemption
 * cost is chosen.
 *
 * Invariant: either capacity ends up held for all the members that the gang requires (`needed`), or the
 * cluster state is unchanged.
 */

import { clearableDomains, type Domain, withinDomain } from '../core/gang-domains.ts';
import { candidateOf, compareCandidates, type PreemptionCandidate } from '../core/preemption.ts';
import type { Preemption } from '../core/preemption-index.ts';
import type { SchedulingTask } from '../core/snapshot/scheduling-task.ts';
import type { GangPlaces, GangTools, WaitingGang } from '../gang-placement.ts';

/**
 * The maximum number of topology domains whose preemption costs are compared. Comparing more domains would
 * take too long in a large cluster.
 */
const maxOffers = 16;

interface Offer {
  domain: Domain;
  cost: PreemptionCandidate;
}

/**
 * Finds tasks to preempt so that the required number of gang members can run. Reserves the capacity that the
 * preempted tasks will free. Returns undefined if preemption cannot free enough capacity.
 */
export function preemptForGang(tools: GangTools, gang: WaitingGang): GangPlaces<Preemption> | undefined {
  const [first] = gang.members;
  if (first?.gang?.topologyKey === undefined) return holdWithinDomain(tools, gang, undefined);
  const domain = cheapestDomain(tools, gang, first);
  return domain && holdWithinDomain(tools, gang, domain);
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

function holdWithinDomain(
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

/**
 * Finds a node for each member that the gang needs in order to start, using preemption where necessary. Each
 * member's capacity is set aside at once, so that later members cannot take it. Returns each member's node
 * and preemption victims, keyed by the member's UID. Returns undefined if any of these members fits nowhere.
 */
function placesWithin(
  { schedule, preempt, addHold }: GangTools,
  { members, needed }: WaitingGang,
  domain: Domain | undefined,
): GangPlaces<Preemption> | undefined {
  const places = new Map<string, Preemption>();
  for (const task of members.slice(0, needed)) {
    const constrained = withinDomain(task, domain);
    const decision = schedule(constrained);
    const place =
      decision.node === undefined
        ? preempt(constrained)
        : { node: decision.node, slot: decision.slot, victims: [], overridesBudgets: false };
    if (!place) return undefined;
    addHold(task, place);
    places.set(task.uid, place);
  }
  return places;
}
