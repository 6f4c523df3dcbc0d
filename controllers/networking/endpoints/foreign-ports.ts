/**
 * Prevents a Service from exposing a host port that belongs to another namespace. A task on the host network
 * has the same address as its node. A Service that selects such a task could therefore target any port on
 * that node. To prevent this, a port is left out of the Service's endpoints if a running task in another
 * namespace declares that port on the node. Pure functions.
 */
import type { Task } from '../../../api/kinds/resources.ts';
import { taskAddresses } from '../../../api/kinds/tasks/task-address.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { hostPortsConflict, taskHostPorts } from '../../../api/kinds/tasks/task-request.ts';

/**
 * An index function that groups tasks by node. Returns a list with the task's node name if the task uses the
 * host network or host ports. Otherwise returns an empty list.
 */
export function sharedNodeOf(task: Task): string[] {
  const { nodeName, hostNetwork = true } = task.spec;
  return nodeName !== undefined && (hostNetwork || taskHostPorts(task.spec).length > 0) ? [nodeName] : [];
}

/**
 * Returns whether traffic to `task` on this port would really reach a task in another namespace, so that a
 * Service must not publish the port. This can happen if `task` uses the host network, and the other task
 * declares the port as a host port on the same node. `neighbours` lists the tasks on that node.
 */
export function isForeignPort(
  task: Task,
  { port, protocol }: { port?: number; protocol?: string },
  neighbours: () => readonly Task[],
): boolean {
  if (task.spec.hostNetwork === false) return false;
  const keys = taskAddresses(task).map((address) => `${protocol}/${port}@${address}`);
  const declares = ({ spec }: Task): boolean =>
    taskHostPorts(spec).some((declared) => keys.some((key) => hostPortsConflict(declared, key)));
  if (declares(task)) return false;
  // Another task on the node can own the port only while it is running. A Pending task may declare the port,
  // but be unable to start because `task` is already listening on it. Traffic to the port then does reach
  // `task`, so the Service must keep publishing the port.
  const hasStarted = ({ status }: Task): boolean => status.phase !== 'Pending' && !isTerminal(status.phase);
  return neighbours().some(
    (other) => other.metadata.namespace !== task.metadata.namespace && hasStarted(other) && declares(other),
  );
}
