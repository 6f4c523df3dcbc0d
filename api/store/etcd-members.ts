/** Lists the members of an etcd cluster, checks their health, and removes or promotes them. */
import type { IMember } from 'etcd3';
import { undefinedIfNotFound } from '../meta/api-error.ts';
import type { EtcdEndpoints } from './etcd-endpoints.ts';

export interface KnownMember {
  id: string;
  /** The etcd member's name. Empty until the member has started. */
  name: string;
  peerUrl: string;
  /**
   * The `host:port` at which the etcd member serves clients. The member announced this address when it last
   * started.
   */
  endpoint?: string;
  isLearner: boolean;
}

export interface MemberStatus {
  id: string;
  /** The endpoint at which the member responded. */
  endpoint: string;
  isLeader: boolean;
  hasLeader: boolean;
  raftIndex: number;
  revision: number;
  sizeBytes: number;
  /** The database size in use, which is what would remain of `sizeBytes` after a defragmentation. */
  usedBytes: number;
}

export interface ProbedMember extends KnownMember {
  /** The etcd member's status, or undefined if the member does not respond. */
  status: MemberStatus | undefined;
}

/** Asks one etcd member for its own view of the member list. This works even if etcd has no quorum. */
export async function membersOf(store: EtcdEndpoints): Promise<KnownMember[]> {
  const { members } = await store.read((client, options) => client.cluster.memberList({}, options));
  return members.map(knownMember);
}

function knownMember({ ID, name, peerURLs, clientURLs: [url], isLearner }: IMember): KnownMember {
  const endpoint = url === undefined ? {} : { endpoint: url.replace(/^\w+:\/\//, '') };
  return { id: ID, name, peerUrl: peerURLs[0] ?? '', ...endpoint, isLearner };
}

/** Returns the status of the member at an endpoint, or undefined if none responds. */
export function statusAt(store: EtcdEndpoints, endpoint: string): Promise<MemberStatus | undefined> {
  const ask = async (one: EtcdEndpoints): Promise<MemberStatus> => {
    const status = await one.read((client, options) => client.maintenance.status(options));
    const { header, leader, raftIndex, dbSize, dbSizeInUse } = status;
    return {
      id: header.member_id,
      endpoint,
      isLeader: leader === header.member_id,
      hasLeader: leader !== '0',
      raftIndex: Number(raftIndex),
      revision: Number(header.revision),
      sizeBytes: Number(dbSize),
      usedBytes: Number(dbSizeInUse),
    };
  };
  return store.at(endpoint, ask).catch(() => undefined);
}

/**
 * Returns every etcd member with its status. Statuses are matched to members by ID rather than by address,
 * because another machine may have taken over a member's address.
 */
export async function probeMembers(store: EtcdEndpoints): Promise<ProbedMember[]> {
  const members = await membersOf(store);
  const endpoints = new Set([...store.endpoints, ...members.flatMap(({ endpoint }) => endpoint ?? [])]);
  const statuses = await Promise.all([...endpoints].map((endpoint) => statusAt(store, endpoint)));
  return members.map((member) => ({ ...member, status: statuses.find((each) => each?.id === member.id) }));
}

/**
 * Returns whether etcd has a quorum, by attempting a linearizable read. The read also fails if the member
 * that handles it has not caught up with the leader.
 */
export function hasQuorum(store: EtcdEndpoints): Promise<boolean> {
  return store
    .read((client, options) => client.kv.range({ key: Buffer.from('health'), count_only: true }, options))
    .then(
      () => true,
      () => false,
    );
}

export async function removeById(store: EtcdEndpoints, ID: string): Promise<void> {
  await store
    .write((client, options) => client.cluster.memberRemove({ ID }, options))
    .catch(undefinedIfNotFound);
}

/** Promotes a learner to a voting member. etcd rejects this until the learner has caught up. */
export async function promoteById(store: EtcdEndpoints, ID: string): Promise<void> {
  await store.write((client, options) => client.cluster.memberPromote({ ID }, options));
}

/**
 * Returns the learners to promote, chosen so that the number of voting members is odd. An even number adds no
 * fault tolerance: two voters tolerate no more failures than one.
 */
export function learnersToPromote(members: readonly KnownMember[]): KnownMember[] {
  const learners = members.filter(({ isLearner }) => isLearner);
  const started = learners.filter(({ name }) => name !== '');
  const votes = members.length - learners.length;
  return started.slice(0, started.length - ((votes + started.length + 1) % 2));
}
