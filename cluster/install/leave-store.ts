/** Removes a departing server's member from the etcd cluster. */

import { hasReason } from '../../api/meta/api-error.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import type { Client } from '../../client/client.ts';
import { withClient } from '../../client/http-client.ts';
import { removeMember } from '../etcd/membership.ts';
import { addressIn, clientEndpoint, type StoreMember } from '../etcd/store-member.ts';
import { withEtcd } from './etcd-access.ts';
import type { MachineContext } from './machine-context.ts';
import { kubeconfigIn, type MachineHome, type MachineRecord } from './machine-home.ts';
import { readSavedMembers } from './saved-members.ts';
import { forgetMember, storeDirectory } from './store-directory.ts';

/**
 * Returns the etcd members of the other control plane servers. An empty list means that this machine is the
 * only server. Throws the API client's error if the API server is unreachable.
 */
export async function otherMembers(
  home: MachineHome,
  { name, server }: MachineRecord,
): Promise<StoreMember[]> {
  if (!server?.member) return [];
  // If this server was already removed from etcd, it no longer runs an API server to query. Use the etcd
  // member list that is saved on disk instead.
  if (server.member.isRemoved) {
    const { peers = [] } = (await readSavedMembers(home)) ?? {};
    return peers.map((peer) => ({ name: peer.name, address: addressIn(peer.peerUrl) }));
  }
  return asAdmin(home, async (client) => {
    const { members } = await storeDirectory(client).catch((error: unknown) => {
      // Conflict means that the ConfigMap that lists the etcd members does not exist. That happens if this is
      // the only server and its setup was interrupted, so report no other members.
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
  // Do nothing if this server was already removed from etcd. Members are removed by name, so a second removal
  // could hit a replacement server that reuses this server's name.
  if (server?.member?.isRemoved) return;
  // Remove this server from the cluster's list of servers before removing its etcd member. The list is
  // updated through the local API server, which stops responding once its etcd member is removed.
  await asAdmin(home, (client) => forgetMember(client, name));
  await withEtcd({ home, clock }, others.map(clientEndpoint), (etcd) => removeMember(etcd, name, clock));
}

export async function asAdmin<T>(home: MachineHome, act: (client: Client) => Promise<T>): Promise<T> {
  return withClient(await loadClusterConfig([kubeconfigIn(home, 'admin')]), act);
}
