/**
 * Decides which etcd members to add, remove and promote. Pure functions. A new member starts as a non-voting
 * learner, because it cannot help form a quorum until it has caught up. If the number of members is even, one
 * member stays a learner. For example, two voting members tolerate no failure, but one voter and one learner
 * tolerate the loss of the learner.
 */
import type { KnownMember } from '../../api/store/etcd-members.ts';

export interface JoinChanges {
  /**
   * The etcd members to remove because the joining member replaces them. These members were registered by the
   * same machine, before the machine lost its etcd data or changed its address.
   */
  remove: readonly KnownMember[];
  /**
   * The existing etcd learners that must be promoted before the new member is added. etcd allows only one
   * learner at a time.
   */
  promote: readonly KnownMember[];
  /**
   * Whether the joining machine must still be added as an etcd member. False if an earlier join attempt added
   * the member but never started it.
   */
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
