/** Makes this machine's agent terminate its tasks gracefully, before the machine leaves its cluster or shuts down. */
import { execa } from 'execa';
import { needsForce } from '../../api/kinds/disruptions/drain-rules.ts';
import { Node, Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import type { Client } from '../../client/client.ts';
import { connect } from '../../client/http-client.ts';
import { poll } from '../../lib/poll.ts';
import { agentComponentName } from '../component.ts';
import { signal } from '../host/process-identity.ts';
import { readComponents } from '../supervisor.ts';
import type { MachineContext } from './machine-context.ts';
import { kubeconfigIn, readMachine } from './machine-home.ts';
import { usesSystemd } from './start-supervisor.ts';

type Context = Pick<MachineContext, 'home' | 'clock'>;

const pollMs = 200;
const deadlineMs = 5000;
/** More than the agent's default grace period, and well below the 90 seconds that systemd gives a unit to stop. */
const shutdownTimeoutMs = 40_000;

/**
 * Triggers a graceful node shutdown and waits for it. Tasks terminate in order, each with its grace period,
 * and are replaced on other nodes.
 */
export async function shutDownTasks(
  client: Client,
  { name, timeoutMs }: { name: string; timeoutMs: number },
  { home, clock }: Context,
): Promise<void> {
  const agent = (await readComponents(home)).parts[agentComponentName(name)];
  if (!agent || !signal(agent, 'SIGPWR')) return;
  const haveEnded = async (): Promise<boolean> => (await unfinishedTasks(client, name)).length === 0;
  await poll(haveEnded, { clock, intervalMs: pollMs, timeoutMs });
}

/**
 * Terminates the tasks if systemd is shutting the machine down and its node is drained. The containers are outside
 * Gantry's unit, so systemd would signal them only after the network is down, and then wait for 90 seconds.
 */
export async function shutDownDrainedNode(context: Context): Promise<void> {
  const { home } = context;
  const machine = await readMachine(home);
  if (!machine?.agent || !usesSystemd(home)) return;
  if ((await execa('systemctl', ['is-system-running'], { reject: false })).stdout !== 'stopping') return;
  const { name } = machine;
  const client = connect(await loadClusterConfig([kubeconfigIn(home, 'node')]), { deadlineMs });
  try {
    if (isDrained(await client.get(Node, { name }), await unfinishedTasks(client, name)))
      await shutDownTasks(client, { name, timeoutMs: shutdownTimeoutMs }, context);
  } finally {
    client.close();
  }
}

/** A terminated task never runs again, so a task without a controller must stay to be restarted after the boot. */
export function isDrained({ spec }: Pick<Node, 'spec'>, tasks: readonly Task[]): boolean {
  return spec.unschedulable === true && !tasks.some(needsForce);
}

async function unfinishedTasks(client: Client, node: string): Promise<Task[]> {
  const { items } = await client.list(Task, { fieldSelector: `spec.nodeName=${node}` });
  return items.filter(({ status }) => !isTerminal(status.phase));
}
