/**
 * Maintains a ConfigMap that lists the etcd members, so that a joining server can find them. Each server
 * publishes its own address there. Only administrators can read the ConfigMap. The addresses alone grant no
 * access, because etcd requires a certificate from its own CA.
 */
import {
  memberKeyPrefix,
  storeRecord as metadata,
  serversInRecord,
} from '../../api/kinds/control-plane/control-plane.ts';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { StoreMember } from '../etcd/store-member.ts';
import { applyConfigMap } from './apply-config-map.ts';

export interface StoreDirectory {
  /** The root certificate of the etcd CA, as PEM. */
  authority: string;
  members: StoreMember[];
}

export async function publishMember(
  client: Pick<Client, 'patch'>,
  { name, address }: StoreMember,
  authority: string,
): Promise<void> {
  const data = { authority, [`${memberKeyPrefix}${name}`]: address };
  await applyConfigMap(client, { metadata, data }, `gantry-server-${name}`);
}

export async function forgetMember(client: Pick<Client, 'patch'>, name: string): Promise<void> {
  const body = { data: { [`${memberKeyPrefix}${name}`]: null } };
  await client.patch(ConfigMap, metadata, { type: 'merge', body });
}

/** Reads the etcd member list. Throws ApiError Conflict if the cluster does not run its own etcd. */
export async function storeDirectory(client: Pick<Client, 'get'>): Promise<StoreDirectory> {
  const found = await client.get(ConfigMap, metadata).catch(undefinedIfNotFound);
  if (!found)
    throw new ApiError(
      'Conflict',
      "other servers cannot join this cluster, because it keeps its data in the embedded store or an external etcd (set with --store). Servers can join only if Gantry manages etcd, which is the default for 'gantry server'; 'gantry store move' copies the data between stores",
    );
  const { data = {} } = found;
  return { authority: data['authority'] ?? '', members: serversInRecord(data) };
}
