/** Detects a backend whose ready tasks do not listen on the Service's target port. Pure functions. */
import { isDeepStrictEqual } from 'node:util';
import type { Task } from '../../../api/kinds/resources.ts';
import { closedPortReason } from '../../../api/kinds/tasks/listening-ports.ts';
import type { Change } from '../../../client/informer.ts';
import type { Problem, Server } from './routes.ts';

/** Returns a problem if no server's task listens on its port, or undefined if any of them might. */
export function closedPortProblem(
  servers: ReadonlyMap<string, Server>,
  taskNamed: (name: string) => Task | undefined,
): Problem | undefined {
  let problem: Problem | undefined;
  for (const [name, { port }] of servers) {
    const task = taskNamed(name);
    const closed = task && closedPortReason(task, port);
    if (!closed) return undefined;
    problem ??= { reason: closed.reason, message: `task ${name} ${closed.message}` };
  }
  return problem;
}

export function changesListeningPorts(change: Change<Task>): boolean {
  return (
    change.type === 'updated' &&
    !isDeepStrictEqual(change.old.status.listeningPorts, change.object.status.listeningPorts)
  );
}
