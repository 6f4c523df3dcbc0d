/**
 * WebSocket keepalive. On an otherwise idle connection, a failed ping is the only way to detect a dead peer.
 */
import type { WebSocket } from 'ws';
import type { Clock } from './clock.ts';

const pingMs = 5000;

/**
 * Pings the peer until the socket closes. The interval doubles while pings go unanswered, because `ws` treats
 * a backlog of pings at a slow reader as an attack and drops the connection. A single ping is not enough: the
 * first write to a dead peer only triggers the error that the next write receives.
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
