/**
 * Handles the offers that a Mesos scheduler lists in an ACCEPT call, and removes them from the outstanding
 * offers. Either all of the listed offers are used, or none is. They must all be for the same node and the
 * same role.
 */
import type { Value } from '../../client/mesos/messages.ts';
import type { OfferedResources } from '../allocator/offered-resources.ts';
import type { Offers } from '../master/offers.ts';
import type { Session } from '../master/session.ts';

export interface AcceptedOffers {
  offered: OfferedResources[];
  /**
   * Why the framework cannot use these offers, as a Mesos error message. Undefined if the offers are valid.
   * Even when there is an error, the caller must release the offers, so that their resources can be offered
   * again.
   */
  problem?: string;
}

export function acceptOffers(offers: Offers, session: Session, ids: readonly Value[]): AcceptedOffers {
  const offered: OfferedResources[] = [];
  let problem: string | undefined;
  for (const { value: id } of ids) {
    const offer = offers.take(id, session.id);
    if (offer) offered.push(offer);
    problem ??= offer ? mixture(offered) : `Offer ${id} is no longer valid`;
  }
  if (ids.length === 0) problem = 'No offers specified';
  return problem === undefined ? { offered } : { offered, problem };
}

function mixture([first, ...others]: readonly OfferedResources[]): string | undefined {
  const other = others.at(-1);
  if (!first || !other) return undefined;
  if (first.node !== other.node)
    return `Aggregated offers must belong to one single agent. Offers use agent ${first.node} and agent ${other.node}`;
  if (first.role !== other.role)
    return `Aggregated offers must be allocated to the same role. Offers use role ${first.role} and role ${other.role}`;
  return undefined;
}
