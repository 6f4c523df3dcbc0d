/**
 * Forwards a client connection to a job that was scaled to zero. The agent holds the connection open while
 * the job scales up. Once a task is available, this module connects to the task and relays data between the
 * two connections.
 */
import { connect, type Socket } from 'node:net';
import type { Clock } from '../../lib/clock.ts';

/**
 * Opens a TCP connection to `target`, which is an address and a port in nftables syntax, such as `10.0.0.1 .
 * 8080`. Returns undefined if the connection fails or times out.
 */
export function connectTo(target: string, clock: Clock): Promise<Socket | undefined> {
  const [host = '', port] = target.split(' . ');
  return new Promise((resolve) => {
    const task = connect({ host, port: Number(port), allowHalfOpen: true });
    const giveUp = (): void => {
      timer.cancel();
      task.destroy();
      resolve(undefined);
    };
    const timer = clock.after(connectTimeoutMs, giveUp);
    task.once('error', giveUp);
    task.once('connect', () => {
      timer.cancel();
      task.off('error', giveUp);
      resolve(task);
    });
  });
}

const connectTimeoutMs = 5_000;

/** Pipes data in both directions and propagates half-closes. An error on either socket destroys the other. */
export function relay(client: Socket, task: Socket): void {
  for (const [from, to] of [
    [client, task],
    [task, client],
  ] as const) {
    from.on('error', () => to.destroy());
    from.once('close', (hadError) => hadError && to.destroy());
    from.setNoDelay(true);
    from.pipe(to);
  }
  if (client.destroyed) task.destroy();
}
