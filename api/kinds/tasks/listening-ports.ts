/** Checks whether a task listens on a port, as reported by its agent in `status.listeningPorts`. Pure functions. */
import type { Task } from './task-schema.ts';

/**
 * Returns why connections from outside the task to a TCP port fail, as a phrase that follows the task's name.
 * Returns undefined if the port is open, or if the agent has reported no ports.
 */
export function closedPortReason(
  { status: { listeningPorts = [] } }: Pick<Task, 'status'>,
  port: number,
): { reason: 'PortNotListening' | 'LoopbackOnly'; message: string } | undefined {
  const found = listeningPorts.find((each) => each.port === port);
  if (found?.loopbackOnly)
    return { reason: 'LoopbackOnly', message: `listens on port ${port} only on localhost (127.0.0.1)` };
  if (found || listeningPorts.length === 0) return undefined;
  const others = listeningPorts.map((each) => each.port).join(', ');
  return { reason: 'PortNotListening', message: `listens on ${others}, not on ${port}` };
}
