/**
 * Browsers cannot set the Authorization header on a WebSocket. As in Kubernetes, a client may send its bearer
 * token as a subprotocol instead: `base64url.bearer.authorization.k8s.io.<the token in Base64url>`.
 */
import type { IncomingHttpHeaders } from 'node:http';

const prefix = 'base64url.bearer.authorization.k8s.io.';

/**
 * A WebSocket client may send its bearer token as one of the subprotocols that it offers. This function moves
 * such a token to the Authorization header, so that the server never selects the token as the subprotocol.
 */
export function extractProtocolToken(headers: IncomingHttpHeaders): void {
  const offered = headers['sec-websocket-protocol']?.split(',').map((word) => word.trim()) ?? [];
  const token = offered.find((word) => word.startsWith(prefix))?.slice(prefix.length);
  if (token === undefined) return;
  headers.authorization ??= `Bearer ${Buffer.from(token, 'base64url').toString()}`;
  const others = offered.filter((word) => !word.startsWith(prefix));
  headers['sec-websocket-protocol'] = others.join(', ');
}
