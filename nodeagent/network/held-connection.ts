/** The two halves of a connection that was held: to the task, and between the task and the client. */
import { connect, type Socket } from 'node:net';
import type { Clock } from '../../lib/clock.ts';

/** `10.0.0.1 . 8080`, as in the rules of services. Undefined when nobody listens there. */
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

/** Each side hears all that the other said, and that it has ended; when one breaks, so does the other. */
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
