/**
 * Handles scheduler calls that target executors (SHUTDOWN, MESSAGE), and builds FAILURE events for executors.
 */
import { Task } from '../../api/kinds/resources.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Change } from '../../client/informer.ts';
import type { SchedulerCall, SchedulerEvent, Value } from '../../client/mesos/messages.ts';
import { objectPath } from '../../client/resource-path.ts';
import { executorName } from '../tasks/executor-draft.ts';
import { originOf } from '../tasks/origin.ts';
import type { ClusterCache } from './cluster-cache.ts';
import type { Session } from './session.ts';

interface Context {
  cluster: ClusterCache;
  client: Client;
}

interface Address {
  executor_id: Value;
  agent_id: Value;
}

/**
 * Handles a Mesos SHUTDOWN call by deleting the Task object that represents the executor itself. The node
 * agent sees the deletion, and asks the executor to stop all the work that it runs and then exit.
 */
export async function shutDownExecutor(
  { cluster, client }: Context,
  { framework }: Session,
  { shutdown }: SchedulerCall,
): Promise<void> {
  const executor = shutdown && ownExecutor(cluster, framework, shutdown);
  if (!executor) return;
  const { namespace, name, uid } = executor.metadata;
  await client
    .delete(Task, { namespace, name }, { preconditions: { uid } })
    .catch(undefinedIf('NotFound', 'Conflict'));
}

/**
 * Forwards a message from a framework's scheduler to one of the framework's executors. Delivery is best
 * effort.
 */
export async function sendToExecutor(
  { cluster, client }: Context,
  { framework }: Session,
  { message }: SchedulerCall,
): Promise<void> {
  const executor = message && ownExecutor(cluster, framework, message);
  if (!executor) return;
  await client.raw(messagesPath(executor.metadata), { method: 'POST', body: { data: message.data } });
}

export function messagesPath({ namespace = '', name }: { namespace?: string; name: string }): string {
  return objectPath(Task, { namespace, name }, 'messages');
}

/**
 * Finds the task that runs an executor. Only this framework's tasks are searched, because a task of another
 * framework can have the same name.
 */
function ownExecutor(
  cluster: ClusterCache,
  framework: Session['framework'],
  { executor_id, agent_id }: Address,
): Task | undefined {
  const name = executorName(framework, executor_id.value, agent_id.value);
  return cluster.executorsOf(framework).find(({ metadata }) => metadata.name === name);
}

/**
 * Returns a Mesos FAILURE event if this change to a Task means that an executor has terminated. Each
 * termination yields exactly one event.
 */
export function failureIn(change: Change<Task>): Extract<SchedulerEvent, { type: 'FAILURE' }> | undefined {
  const { object } = change;
  const origin = originOf(object);
  if (!object.spec.executorOf || !origin || change.type === 'added') return undefined;
  const hadEnded = isTerminal((change.type === 'updated' ? change.old : object).status.phase);
  if (hadEnded || (change.type === 'updated' && !isTerminal(object.status.phase))) return undefined;
  const exitCode = object.status.containerStatuses?.[0]?.state.terminated?.exitCode;
  return {
    type: 'FAILURE',
    failure: {
      agent_id: { value: origin.agent },
      executor_id: { value: origin.executor ?? '' },
      ...(exitCode === undefined ? {} : { status: waitStatus(exitCode) }),
    },
  };
}

/**
 * Converts an exit code to a wait(2) status. If a signal killed the process, Gantry's exit code is 128 plus
 * the signal number, as in a shell.
 */
function waitStatus(exitCode: number): number {
  return exitCode > 128 ? exitCode - 128 : exitCode * 256;
}
