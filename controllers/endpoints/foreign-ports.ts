/**
 * A task on the network of its node has the node's address, so a Service could name any port of the node as its target. Such a port is
 * left out of the endpoints while a task of another namespace has declared it and runs. Pure.
 */
import type { Task } from '../../api/kinds/resources.ts';
import { taskAddresses } from '../../api/kinds/tasks/task-address.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { areSamePort, taskHostPorts } from '../../api/kinds/tasks/task-request.ts';

/** For an index: the node of a task that shares its network or has some of its ports. */
export function sharedNodeOf(task: Task): string[] {
  const { nodeName, hostNetwork = true } = task.spec;
  return nodeName !== undefined && (hostNetwork || taskHostPorts(task.spec).length > 0) ? [nodeName] : [];
}

/** `neighbours`: the tasks on the task's node. */
export function isForeignPort(
  task: Task,
  { port, protocol }: { port?: number; protocol?: string },
  neighbours: () => readonly Task[],
): boolean {
  if (task.spec.hostNetwork === false) return false;
  const keys = taskAddresses(task).map((address) => `${protocol}/${port}@${address}`);
  const declares = ({ spec }: Task): boolean =>
    taskHostPorts(spec).some((declared) => keys.some((key) => areSamePort(declared, key)));
  if (declares(task)) return false;
  // A task that waits because the port is in use must not take it from the one that listens there.
  const hasStarted = ({ status }: Task): boolean => status.phase !== 'Pending' && !isTerminal(status.phase);
  return neighbours().some(
    (other) => other.metadata.namespace !== task.metadata.namespace && hasStarted(other) && declares(other),
  );
}
