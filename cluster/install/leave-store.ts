/** Takes a server's member out of the store that it shares with others. */

import { hasReason } from '../../api/meta/api-error.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import type { Client } from '../../client/client.ts';
import { connect } from '../../client/http-client.ts';
import { removeMember } from '../etcd/membership.ts';
import { addressIn, clientEndpoint, type StoreMember } from '../etcd/store-member.ts';
import { withEtcd } from './etcd-access.ts';
import type { MachineContext } from './machine-context.ts';
import { kubeconfigIn, type MachineHome, type MachineRecord } from './machine-home.ts';
import { readSavedMembers } from './saved-members.ts';
import { forgetMember, storeDirectory } from './store-directory.ts';

/** Of the cluster without this machine; none: it ends with it. Throws what the client throws when nobody can tell. */
export async function otherMembers(
  home: MachineHome,
  { name, server }: MachineRecord,
): Promise<StoreMember[]> {
  if (!server?.member) return [];
  // Its own API server no longer runs.
  if (server.member.isRemoved) {
    const { peers = [] } = (await readSavedMembers(home)) ?? {};
    return peers.map((peer) => ({ name: peer.name, address: addressIn(peer.peerUrl) }));
  }
  return asAdmin(home, async (client) => {
    const { members } = await storeDirectory(client).catch((error: unknown) => {
      // The only server, which was cut off before it told of its store.
      if (hasReason(error, 'Conflict')) return { members: [] };
      throw error;
    });
    return members.filter((member) => member.name !== name);
  });
}

export async function leaveStore(
  { name, server }: MachineRecord,
  others: readonly StoreMember[],
  { home, clock }: Pick<MachineContext, 'home' | 'clock'>,
): Promise<void> {
  // A member of this name is then its replacement.
  if (server?.member?.isRemoved) return;
  // First: without its member, the API server of this machine answers nothing.
  await asAdmin(home, (client) => forgetMember(client, name));
  await withEtcd({ home, clock }, others.map(clientEndpoint), (etcd) => removeMember(etcd, name, clock));
}

async function asAdmin<T>(home: MachineHome, act: (client: Client) => Promise<T>): Promise<T> {
  const client = connect(await loadClusterConfig([kubeconfigIn(home, 'admin')]));
  return act(client).finally(() => client.close());
}
