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
 * Terminates each node agent whose Node object no longer exists, so that the supervisor restarts the agent.
 * `before` lists the components that were running when the command started. Agents that started later are
 * left alone, because they may not have registered their Node yet.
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
