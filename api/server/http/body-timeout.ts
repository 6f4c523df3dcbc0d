/** Disconnects a client that sends its request body too slowly. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ServerHttp2Stream } from 'node:http2';
import type { Clock } from '../../../lib/clock.ts';
import { DroppedConnection } from '../../meta/dropped-connection.ts';

const slowBodies = new WeakSet<IncomingMessage>();

export function limitBodyTime(
  request: IncomingMessage,
  response: ServerResponse,
  { clock, limitMs }: { clock: Clock; limitMs: number },
): void {
  const { socket } = request;
  let seenBytes = 0;
  const check = (): void => {
    if (request.complete || socket.destroyed) return;
    if (slowBodies.has(request) && socket.bytesRead > seenBytes) {
      seenBytes = socket.bytesRead;
      timer = clock.after(limitMs, check);
      return;
    }
    if (response.socket && !response.headersSent)
      socket.write('HTTP/1.1 408 Request Timeout\r\nConnection: close\r\n\r\n');
    socket.destroy(bodyTimeout(limitMs));
  };
  let timer = clock.after(limitMs, check);
  // Stop the timer once the response is sent. If the body is still incomplete, the server closes the connection.
  response.once('close', () => timer.cancel());
}

/** Lets the body take any time, as long as some data arrives within each `limitMs`. Image layers need this. */
export function allowSlowBody(request: IncomingMessage): void {
  slowBodies.add(request);
}

/** Resets only the slow request's stream, because other requests share its connection. */
export function limitHttp2BodyTime(
  stream: ServerHttp2Stream,
  { clock, limitMs }: { clock: Clock; limitMs: number },
): void {
  const timer = clock.after(limitMs, () => {
    if (!stream.state.remoteClose) stream.destroy(bodyTimeout(limitMs));
  });
  stream.once('close', () => timer.cancel());
}

function bodyTimeout(limitMs: number): DroppedConnection {
  return new DroppedConnection('body_timeout', `the request body did not arrive within ${limitMs / 1000} s`);
}
