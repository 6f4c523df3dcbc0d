/**
 * Re-registers a node that was deleted or removed. Its agent does not register again until it restarts, so
 * `gantry server` and `gantry join` restart it.
 */
import { Node } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { terminate } from '../host/process-identity.ts';
import type { ComponentsRecord } from '../supervisor.ts';
import { agentComponentName } from './machine-components.ts';
import type { MachineRecord } from './machine-home.ts';

const graceMs = 10_000;

/**
 * Terminates the node agent if its Node no longer exists, so that the supervisor restarts it. `before` lists
 * the components that were running when the command started.
 */
export async function reregisterNode(
  client: Pick<Client, 'get'>,
  machine: MachineRecord,
  { before, clock }: { before: ComponentsRecord; clock: Clock },
): Promise<void> {
  const agent = before.parts[agentComponentName(machine)];
  if (!agent || !machine.agent) return;
  try {
    await client.get(Node, { name: machine.name });
  } catch (error) {
    if (!hasReason(error, 'NotFound')) throw error;
    await terminate(agent, graceMs, clock);
  }
}
