/**
 * Where the store of several servers is, for the next one that joins: each tells its own address. Only administrators read
 * it; who has no certificate of the store's authority gains nothing by it.
 */
import {
  memberKeyPrefix,
  storeRecord as metadata,
  serversInRecord,
} from '../../api/kinds/control-plane/control-plane.ts';
import { ConfigMap } from '../../api/kinds/resources.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { StoreMember } from '../etcd/store-member.ts';

export interface StoreDirectory {
  /** PEM: the root that all members trust. */
  authority: string;
  members: StoreMember[];
}

export async function tellMember(
  client: Pick<Client, 'patch'>,
  { name, address }: StoreMember,
  authority: string,
): Promise<void> {
  const data = { authority, [`${memberKeyPrefix}${name}`]: address };
  const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata, data };
  const fieldManager = `gantry-server-${name}`;
  await client.patch(ConfigMap, metadata, { type: 'apply', body, fieldManager, force: true });
}

export async function forgetMember(client: Pick<Client, 'patch'>, name: string): Promise<void> {
  const body = { data: { [`${memberKeyPrefix}${name}`]: null } };
  await client.patch(ConfigMap, metadata, { type: 'merge', body });
}

/** Throws ApiError Conflict where the servers that are there share no store. */
export async function storeDirectory(client: Pick<Client, 'get'>): Promise<StoreDirectory> {
  try {
    const { data = {} } = await client.get(ConfigMap, metadata);
    return { authority: data['authority'] ?? '', members: serversInRecord(data) };
  } catch (error) {
    if (!hasReason(error, 'NotFound')) throw error;
    throw new ApiError(
      'Conflict',
      "the cluster's first server keeps its data where no other server can join: in files of its own, or in an etcd that was there ('gantry store move' takes them elsewhere)",
      {},
      error,
    );
  }
}
