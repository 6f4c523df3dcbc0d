/**
 * Helps `gantry server` keep this machine's etcd member in step with the rest of the cluster. Updates the
 * etcd endpoints that the API server uses, registers this server's address, and diagnoses a failed start.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { recoveryAdvice } from '../../api/kinds/control-plane/control-plane.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { diskShortage } from '../../api/store/etcd-disk.ts';
import { hasQuorum, membersOf } from '../../api/store/etcd-members.ts';
import type { Client } from '../../client/client.ts';
import { messageOf } from '../../lib/errors.ts';
import { updatePeerUrl } from '../etcd/membership.ts';
import { addressIn, endpointsInUrl, localEndpoint, storeUrl } from '../etcd/store-member.ts';
import { ComponentFailure } from '../readiness.ts';
import { type OnMachine, withEtcd } from './etcd-access.ts';
import type { MachineHome, MachineRecord } from './machine-home.ts';
import { endpointsOf, readSavedMembers, saveMembers } from './saved-members.ts';
import { forgetMember, publishMember, storeDirectory } from './store-directory.ts';

/**
 * Updates the etcd endpoints in the API server's `--store` URL, using the etcd member list that is saved on
 * disk. Changing the URL restarts the API server. To avoid needless restarts, the URL is updated only if it
 * lists a member that has been removed.
 */
export async function withCurrentPeers(machine: MachineRecord, home: MachineHome): Promise<MachineRecord> {
  const { server } = machine;
  const saved = await readSavedMembers(home);
  if (!server?.member || !saved) return machine;
  const current = endpointsOf(saved.peers);
  const [, ...listed] = endpointsInUrl(server.store);
  if (listed.every((endpoint) => current.includes(endpoint))) return machine;
  const peers = current.map((endpoint) => ({ address: addressIn(endpoint) }));
  return { ...machine, server: { ...server, store: storeUrl([machine, ...peers], home.storePki) } };
}

/**
 * Registers this server's address with etcd, and in the ConfigMap that lists the cluster's servers. Also
 * removes servers from that ConfigMap if they are no longer etcd members.
 */
export async function announceMember(
  client: Client,
  machine: MachineRecord,
  context: OnMachine,
): Promise<void> {
  if (!machine.server?.member) return;
  const endpoints = endpointsInUrl(machine.server.store);
  await publishMember(client, machine, await readFile(join(context.home.storePki, 'ca.crt'), 'utf8'));
  // Read the cluster's published list of servers first, and etcd's members second. The order matters because
  // a joining server becomes an etcd member before it is added to the published list. In the opposite order,
  // a server could join between the two reads. It would then appear in the published list but not among the
  // members, and would wrongly be removed from the list as stale.
  const listed = (await storeDirectory(client)).members;
  const members = await withEtcd(context, endpoints, async (etcd) => {
    await updatePeerUrl(etcd, machine, context.clock);
    return membersOf(etcd);
  });
  for (const { name, address } of listed) {
    // An etcd member has no name until it has started, so match an unnamed member by its address.
    const isMember = members.some((each) =>
      each.name === '' ? addressIn(each.peerUrl) === address : each.name === name,
    );
    if (!isMember) await forgetMember(client, name);
  }
  await saveMembers(context, endpoints);
}

/**
 * Call this when a control plane server did not become ready. Rethrows `error`, and adds the likely cause to
 * its message if one is found.
 */
export async function explainFailure(
  error: unknown,
  machine: MachineRecord,
  context: OnMachine,
): Promise<never> {
  if (!machine.server?.member || !(error instanceof ApiError)) throw error;
  // The member list is saved only after etcd has responded once.
  const saved = await readSavedMembers(context.home);
  const hasPeers = (saved?.peers ?? endpointsInUrl(machine.server.store).slice(1)).length > 0;
  const isStuck = hasPeers && !(await withEtcd(context, [localEndpoint], hasQuorum));
  const cause =
    diskShortage(context.home.store) ??
    (isStuck && `etcd has no quorum: run 'gantry server' on the other servers; ${recoveryAdvice}`);
  if (!cause) throw error;
  const logTail = error instanceof ComponentFailure ? error.logTail : '';
  throw new ComponentFailure('etcd', `${messageOf(error).trimEnd()}\n${cause}`, logTail);
}
