/** Addresses for load balancers, on record for the controllers of all servers: whichever leads knows them. */
import { ConfigMap } from '../../api/kinds/resources.ts';
import { poolRecord } from '../../api/kinds/services/load-balancer.ts';
import type { Client } from '../../client/client.ts';
import { poolOfFlag } from '../../controllers/load-balancer/address-pool.ts';

/** Throws ApiError BadRequest naming the flag. Not said again, they stay as they were. */
export function refuseBadPool(addresses: string | undefined): void {
  poolOfFlag(addresses);
}

export async function tellPool(client: Pick<Client, 'patch'>, addresses: string | undefined): Promise<void> {
  if (addresses === undefined) return;
  const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: poolRecord, data: { addresses } };
  await client.patch(ConfigMap, poolRecord, {
    type: 'apply',
    body,
    fieldManager: 'gantry-server',
    force: true,
  });
}
