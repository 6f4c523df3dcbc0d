/**
 * Authenticates requests for a WebSocket.
 *
 * Browsers let any page open a WebSocket to any server, so this server checks the Origin header. A page
 * cannot add headers to a WebSocket request, so it sends its bearer token as the second subprotocol. The token is
 * percent-encoded, because a subprotocol cannot contain characters such as `=` and `/`.
 */
import type { IncomingMessage } from 'node:http';
import querystring from 'node:querystring';
import type { Duplex } from 'node:stream';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import type { AuthenticatedViewer, Authenticator } from './authenticator.ts';

export interface Upgrade {
  request: IncomingMessage;
  socket: Duplex;
  head: Buffer;
}

export interface SocketEndpoint {
  protocol: string;
  /** Completes the upgrade, or throws ApiError to refuse it. */
  accept(upgrade: Upgrade, viewer: AuthenticatedViewer): void;
}

/** Never rejects: if the request is refused, the browser gets an HTTP error and the socket is closed. */
export async function acceptUpgrade(
  upgrade: Upgrade,
  endpoint: SocketEndpoint,
  authenticator: Authenticator,
): Promise<void> {
  const { request, socket } = upgrade;
  try {
    const origin = authenticator.originOf(request);
    if (request.headers.origin !== origin)
      throw new ApiError('Forbidden', `WebSockets can be opened only from the dashboard at ${origin}`);
    const [protocol, given = ''] = (request.headers['sec-websocket-protocol'] ?? '').split(/, */);
    const key = protocol === endpoint.protocol ? querystring.unescape(given) : '';
    authenticator.requireKey(key);
    endpoint.accept(upgrade, await authenticator.viewerOf(key));
  } catch (error) {
    const { code = 500, message } = asApiError(error).toStatus();
    const lines = [`HTTP/1.1 ${code} Refused`, 'connection: close', 'content-type: text/plain', '', message];
    socket.end(lines.join('\r\n'));
  }
}
