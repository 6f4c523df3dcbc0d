/**
 * Authenticates requests to the dashboard. `gantry dashboard` checks its own key; the dashboard at an API
 * server's `/ui` accepts cluster tokens.
 */
import type { IncomingMessage } from 'node:http';
import type { Viewer } from './viewer.ts';

export interface Authenticator {
  /**
   * Returns the origin of the dashboard's pages. Throws ApiError Forbidden if the request is addressed to
   * another host.
   */
  originOf(request: IncomingMessage): string;
  /** Throws ApiError Unauthorized if the key is malformed or known to be wrong. */
  requireKey(key: string): void;
  /**
   * Returns the user of a key that has passed `requireKey`. Rejects with ApiError Unauthorized if the key
   * belongs to no user.
   */
  viewerOf(key: string): Promise<AuthenticatedViewer>;
}

export interface AuthenticatedViewer extends Viewer {
  /** Identifies the key: equal for all requests with the same key, and different for any other key. */
  id: string;
}

/** Returns the bearer token of the request, or an empty string if it has none. */
export function keyOf({ headers }: Pick<IncomingMessage, 'headers'>): string {
  return /^Bearer (\S+)$/.exec(headers.authorization ?? '')?.[1] ?? '';
}
