/** Lets `gantry up`, `gantry server` and `gantry join` bring back Node objects that were deleted. */
import { Node } from '../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../api/meta/api-error.ts';
import type { Client } from '../client/client.ts';
import type { Clock } from '../lib/clock.ts';
import { agentComponentName } from './component.ts';
import { terminate } from './host/process-identity.ts';
import type { ComponentsRecord } from './supervisor.ts';
import { throughOutages } from './through-outages.ts';

const graceMs = 10_000;

/**
 * A node agent registers its Node only at startup, so this function terminates the agents of the missing
 * Nodes, and the supervisor starts them again.
 *
 * Only agents that were running before the command began (`before`) are terminated. Newer ones may simply not
 * have registered yet.
 */
export async function reregisterNodes(
  client: Pick<Client, 'get'>,
  nodes: readonly string[],
  { before, clock, timeoutMs }: { before: ComponentsRecord; clock: Clock; timeoutMs: number },
): Promise<void> {
  const reregister = async (name: string): Promise<void> => {
    const agent = before.parts[agentComponentName(name)];
    if (agent && !(await client.get(Node, { name }).catch(undefinedIfNotFound)))
      await terminate(agent, graceMs, clock);
  };
  await throughOutages({ clock, timeoutMs }, () => Promise.all(nodes.map(reregister)));
}
