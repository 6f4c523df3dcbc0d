/**
 * Allocates host ports for tasks that request any free port. As in Borg, ports are a resource. The port is
 * chosen in the transaction that binds the task, using the node's record of allocated resources. Two tasks on
 * a node therefore never get the same port.
 *
 * A task's preferred port is derived from its job. The tasks of a job thus usually get the same port on every
 * node, and fit in one EndpointSlice. The preferred port changes with each new attempt to run the task, in
 * case the previous port was in use.
 */
import { createHash } from 'node:crypto';
import type { Task } from '../../kinds/tasks/task.ts';
import {
  dynamicHostPorts,
  hostPortKey,
  requestsDynamicPort,
  withoutAddress,
} from '../../kinds/tasks/task-request.ts';
import type { Allocation } from './allocation.ts';

/**
 * Returns the task with each `hostPort: 0` replaced by a free port. Returns undefined if the node has no free
 * port left.
 *
 * The search for a port starts at a hash of the task's namespace and job. If several nodes share one machine,
 * pass a different `apart` string for each node. The string is added to the hash input, so that those nodes
 * choose different ports.
 */
export function withAllocatedPorts(task: Task, { tasks }: Allocation, apart?: string): Task | undefined {
  const { containers, initContainers = [] } = task.spec;
  if (![...containers, ...initContainers].some(({ ports = [] }) => ports.some(requestsDynamicPort)))
    return task;
  const taken = new Set(Object.values(tasks).flatMap(({ ports }) => ports.map(withoutAddress)));
  const choices = candidates(task, apart);
  let isShort = false;
  // A task can ask for thousands of ports, so each search continues where the last one ended.
  const positions = new Map<string, number>();
  const anyPort = (protocol: string): number => {
    let at = positions.get(protocol) ?? 0;
    while (at < choices.length && taken.has(`${protocol}/${choices[at]}`)) at++;
    positions.set(protocol, at);
    const found = choices[at];
    isShort ||= found === undefined;
    return found ?? 0;
  };
  const allocate = <C extends Task['spec']['containers'][number]>(container: C): C => ({
    ...container,
    ...(container.ports
      ? {
          ports: container.ports.map((port) => {
            if (!requestsDynamicPort(port)) return port;
            const allocated = { ...port, hostPort: anyPort(port.protocol) };
            taken.add(withoutAddress(hostPortKey(allocated)));
            return allocated;
          }),
        }
      : {}),
  });
  const spec = {
    ...task.spec,
    containers: containers.map(allocate),
    ...(task.spec.initContainers ? { initContainers: initContainers.map(allocate) } : {}),
  };
  return isShort ? undefined : { ...task, spec };
}

/**
 * Returns all ports that can be assigned automatically, in the order in which to try them. The starting port
 * is a hash of the task's namespace and job name. The tasks of a job therefore usually get the same port on
 * every node, and can share one EndpointSlice.
 */
function candidates({ metadata, spec }: Task, apart = ''): number[] {
  const { first, count } = dynamicHostPorts;
  const owner = `${metadata.namespace}/${spec.job ?? metadata.name}${apart}`;
  // Each retry of the task starts its search for a free host port far from where the previous attempt
  // started. The previous attempt may have failed because another process held the port, and such a process
  // often holds the adjacent ports too.
  const start = createHash('sha256').update(owner).digest().readUInt32BE(0) + (spec.attempt ?? 0) * 97;
  return Array.from({ length: count }, (_, step) => first + ((start + step) % count));
}
