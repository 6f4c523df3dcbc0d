/** Pings on a WebSocket: writing to a peer that is no more is how its end is noticed while nothing else is sent. */
import type { WebSocket } from 'ws';
import type { Clock } from './clock.ts';

const pingMs = 5000;

/**
 * Until the socket is closed. While none is answered they come ever more rarely: many, which a slow reader would find all
 * at once, look to the package like an attack, and it cuts the connection. One alone would not do: the first that is
 * written to a peer that is gone only brings about the error that the next one meets.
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
