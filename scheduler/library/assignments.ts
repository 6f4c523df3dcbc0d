/**
 * The scheduling result for one node: its offers, the tasks that consume them, and the ports assigned to each
 * task.
 */
import type { Offer } from '../../client/framework/offer.ts';
import type { TaskRequest } from './task-request.ts';

export interface Assignment<Task extends TaskRequest = TaskRequest> {
  node: string;
  /** All outstanding offers for the node. They are consumed together. */
  offers: Offer[];
  tasks: Assigned<Task>[];
}

/**
 * A task that the library's caller submitted, after it has been assigned to a node. `ports` holds the
 * assigned port numbers instead of the requested number of ports.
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
