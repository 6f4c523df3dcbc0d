/**
 * Claims the offers that a scheduler lists in an ACCEPT call. They are used all together or not at all, and
 * must be for one node and one role.
 */
import type { Value } from '../../client/mesos/messages.ts';
import type { OfferedResources } from '../allocator/offered-resources.ts';
import type { Offers } from '../master/offers.ts';
import type { Session } from '../master/session.ts';

export interface AcceptedOffers {
  rooms: OfferedResources[];
  /**
   * The Mesos error message if the offers are invalid. Even then, the caller must return the offered
   * resources (`rooms`) to the allocator.
   */
  problem?: string;
}

export function acceptOffers(offers: Offers, session: Session, ids: readonly Value[]): AcceptedOffers {
  const rooms: OfferedResources[] = [];
  let problem: string | undefined;
  for (const { value: id } of ids) {
    const room = offers.take(id, session.id);
    if (room) rooms.push(room);
    problem ??= room ? mixture(rooms) : `Offer ${id} is no longer valid`;
  }
  if (ids.length === 0) problem = 'No offers specified';
  return problem === undefined ? { rooms } : { rooms, problem };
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
