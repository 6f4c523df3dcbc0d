/** Keeps an HTTPS server of Node.js from dropping a connection when it applies backpressure. */
import type { Server } from 'node:tls';
import { ignore } from './logger.ts';

/**
 * Makes `server` parse each HTTP/1.1 connection from the socket's stream, which buffers data while it is paused.
 *
 * By default, TLS passes decrypted data straight to the HTTP parser. Node.js pauses that parser if a request
 * arrives before it has noticed that a large response was written. TLS still delivers the rest of the records
 * that it has received, so the parser fails with HPE_PAUSED and Node.js destroys the connection. Node.js gives up
 * the direct path for a socket as soon as the socket gets a `data` listener.
 */
export function parseFromStreams(server: Server): void {
  server.on('secureConnection', (socket) => {
    if (socket.alpnProtocol !== 'h2') socket.on('data', ignore).off('data', ignore);
  });
}
