/**
 * Which members of the store are added, removed and given a vote. Pure.
 *
 * A new member learns first, without a vote: until it has all data, it would only be one more that can be missing. Of an
 * even number, one never gets a vote: two voters cannot do without either, while one voter and a copy can do without the copy.
 */
import type { KnownMember } from '../../api/store/etcd-members.ts';

export interface Joining {
  /** Members that the new one takes the place of: the same machine without its data, or under another address. */
  remove: readonly KnownMember[];
  /** Etcd takes one learner at a time: those there are get their vote first. */
  promote: readonly KnownMember[];
  /** False: an earlier try has added it, and it was never started. */
  add: boolean;
}

/** `wanted` has no data. */
export function decideJoining(
  members: readonly KnownMember[],
  wanted: { name: string; peerUrl: string },
): Joining {
  const isAwaited = ({ name, peerUrl }: KnownMember): boolean => name === '' && peerUrl === wanted.peerUrl;
  const isReplaced = ({ name, peerUrl }: KnownMember): boolean =>
    name === wanted.name || (name !== '' && peerUrl === wanted.peerUrl);
  const remove = members.filter(isReplaced);
  const add = !members.some(isAwaited);
  const learners = members.filter((member) => member.isLearner && member.name !== '' && !isReplaced(member));
  return { remove, promote: add ? learners : [], add };
}
