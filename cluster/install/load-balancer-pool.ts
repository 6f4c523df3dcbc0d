/**
 * Stores the load balancer address pool in a ConfigMap, so that the controllers on any server can read it
 * when they become leader.
 */
import { ConfigMap } from '../../api/kinds/resources.ts';
import { poolRecord } from '../../api/kinds/services/load-balancer.ts';
import type { Client } from '../../client/client.ts';
import { poolOfFlag } from '../../controllers/networking/load-balancer/address-pool.ts';

/**
 * Validates the address pool flag, and throws ApiError BadRequest if it is invalid. An omitted flag is valid
 * and keeps the saved pool.
 */
export function validateAddressPool(addresses: string | undefined): void {
  poolOfFlag(addresses);
}

export async function saveAddressPool(
  client: Pick<Client, 'patch'>,
  addresses: string | undefined,
): Promise<void> {
  if (addresses === undefined) return;
  const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: poolRecord, data: { addresses } };
  await client.patch(ConfigMap, poolRecord, {
    type: 'apply',
    body,
    fieldManager: 'gantry-server',
    force: true,
  });
}
