/**
 * Defines `Call`, a resource request as the verb handlers see it, and `Backend`, the server state that they
 * use.
 */

import type { Clock } from '../../lib/clock.ts';
import type { FairTurns } from '../../lib/fair-turns.ts';
import type { AddressRange } from '../../lib/ip-address.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import type { ImagePolicy } from '../kinds/resources.ts';
import type { ImageName } from '../kinds/tasks/image-reference.ts';
import { ApiError } from '../meta/api-error.ts';
import type { AnyObject } from '../meta/object-meta.ts';
import type { Credential } from '../registry/credentials.ts';
import type { EtcdEndpoints } from '../store/etcd-endpoints.ts';
import type { Store } from '../store/store.ts';
import type { AuditNotes } from './access/audit.ts';
import { forbidden, type Verb } from './access/authorize.ts';
import type { CertificateExpiryTracker } from './access/certificate-expiry.ts';
import type { Grants } from './access/grants.ts';
import type { ServiceAccountTokens } from './access/service-account-tokens.ts';
import type { ExtensionClient } from './agents/extension-client.ts';
import type { NodeClient } from './agents/node-client.ts';
import type { NodeSummaries } from './agents/node-summary.ts';
import type { SecretKeys } from './encryption/secret-keys.ts';
import type { ApiRequest, ApiResponse } from './http/request.ts';
import type { ResourcePath } from './http/request-path.ts';
import type { Metrics } from './metrics.ts';
import type { KindTable, ServedKind } from './objects/kind-table.ts';
import type { VersionConverter } from './objects/version-converter.ts';
import type { WriteStore } from './transactions/transaction-batcher.ts';
import type { User } from './user.ts';
import type { LeaderLeases } from './watch/leader-leases.ts';
import type { WatchCache } from './watch/watch-cache.ts';
import type { WatchHubs } from './watch/watch-hubs.ts';
import type { AllocationRecords } from './writes/allocation-records.ts';
import type { DisruptionGuard } from './writes/disruption-guard.ts';
import type { LeaseGroups } from './writes/lease-groups.ts';
import type { NamespaceTotals } from './writes/namespace-totals.ts';
import type { ObjectStore } from './writes/object-store.ts';
import type { QuotaGuard } from './writes/quota-guard.ts';
import type { QuotaUsage } from './writes/quota-usage.ts';
import type { StorageLimits } from './writes/storage-limits.ts';

export interface Backend {
  store: Store;
  /** The store without the encryption layer: encrypted values are returned as ciphertext. */
  stored: Store;
  /** The keys that encrypt Secrets at rest. If unset, Secrets are stored unencrypted. */
  secretKeys: SecretKeys | undefined;
  /** The etcd endpoints, for maintenance requests. Unset if the store is not etcd. */
  etcd: EtcdEndpoints | undefined;
  writes: WriteStore;
  leaseGroups: LeaseGroups;
  cache: WatchCache;
  allocations: AllocationRecords;
  disruptions: DisruptionGuard;
  quotas: QuotaGuard;
  quotaUsage: QuotaUsage;
  storage: StorageLimits;
  leaders: LeaderLeases;
  pulls: { join(digest: string, node: string, nowMs: number): string[] | Promise<string[]> };
  totals: NamespaceTotals;
  objects: ObjectStore;
  /** A background loop that prunes old object versions from the history. */
  history: { start(): void; noteVersion(key: string, bytes: number): void; stop(): Promise<void> };
  /** A background loop that writes the cluster journal, which is a long-term record of changes and events. */
  journal: { start(): void; write(): Promise<void>; stop(): Promise<void> };
  hubs: WatchHubs;
  /** Shares the server's time between tenants. If unset, each request is handled as soon as it arrives. */
  turns: FairTurns | undefined;
  kinds: KindTable;
  clock: Clock;
  random: Random;
  logger: Logger;
  /**
   * The ranges from which Service IPs are allocated, at most one per IP family. The first is the default for
   * Services that specify no family.
   */
  serviceRanges: readonly AddressRange[];
  metrics: Metrics;
  certificates: CertificateExpiryTracker;
  tokens: ServiceAccountTokens;
  /**
   * Looks up the permissions that a user has through RBAC role bindings. The built-in permissions of Gantry's
   * own components, such as the scheduler, are not included. Those are hard-coded in access/authorize.ts.
   */
  grants: Grants;
  /** The HTTP client for servers that extend the API, such as webhooks. */
  extensions: ExtensionClient;
  converter: VersionConverter;
  /** Returns the image's digest if a key of the policy signed it, and throws otherwise. */
  verifyImage: (check: ImageCheck) => Promise<string>;
  /** The client for node agents. Unset if there are no agents (in tests or a standalone control plane). */
  nodeClient: NodeClient | undefined;
  /** The resource usage of nodes and tasks. Unset if there are no node agents. */
  summaries: NodeSummaries | undefined;
}

export interface ImageCheck {
  namespace: string;
  name: ImageName;
  policy: ImagePolicy;
  logins: readonly Credential[];
}

export interface Call {
  backend: Backend;
  served: ServedKind;
  path: ResourcePath;
  verb: Verb;
  query: URLSearchParams;
  user: User;
  request: ApiRequest;
  /** Warnings for the client, which are returned in the response's Warning headers. */
  warnings: string[];
  /** Details that the handler adds to this request's audit log record. */
  audit: AuditNotes;
  /** If set, the user may list and watch only the objects with these names. */
  visibleNames?: readonly string[] | undefined;
  /** The object that the client has asked for, if a MutatingAdmissionPolicy has changed it. */
  beforePolicies?: AnyObject | undefined;
}

/** Handles one API verb, such as get or create, and returns the response. */
export type VerbFunction = (call: Call) => Promise<ApiResponse>;

/**
 * Returns the key of the object that the request path names: `namespace/name`, or `name` for a cluster-scoped
 * object.
 */
export function keyOfCall({ path }: Call): string {
  return path.namespace === undefined ? (path.name ?? '') : `${path.namespace}/${path.name}`;
}

export function forbiddenToNode({ user, verb, path }: Call, reason: string): ApiError {
  return forbidden({ ...path, user, verb }, reason);
}

/**
 * Throws ApiError NotFound if the request path does not match the kind's scope. A cluster-scoped kind must
 * not have a namespace in the path. A namespaced kind must have one, except in a list or watch across all
 * namespaces.
 */
export function checkScope({ served: { kind }, path, verb }: Call): void {
  const acrossNamespaces = path.name === undefined && ['list', 'watch'].includes(verb);
  if (kind.namespaced ? path.namespace !== undefined || acrossNamespaces : path.namespace === undefined)
    return;
  throw new ApiError('NotFound', 'the server could not find the requested resource');
}
