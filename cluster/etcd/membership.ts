/**
 * Adds and removes members of a running etcd cluster. Every function is safe to call again after an
 * interruption.
 *
 *   const joining = await addMember(store, member); // on the new server, before etcd starts
 *   … start etcd with memberArgs(member, { …, joining }) …
 *   await promoteLearners(store, clock);
 */
import { ApiError } from '../../api/meta/api-error.ts';
import type { EtcdEndpoints } from '../../api/store/etcd-endpoints.ts';
import {
  type KnownMember,
  learnersToPromote,
  membersOf,
  probeMembers,
  promoteById,
  removeById,
} from '../../api/store/etcd-members.ts';
import type { Clock } from '../../lib/clock.ts';
import { throughOutages } from '../through-outages.ts';
import { decideJoining } from './decide-members.ts';
import { peerUrl, type StoreMember } from './store-member.ts';

/** The timeout for a membership change. It is long because a learner must first receive a copy of all data. */
const changeTimeoutMs = 120_000;

/**
 * Adds an etcd member that has no data yet. The member may be a new server, a server that lost its disk, or a
 * server that replaces a dead server of the same name. Returns the value for etcd's `--initial-cluster` flag.
 * Throws ApiError Conflict if the new member would replace a member that is still running.
 */
export async function addMember(store: EtcdEndpoints, member: StoreMember, clock: Clock): Promise<string> {
  const wanted = { name: member.name, peerUrl: peerUrl(member) };
  await retryUntilAccepted(clock, async () => {
    const { remove, promote, add } = decideJoining(await membersOf(store), wanted);
    if (remove.length > 0) await refuseRunning(store, remove, member);
    for (const { id } of remove) await removeById(store, id);
    for (const { id } of promote) await promoteById(store, id);
    if (!add) return;
    await store.write((client, options) =>
      client.cluster.memberAdd({ peerURLs: [wanted.peerUrl], isLearner: true }, options),
    );
  });
  const others = (await membersOf(store)).filter(({ name }) => name !== '');
  return [...others, wanted].map((each) => `${each.name}=${each.peerUrl}`).join(',');
}

async function refuseRunning(
  store: EtcdEndpoints,
  replaced: readonly KnownMember[],
  { name, address }: StoreMember,
): Promise<void> {
  const members = await probeMembers(store);
  const running = members.find(({ id, status }) => status && replaced.some((each) => each.id === id));
  if (!running) return;
  throw new ApiError(
    'Conflict',
    running.name === name
      ? `the name is already in use: a server named ${name} is running at ${running.endpoint}; choose another --node-name, or first run 'gantry leave' on that server`
      : `etcd still lists ${address} as the address of server ${running.name}, which now runs at ${running.endpoint}; run 'gantry server' on that server to update its address, then join again`,
  );
}

/**
 * Updates an etcd member's peer URL after the member's address has changed. Until the URL is updated, the
 * other members keep dialing the old address.
 */
export async function updatePeerUrl(store: EtcdEndpoints, member: StoreMember, clock: Clock): Promise<void> {
  await retryUntilAccepted(clock, async () => {
    const known = (await membersOf(store)).find(({ name }) => name === member.name);
    if (!known || known.peerUrl === peerUrl(member)) return;
    await store.write((client, options) =>
      client.cluster.memberUpdate({ ID: known.id, peerURLs: [peerUrl(member)] }, options),
    );
  });
}

/**
 * Promotes the etcd learners that should become voting members. A learner must catch up first, so this
 * function retries until etcd accepts the promotions.
 */
export async function promoteLearners(store: EtcdEndpoints, clock: Clock): Promise<void> {
  await retryUntilAccepted(clock, async () => {
    for (const { id } of learnersToPromote(await membersOf(store))) await promoteById(store, id);
  });
}

/** Removes the etcd member of a server that is leaving or is lost. */
export async function removeMember(store: EtcdEndpoints, name: string, clock: Clock): Promise<void> {
  // A member that is switched off uses up the deadline of the first call, and only the next one goes to another.
  const members = await throughOutages({ clock, timeoutMs: changeTimeoutMs }, () => membersOf(store));
  const gone = members.filter((member) => member.name === name);
  if (gone.length === members.length && gone.length > 0)
    throw new ApiError(
      'Conflict',
      `cannot remove ${name}: it is the only etcd member, so the cluster would be lost`,
    );
  const left = members.filter((member) => member.name !== name);
  // If only learners would remain, promote one first, because etcd cannot work without a voting member.
  if (left.every(({ isLearner }) => isLearner))
    for (const { id } of left.slice(0, 1)) await retryUntilAccepted(clock, () => promoteById(store, id));
  for (const { id } of gone) await retryUntilAccepted(clock, () => removeById(store, id));
  await promoteLearners(store, clock);
}

/**
 * Retries a membership change until etcd accepts it. etcd rejects changes while a member is catching up, and
 * shortly after a previous change.
 */
async function retryUntilAccepted(clock: Clock, change: () => Promise<unknown>): Promise<void> {
  await throughOutages({ clock, timeoutMs: changeTimeoutMs }, change);
}
