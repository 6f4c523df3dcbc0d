/**
 * Authenticates requests to the dashboard. Each request has a bearer token, which the code calls the key. The
 * `gantry dashboard` command generates one key and accepts only that key. The dashboard that an API server
 * serves at `/ui` accepts the cluster's tokens instead.
 */
import type { IncomingMessage } from 'node:http';
import type { Viewer } from './viewer.ts';

export interface Authenticator {
  /**
   * Returns the origin of the dashboard's pages. Throws ApiError Forbidden if the request is addressed to
   * another host.
   */
  originOf(request: IncomingMessage): string;
  /**
   * Rejects an obviously invalid bearer token early, without contacting the cluster. Throws ApiError
   * Unauthorized if the token is malformed. The server started by `gantry dashboard` accepts only the one
   * token that it generated, and throws for any other.
   */
  requireKey(key: string): void;
  /**
   * Returns the user that a key (bearer token) belongs to. Call `requireKey` first. Rejects with ApiError
   * Unauthorized if the key belongs to no user.
   */
  viewerOf(key: string): Promise<AuthenticatedViewer>;
  /** Drops what is cached for a user who has logged out. */
  forget?(viewer: AuthenticatedViewer): void;
}

export interface AuthenticatedViewer extends Viewer {
  /**
   * An identifier of the user's bearer token. It is the same for all requests with that token, and differs
   * between tokens.
   */
  id: string;
}

/** Returns the bearer token of the request, or an empty string if it has none. */
export function keyOf({ headers }: Pick<IncomingMessage, 'headers'>): string {
  return /^Bearer (\S+)$/.exec(headers.authorization ?? '')?.[1] ?? '';
}
