/**
 * The scheduling result for one node: its offers, the tasks that consume them, and the ports assigned to each
 * task.
 */
import type { Offer } from '../../client/framework/offer.ts';
import type { TaskRequest } from './task-request.ts';

export interface Assignment<Task extends TaskRequest = TaskRequest> {
  node: string;
  /** All unused Mesos resource offers for the node. The assigned tasks consume these offers together. */
  offers: Offer[];
  tasks: Assigned<Task>[];
}

/**
 * A submitted task after the scheduler has assigned it to a node. In the submitted task, `ports` is how many
 * ports it needs. Here, `ports` lists the assigned port numbers.
 */
export type Assigned<Task extends TaskRequest = TaskRequest> = Omit<Task, 'ports'> & { ports: number[] };

export function assignmentsOf<Task extends TaskRequest>(
  byNode: ReadonlyMap<string, readonly Task[]>,
  take: (node: string) => Offer[],
): Assignment<Task>[] {
  return [...byNode].map(([node, tasks]) => {
    const offers = take(node);
    const free = portsOf(offers);
    return { node, offers, tasks: tasks.map((task) => ({ ...task, ports: taken(free, task.ports ?? 0) })) };
  });
}

function* portsOf(offers: readonly Offer[]): Generator<number, void> {
  for (const { ports = [] } of offers)
    for (const { begin, end } of ports) for (let port = begin; port <= end; port++) yield port;
}

/**
 * Assigns the next `count` free ports to a task. There are always enough, because the scheduler treats the
 * number of ports as a resource, and has already checked that the task fits.
 */
function taken(free: Iterator<number, void>, count: number): number[] {
  return Array.from({ length: count }, () => free.next().value ?? 0);
}
