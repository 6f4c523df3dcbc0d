/**
 * Decides which etcd members to add, remove and promote. Pure functions.
 *
 * A new member starts as a non-voting learner, because until it has caught up it would only raise the quorum
 * size. With an even number of members, one stays a learner: two voters tolerate no failure, whereas one
 * voter and a learner tolerate the loss of the learner.
 */
import type { KnownMember } from '../../api/store/etcd-members.ts';

export interface JoinChanges {
  /**
   * The members that the new member replaces: the same machine after losing its data or changing its address.
   */
  remove: readonly KnownMember[];
  /** The existing learners to promote first, because etcd allows only one learner at a time. */
  promote: readonly KnownMember[];
  /** Whether to add the member. False if an earlier attempt added it but never started it. */
  add: boolean;
}

/** Returns the membership changes needed for a member with an empty data directory to join. */
export function decideJoining(
  members: readonly KnownMember[],
  wanted: { name: string; peerUrl: string },
): JoinChanges {
  const isAwaited = ({ name, peerUrl }: KnownMember): boolean => name === '' && peerUrl === wanted.peerUrl;
  const isReplaced = ({ name, peerUrl }: KnownMember): boolean =>
    name === wanted.name || (name !== '' && peerUrl === wanted.peerUrl);
  const remove = members.filter(isReplaced);
  const add = !members.some(isAwaited);
  const learners = members.filter((member) => member.isLearner && member.name !== '' && !isReplaced(member));
  return { remove, promote: add ? learners : [], add };
}
