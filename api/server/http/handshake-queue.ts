/**
 * Queues TLS handshakes in the process, newest first, and drops those whose client has given up. The kernel's queue
 * is oldest first: once the wait exceeds the clients' timeout, no handshake from it succeeds (design 0091).
 */
import type { Server, Socket } from 'node:net';
import type { Clock } from '../../../lib/clock.ts';
import { afterAccepts } from './after-accepts.ts';

const handshakesPerTurn = 8;
/** Before the server answers, a client sends only its hello. */
const maxHelloBytes = 32 * 1024;

/** Delays the `connection` listeners that the server has so far. That of a TLS server starts the handshake. */
export function queueHandshakes(server: Server, clock: Clock): void {
  const listeners = server.listeners('connection');
  server.removeAllListeners('connection');
  const waiting: { socket: Socket; release: () => void }[] = [];
  const schedule = afterAccepts(server, clock, () => {
    for (const { socket, release } of waiting.splice(-handshakesPerTurn)) {
      if (socket.destroyed) continue;
      release();
      for (const listener of listeners) listener.call(server, socket);
    }
    if (waiting.length > 0) schedule();
  });
  server.on('connection', (socket) => {
    const release = hold(socket, () => {
      const at = waiting.findIndex((each) => each.socket === socket);
      if (at >= 0) waiting.splice(at, 1);
    });
    waiting.push({ socket, release });
    schedule();
  });
}

/** Reads the socket to notice when it closes. The returned function stops that, and puts the data back. */
function hold(socket: Socket, onClose: () => void): () => void {
  let hello = Buffer.alloc(0);
  const drop = (): void => void socket.destroy();
  const onData = (chunk: Buffer): void => {
    hello = Buffer.concat([hello, chunk]);
    if (hello.length > maxHelloBytes) drop();
  };
  socket.on('data', onData).on('end', drop).on('error', drop).on('close', onClose);
  return () => {
    socket.pause().off('data', onData).off('end', drop).off('error', drop).off('close', onClose);
    if (hello.length > 0) socket.unshift(hello);
  };
}
