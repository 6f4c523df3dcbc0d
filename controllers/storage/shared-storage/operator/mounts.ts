/** Lists and evicts the mounts of shared volumes. Ceph calls a mount a client session. */
import { sessionNodeKey } from '../../../../api/kinds/storage/shared-storage.ts';
import { fileSystem } from '../ceph-config.ts';
import { type Ceph, type CephStatus, query } from './ceph.ts';

/** An entry of `client ls`. */
export interface Session {
  id: number;
  /** The client's name and address, separated by a space. */
  inst: string;
  client_metadata: Record<string, string>;
}

export interface Mount {
  id: number;
  address: string;
  node: string;
  volume: string;
}

const clientCommand = ['tell', `mds.${fileSystem}:0`, 'client'];

/** Throws during a failover, because a metadata server that is not active yet may not know every mount. */
export async function listMounts(ceph: Ceph): Promise<Mount[]> {
  const server = await activeServer(ceph);
  const sessions = await query<Session[]>(ceph, ...clientCommand, 'ls');
  if ((await activeServer(ceph)) !== server) throw new Error("Ceph's metadata server has just changed");
  return sessions.flatMap(({ id, inst, client_metadata: { [sessionNodeKey]: node, entity_id = '' } }) =>
    node === undefined ? [] : [{ id, address: inst.slice(inst.indexOf(' ') + 1), node, volume: entity_id }],
  );
}

/**
 * Blocklists the mount, so that the OSDs refuse its writes, and then evicts it. The eviction releases its files to
 * other mounts, and makes those mounts wait until the OSDs that they use have the updated blocklist.
 */
export async function evictMount(ceph: Ceph, { id, address }: Mount): Promise<void> {
  await ceph('osd', 'blocklist', 'add', address);
  await ceph(...clientCommand, 'evict', `id=${id}`);
}

async function activeServer(ceph: Ceph): Promise<number> {
  const [server] = (await query<CephStatus>(ceph, 'status')).fsmap.by_rank;
  if (server?.status !== 'up:active') throw new Error('Ceph has no active metadata server');
  return server.gid;
}
