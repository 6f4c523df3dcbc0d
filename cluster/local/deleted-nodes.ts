/**
 * Re-registers the deleted nodes of a local cluster. When a Node object is deleted, the node's agent does not
 * register again until the agent restarts. `gantry up` therefore restarts the agents of deleted nodes.
 */
import { Node } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { terminate } from '../host/process-identity.ts';
import type { ComponentsRecord } from '../supervisor.ts';
import { type ClusterRecord, ownNodes } from './cluster-home.ts';

const graceMs = 10_000;

/**
 * Lets `gantry up` bring back Node objects that were deleted. A node agent registers its Node at startup, so
 * this function terminates the agents of the missing Nodes, and the supervisor starts them again.
 *
 * Only agents that were running before `gantry up` began (`before`) are terminated. Newer ones may simply not
 * have registered yet.
 */
export async function reregisterNodes(
  client: Client,
  record: ClusterRecord,
  { before, clock }: { before: ComponentsRecord; clock: Clock },
): Promise<void> {
  const present = new Set((await client.list(Node)).items.map(({ metadata }) => metadata.name));
  // Skip nodes provisioned by node pools, because their pool manages them.
  const agents = ownNodes(record).flatMap(({ name }) =>
    present.has(name) ? [] : (before.parts[`node-${name}`] ?? []),
  );
  await Promise.all(agents.map((agent) => terminate(agent, graceMs, clock)));
}
