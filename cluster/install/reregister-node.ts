/**
 * Registers this machine's node again after its Node object was deleted. `gantry server` and `gantry join` do
 * this by restarting the node agent, because the agent registers its node only at startup.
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
 * Brings back this machine's Node object if it was deleted. The node agent registers its Node at startup, so
 * this function terminates the agent, and the supervisor starts it again.
 *
 * Only an agent that was running before the current CLI command (`before`) is terminated. A newer one may
 * simply not have registered yet.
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
