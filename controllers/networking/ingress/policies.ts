/**
 * Defines request policies: what the annotations of an Ingress ask the proxy to do with a request once a plan
 * (see plans.ts) has matched it. HAProxy applies a policy, and asks `gantry-ingress` to authenticate clients.
 */
import type { IngressSettings } from '../../../api/kinds/networking/ingress-settings.ts';
import type { ExternalAuth } from '../../../api/kinds/networking/nginx/access-settings.ts';

export interface RequestPolicy {
  /** The `namespace/name` of the Ingress. Its rules share rate limits, address lists and authentication. */
  ingress: string;
  settings: IngressSettings;
  /** Whether to redirect plain HTTP requests to HTTPS. */
  requiresHttps: boolean;
  /** Whether the backend is outside the cluster, and could therefore lead back to the proxy. */
  isExternal: boolean;
}

/**
 * Where to send the requests for an `auth-url`: to the routes of this proxy, or to one of these servers. If
 * `verifiedName` is set, an HTTPS server must have a trusted certificate for that name.
 */
export type AuthService =
  'ingress' | { servers: readonly { address: string; port: number }[]; verifiedName?: string | undefined };

/** How to authenticate the clients of one Ingress. */
export interface Authentication {
  namespace: string;
  satisfiesAny: boolean;
  /** `users` maps each user to a password hash. */
  basic?: { users: ReadonlyMap<string, string>; realm: string };
  external?: ExternalAuth & { service: AuthService };
}

/** The total header size that fits in HAProxy's default buffer. */
export const usualHeaderBytes = 15 * 1024;

/** Returns the maximum total header size, in bytes, of a request or response of the Ingress. */
export function headerBytesOf({ maxHeaderBytes = 0, externalAuth }: IngressSettings): number {
  // Authentication services use large cookies, and add tokens to the request.
  return Math.max(maxHeaderBytes, externalAuth ? 32 * 1024 : usualHeaderBytes);
}
