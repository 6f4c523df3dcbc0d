/** Waits for sockets and other streams. */
import { once } from 'node:events';
import { connect, type NetConnectOpts } from 'node:net';
import type { Writable } from 'node:stream';
import { LinkedAbort } from './linked-abort.ts';
import { succeeds } from './succeeds.ts';

/** Returns whether an address accepts a connection. */
export function connects(options: NetConnectOpts): Promise<boolean> {
  const socket = connect(options);
  socket.once('timeout', () => socket.destroy(new Error('timeout')));
  return succeeds(once(socket, 'connect')).finally(() => socket.destroy());
}

/** Waits until a stream whose buffer is full drains or closes, or until `gone` aborts. */
export async function whenWritable(stream: Writable, gone?: AbortSignal): Promise<void> {
  if (stream.destroyed || stream.writableEnded) return;
  const wait = new LinkedAbort(gone);
  await succeeds(Promise.race(['drain', 'close'].map((name) => once(stream, name, { signal: wait.signal }))));
  wait.abort();
  wait.release();
}
