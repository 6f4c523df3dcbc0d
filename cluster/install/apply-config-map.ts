/** Writes a server's keys to a ConfigMap, and keeps those of other field managers. */
import { ConfigMap } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';

export async function applyConfigMap(
  client: Pick<Client, 'patch'>,
  { metadata, data }: Pick<ConfigMap, 'metadata'> & { data: object },
  fieldManager = 'gantry-server',
): Promise<void> {
  const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata, data };
  await client.patch(ConfigMap, metadata, { type: 'apply', body, fieldManager, force: true });
}
