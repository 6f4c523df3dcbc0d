/** The state that exists once per API server. The primary process owns it, and its workers read and update it. */
import type { AuditLog, AuditRecord } from '../access/audit.ts';
import type { SharedTokenState } from '../access/service-account-tokens.ts';
import type { Backend } from '../call.ts';
import { parseKeys, printKeys } from '../encryption/key-file.ts';
import type { ApiRequest, ApiResponse } from '../http/request.ts';
import { nonResourceRouteOf, type RouteServices } from '../non-resource-routes.ts';
import type { User } from '../user.ts';

export interface SharedState {
  servers: readonly string[];
  tokens: SharedTokenState;
  secrets: { keys: string; isEncrypting: boolean };
  writeBacklogs: [namespace: string, ms: number][];
}

/** An authorized request for a route that only the primary can serve. The bodies are in base64. */
export interface RelayedRequest extends Pick<ApiRequest, 'method' | 'url' | 'headers' | 'certificate'> {
  path: string;
  query: string;
  user?: User | undefined;
  body: string;
}
type RelayedResponse = Pick<ApiResponse, 'status' | 'headers'> & { body: string };

export interface PrimaryServices
  extends Pick<Backend['metrics'], 'request' | 'plan' | 'rejected' | 'dropped'> {
  audit(record: AuditRecord): void;
  certificate: Backend['certificates']['note'];
  version: Backend['history']['noteVersion'];
  charge: Backend['storage']['chargeNamespace'];
  tokenExpiry(expiresMs: number): void;
  pull(digest: string, node: string): Promise<string[]>;
  secretKeys(missing: readonly string[]): Promise<string>;
  route(request: RelayedRequest): Promise<RelayedResponse>;
}

export function primaryServices(routes: RouteServices, audit: AuditLog | undefined): PrimaryServices {
  const { metrics, certificates, history, storage, tokens, pulls, secretKeys, clock } = routes.backend;
  return {
    request: (observed) => metrics.request(observed),
    plan: (mode, outcomes) => metrics.plan(mode, outcomes),
    rejected: (lane, reason) => metrics.rejected(lane, reason),
    dropped: (reason) => metrics.dropped(reason),
    audit: (record) => audit?.write(record),
    certificate: (user, validity) => certificates.note(user, validity),
    version: (key, bytes) => history.noteVersion(key, bytes),
    charge: (namespace, bytes) => storage.chargeNamespace(namespace, bytes),
    tokenExpiry(expiresMs) {
      tokens.lastEndMs = Math.max(tokens.lastEndMs, expiresMs);
    },
    pull: async (digest, node) => pulls.join(digest, node, clock.monotonicMs()),
    async secretKeys(missing) {
      await secretKeys?.find(missing);
      return printKeys(secretKeys?.keys ?? []);
    },
    async route({ path, query, user, body, ...head }) {
      const request = { ...head, body: Buffer.from(body, 'base64'), signal: new AbortController().signal };
      // Only public routes have no user, and they do not read it.
      const asked = { request, path, query: new URLSearchParams(query), user: user! };
      const response = await nonResourceRouteOf(path).handle(routes, asked);
      return { ...response, body: (response.body as Buffer).toString('base64') };
    },
  };
}

export function sharedStateOf(
  { tokens, secretKeys, storage }: Backend,
  servers: readonly string[],
): SharedState {
  const secrets = {
    keys: printKeys(secretKeys?.keys ?? []),
    isEncrypting: secretKeys?.isEncrypting ?? false,
  };
  return { servers, tokens: tokens.shared, secrets, writeBacklogs: storage.backlogs };
}

export async function adoptState(
  { tokens, secretKeys, storage }: Backend,
  state: SharedState,
): Promise<void> {
  tokens.adopt(state.tokens);
  storage.adopt(state.writeBacklogs);
  await secretKeys?.adopt(parseKeys(state.secrets.keys, 'the primary'), state.secrets.isEncrypting);
}
