/** One request for objects on its way through the pipeline, and what the verbs need of the server. */

import type { Clock } from '../../lib/clock.ts';
import type { AddressRange } from '../../lib/ip-address.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import { ApiError } from '../meta/api-error.ts';
import type { EtcdEndpoints } from '../store/etcd-endpoints.ts';
import type { Store } from '../store/store.ts';
import type { AuditNotes } from './access/audit.ts';
import { forbidden, type Verb } from './access/authorize.ts';
import type { CertificateEnds } from './access/certificate-ends.ts';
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
import type { WatchCache } from './watch/watch-cache.ts';
import type { WatchHubs } from './watch/watch-hubs.ts';
import type { AllocationRecords } from './writes/allocation-records.ts';
import type { DisruptionGuard } from './writes/disruption-guard.ts';
import type { ObjectStore } from './writes/object-store.ts';
import type { QuotaGuard } from './writes/quota-guard.ts';
import type { QuotaUsage } from './writes/quota-usage.ts';
import type { StorageLimits } from './writes/storage-limits.ts';

export interface Backend {
  store: Store;
  /** The same as it lies on the disk: what is encrypted there is so here. */
  stored: Store;
  /** Absent: Secrets are stored in plain. */
  secretKeys: SecretKeys | undefined;
  /** For calls about etcd itself; absent if the store is not etcd. */
  etcd: EtcdEndpoints | undefined;
  writes: WriteStore;
  cache: WatchCache;
  allocations: AllocationRecords;
  disruptions: DisruptionGuard;
  quotas: QuotaGuard;
  quotaUsage: QuotaUsage;
  storage: StorageLimits;
  objects: ObjectStore;
  /** Trims the earlier versions of objects, once it is started. */
  history: { start(): void; stop(): Promise<void> };
  /** Writes down what happens, once it is started. */
  journal: { start(): void; write(): Promise<void>; stop(): Promise<void> };
  hubs: WatchHubs;
  kinds: KindTable;
  clock: Clock;
  random: Random;
  logger: Logger;
  /** Addresses of services are allotted from these: one, or one of each IP family, the first being that of who asks for none. */
  serviceRanges: readonly AddressRange[];
  metrics: Metrics;
  certificates: CertificateEnds;
  tokens: ServiceAccountTokens;
  /** What Roles allow; Gantry's own parts need none. */
  grants: Grants;
  /** Calls servers that extend the API. */
  extensions: ExtensionClient;
  converter: VersionConverter;
  /** How to reach node agents; absent where there are none (tests, a bare control plane). */
  nodeClient: NodeClient | undefined;
  /** What nodes and tasks use; absent like `nodeClient`. */
  summaries: NodeSummaries | undefined;
}

export interface Call {
  backend: Backend;
  served: ServedKind;
  path: ResourcePath;
  verb: Verb;
  query: URLSearchParams;
  user: User;
  request: ApiRequest;
  /** Sent as Warning headers. */
  warnings: string[];
  /** Written into the audit log with the request. */
  audit: AuditNotes;
}

/** Answers a call. */
export type VerbFunction = (call: Call) => Promise<ApiResponse>;

/** `namespace/name`, or `name`: the key of the object in the path. */
export function keyOfCall({ path }: Call): string {
  return path.namespace === undefined ? (path.name ?? '') : `${path.namespace}/${path.name}`;
}

export function forbiddenToNode({ user, verb, path }: Call, reason: string): ApiError {
  return forbidden({ ...path, user, verb }, reason);
}

/** Throws ApiError NotFound for a namespaced path to a cluster-scoped kind, or the other way round. */
export function checkScope({ served: { kind }, path, verb }: Call): void {
  const acrossNamespaces = path.name === undefined && ['list', 'watch'].includes(verb);
  if (kind.namespaced ? path.namespace !== undefined || acrossNamespaces : path.namespace === undefined)
    return;
  throw new ApiError('NotFound', 'the server could not find the requested resource');
}
