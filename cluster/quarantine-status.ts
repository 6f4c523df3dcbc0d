/** Lists the objects and namespaces that are in quarantine (client/quarantine), for `gantry status`. */
import type { Lease } from '../api/kinds/resources.ts';
import type { Client } from '../client/client.ts';
import {
  groupMessage,
  groupOf,
  holdsCurrentObject,
  holdsGroup,
  recordMessage,
  recordOf,
} from '../client/quarantine/records.ts';

/**
 * Returns a message for each object and namespace that is still quarantined. `leases` are the Leases in
 * kube-system.
 */
export async function quarantineMessages(
  client: Client,
  leases: readonly Lease[],
  nowMs: number,
): Promise<string[]> {
  const records = leases.flatMap((lease) => recordOf(lease) ?? []);
  const objects = await Promise.all(
    records.map(async (record) =>
      (await holdsCurrentObject(client, record, nowMs)) ? [recordMessage(record)] : [],
    ),
  );
  const groups = [...Map.groupBy(records, groupOf).values()].filter((group) => holdsGroup(group, nowMs));
  return [...objects.flat(), ...groups.map(groupMessage)];
}
