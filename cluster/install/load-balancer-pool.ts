/**
 * Stores the load balancer address pool in a ConfigMap, so that the controllers on any server can read it
 * when they become leader.
 */
import { poolRecord } from '../../api/kinds/services/load-balancer.ts';
import type { Client } from '../../client/client.ts';
import { poolOfFlag } from '../../controllers/networking/load-balancer/address-pool.ts';
import { applyConfigMap } from './apply-config-map.ts';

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
  await applyConfigMap(client, { metadata: poolRecord, data: { addresses } });
}
