/** Lets a proxy read the response of a backend that stops reading the request. */
import type { Duplex } from 'node:stream';

/**
 * Ignores EPIPE and ECONNRESET errors on writes. A backend may send its response and close the connection
 * before it has read the whole request. The next write then fails. By default, Node.js would destroy the
 * socket, and the unread response would be lost.
 */
export function ignoreWriteResets(socket: Duplex): void {
  const unlessHungUp = (done: (error?: Error | null) => void) => (error?: NodeJS.ErrnoException | null) =>
    done(error?.code === 'EPIPE' || error?.code === 'ECONNRESET' ? null : error);
  const { _write: write, _writev: writeMany } = socket;
  socket._write = (chunk, encoding, done) => write.call(socket, chunk, encoding, unlessHungUp(done));
  if (writeMany) socket._writev = (chunks, done) => writeMany.call(socket, chunks, unlessHungUp(done));
}
