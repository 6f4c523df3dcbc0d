/** Handlers for the Mesos operator API calls that delete a framework, cordon an agent or drain an agent. */
import { Framework, Node } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { evictTask } from '../../client/evict-task.ts';
import { originOf } from '../tasks/origin.ts';
import type { MasterView } from './master-view.ts';

/** Deletes a framework, which also terminates its tasks. */
export async function teardown(master: MasterView, id: string): Promise<undefined> {
  const { cluster, client } = master.facts;
  const framework = cluster.framework(id);
  if (!framework || !master.canAccess(framework))
    throw new ApiError('BadRequest', `No framework found with ID ${id}`);
  const options = { propagationPolicy: 'Background', preconditions: { uid: id } } as const;
  await client.delete(Framework, framework.metadata, options);
}

/**
 * Cordons an agent, and evicts the tasks that Mesos frameworks launched on it. If a disruption budget blocks
 * an eviction, this function still tries to evict all other tasks, and then throws ApiError.
 */
export async function drain(master: MasterView, agent: string): Promise<undefined> {
  await cordon(master, agent, true);
  const { cluster, client } = master.facts;
  const tasks = cluster.tasksOn(agent).filter((task) => originOf(task) && !isTerminal(task.status.phase));
  let refusal: unknown;
  for (const task of tasks) {
    const preconditions = { uid: task.metadata.uid };
    try {
      await evictTask(client, task, { reason: `node ${agent} is being drained`, preconditions });
    } catch (error) {
      if (!hasReason(error, 'NotFound', 'Conflict')) refusal ??= error;
    }
  }
  if (refusal !== undefined) throw refusal;
}

export async function cordon(master: MasterView, agent: string, unschedulable: boolean): Promise<undefined> {
  const { cluster, client } = master.facts;
  // Check that the node exists first. The caller supplies the Mesos agent ID, and an unchecked ID must not
  // end up as the node name in the path of an API request.
  if (!cluster.nodes.cache.get(agent))
    throw new ApiError('NotFound', `No agent found with ID ${JSON.stringify(agent)}`);
  await client.patch(Node, { name: agent }, { type: 'merge', body: { spec: { unschedulable } } });
}
