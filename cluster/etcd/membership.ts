/**
 * Adds and removes members of the store while it runs. Every function may be called again after it was cut off.
 *
 *   const joining = await addMember(store, member);                 // on the new server, which is not started yet
 *   … start etcd with memberArgs(member, { …, joining }) …
 *   await giveVotes(store, clock);
 */
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import type { EtcdEndpoints } from '../../api/store/etcd-endpoints.ts';
import {
  decideVotes,
  type KnownMember,
  membersOf,
  probeMembers,
  promoteById,
  removeById,
} from '../../api/store/etcd-members.ts';
import { type Clock, sleep } from '../../lib/clock.ts';
import { decideJoining } from './decide-members.ts';
import { peerUrl, type StoreMember } from './store-member.ts';

const pauseMs = 200;
/** A learner first gets a copy of everything. */
const patienceMs = 120_000;

/**
 * For a member without data: a new one, one that has lost its disk, or one in the place of a dead machine of that name. Gives
 * what it is to be started with. Throws ApiError Conflict if the member that it would replace is running.
 */
export async function addMember(store: EtcdEndpoints, member: StoreMember, clock: Clock): Promise<string> {
  const wanted = { name: member.name, peerUrl: peerUrl(member) };
  await untilTaken(clock, async () => {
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
      ? `a server named ${name} is running at ${running.endpoint}: choose another --node-name, or run 'gantry leave' there first`
      : `etcd still has ${address} as the address of server ${running.name}, which is running at ${running.endpoint}: run 'gantry server' there to update it, then join again`,
  );
}

/** After a change of the member's address. The other members keep dialing the old one until then. */
export async function updatePeerUrl(store: EtcdEndpoints, member: StoreMember, clock: Clock): Promise<void> {
  await untilTaken(clock, async () => {
    const known = (await membersOf(store)).find(({ name }) => name === member.name);
    if (!known || known.peerUrl === peerUrl(member)) return;
    await store.write((client, options) =>
      client.cluster.memberUpdate({ ID: known.id, peerURLs: [peerUrl(member)] }, options),
    );
  });
}

/** Resolves when the members that are to have a vote have one: when these have all data. */
export async function giveVotes(store: EtcdEndpoints, clock: Clock): Promise<void> {
  await untilTaken(clock, async () => {
    for (const { id } of decideVotes(await membersOf(store))) await promoteById(store, id);
  });
}

/** Of a server that leaves or is lost. */
export async function removeMember(store: EtcdEndpoints, name: string, clock: Clock): Promise<void> {
  const members = await membersOf(store);
  const gone = members.filter((member) => member.name === name);
  if (gone.length === members.length && gone.length > 0)
    throw new ApiError('Conflict', `${name} is the only member of the store: without it the cluster is lost`);
  const left = members.filter((member) => member.name !== name);
  // Nobody else has a vote yet: without one the store would stand still.
  if (left.every(({ isLearner }) => isLearner))
    for (const { id } of left.slice(0, 1)) await untilTaken(clock, () => promoteById(store, id));
  for (const { id } of gone) await untilTaken(clock, () => removeById(store, id));
  await giveVotes(store, clock);
}

/** etcd refuses a change while a member is not in step, or the one before it has just been made. */
async function untilTaken(clock: Clock, change: () => Promise<unknown>): Promise<void> {
  const deadlineMs = clock.monotonicMs() + patienceMs;
  for (;;) {
    try {
      await change();
      return;
    } catch (error) {
      const mayPass = hasReason(error, 'ServiceUnavailable', 'Timeout');
      if (!mayPass || clock.monotonicMs() > deadlineMs) throw error;
    }
    await sleep(clock, pauseMs);
  }
}
