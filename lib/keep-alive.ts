/**
 * WebSocket keepalive. On an otherwise idle connection, a failed ping is the only way to detect a dead peer.
 */
import type { WebSocket } from 'ws';
import type { Clock } from './clock.ts';

const pingMs = 5000;

/**
 * Pings the peer repeatedly until the socket closes. One ping is not enough to detect a dead peer, because
 * the first write to a dead peer still succeeds. Only the next write fails.
 *
 * The interval doubles while pings go unanswered. Otherwise, pings would pile up at a peer that reads slowly,
 * and the peer's `ws` library would treat them as an attack and drop the connection.
 */
export function keepAlive(socket: WebSocket, clock: Clock): void {
  let pauseMs = pingMs;
  let isAnswered = true;
  const ping = (): void => {
    pauseMs = isAnswered ? pingMs : 2 * pauseMs;
    isAnswered = false;
    if (socket.readyState === socket.OPEN) socket.ping();
    timer = clock.after(pauseMs, ping);
  };
  let timer = clock.after(pingMs, ping);
  socket.on('pong', () => {
    isAnswered = true;
  });
  socket.once('close', () => timer.cancel());
}
