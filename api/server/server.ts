/**
 * Assembles and runs the API server. All state is in the store, so any number of servers can run at once.
 *
 *   const server = createApiServer({ store, kinds: builtinKinds, authenticator, logger });
 *   await server.start();
 *   const { status, body } = await server.handle({ method: 'GET', url: '/apis/gantry.dev/v1/jobs', … });
 */

import { backgroundClock, type Clock, systemClock } from '../../lib/clock.ts';
import type { FairTurns } from '../../lib/fair-turns.ts';
import { parseRanges } from '../../lib/ip-address.ts';
import type { Logger } from '../../lib/logger.ts';
import { type Random, systemRandom } from '../../lib/random.ts';
import type { WorkTracer } from '../../lib/work-tracer.ts';
import type { AnyKind } from '../kinds/define-kind.ts';
import { names } from '../kinds/names.ts';
import { formatReconnect, formatSpread, reconnectHeader, spreadHeader } from '../kinds/nodes/agent-spread.ts';
import { formatLeaseSeconds, leaseHeader } from '../kinds/nodes/lease-duration.ts';
import { formatUsageGap, usageHeader } from '../kinds/nodes/usage-pace.ts';
import { serversHeader } from '../kinds/services/servers-header.ts';
import type { Validity } from '../meta/certificates/certificate.ts';
import type { DropReason } from '../meta/dropped-connection.ts';
import type { EtcdEndpoints } from '../store/etcd-endpoints.ts';
import type { Store } from '../store/store.ts';
import type { AuditLog } from './access/audit.ts';
import type { AuditPolicy } from './access/audit-policy.ts';
import { Auditor } from './access/auditor.ts';
import { type Authenticator, withTokens } from './access/authenticate.ts';
import { bootstrapUser } from './access/bootstrap-tokens.ts';
import { CertificateExpiryTracker } from './access/certificate-expiry.ts';
import { Grants } from './access/grants.ts';
import type { TokenIssuers } from './access/issuers/token-issuers.ts';
import { withoutRemovedNodes } from './access/removed-nodes.ts';
import { RequestLimits } from './access/request-limits.ts';
import { closeRevokedConnections, withoutRevoked } from './access/revoked-certificates.ts';
import { ServiceAccountTokens, type TokenKeys } from './access/service-account-tokens.ts';
import type { TokenSettings } from './access/token-identity.ts';
import { TokenStreams } from './access/token-streams.ts';
import { ExtensionClient } from './agents/extension-client.ts';
import type { NodeClient } from './agents/node-client.ts';
import { NodeSummaries } from './agents/node-summary.ts';
import { convertObjects } from './agents/object-conversion.ts';
import { PullOrder } from './agents/pull-order.ts';
import { ApiServices } from './aggregation/api-services.ts';
import type { Backend } from './call.ts';
import { ApiDocuments } from './discovery/api-documents.ts';
import { versionInfo } from './discovery/version.ts';
import { EncryptedStore } from './encryption/encrypted-store.ts';
import type { KeyRing } from './encryption/key-ring.ts';
import { SecretKeys } from './encryption/secret-keys.ts';
import { handleRequest, type Pipeline } from './handle-request.ts';
import { healthChecks } from './health.ts';
import { DropLog } from './http/drop-log.ts';
import { type Listener, type ListenOptions, listen } from './http/listener.ts';
import { type Capacities, InFlightLimits } from './http/overload.ts';
import type { ApiRequest, ApiResponse } from './http/request.ts';
import { ImageVerifier } from './images/image-verifier.ts';
import { ReplicaRepair } from './images/replica-repair.ts';
import { imageRetention } from './images/retention.ts';
import { Journal } from './journal/journal.ts';
import { MeasurementRecorder } from './journal/measurements.ts';
import { Metrics } from './metrics.ts';
import { KindTable } from './objects/kind-table.ts';
import { VersionConverter } from './objects/version-converter.ts';
import { createInitialObjects } from './reconcilers/bootstrap.ts';
import { certificateExpiryWarnings } from './reconcilers/certificate-events.ts';
import { CustomKinds } from './reconcilers/custom-kinds.ts';
import { eventTrimmer } from './reconcilers/event-trimmer.ts';
import { HistoryTrimmer } from './reconcilers/history-trimmer.ts';
import {
  type ApiServerAddress,
  KubernetesService,
  observeServers,
  urlOf,
} from './reconcilers/kubernetes-service.ts';
import { defaultServiceCidr } from './reconcilers/kubernetes-service-names.ts';
import { raiseLimitsOfLargeNamespaces } from './reconcilers/large-namespaces.ts';
import { QuotaStatus } from './reconcilers/quota-status.ts';
import { type SaveTokenKeys, TokenKeyExchange } from './reconcilers/token-keys.ts';
import { UnusedUploads } from './reconcilers/unused-uploads.ts';
import { Expiry } from './transactions/expiry.ts';
import { KeyedLock } from './transactions/keyed-lock.ts';
import { TransactionBatcher, type WriteStore } from './transactions/transaction-batcher.ts';
import { groupNames } from './user.ts';
import { LeaderLeases } from './watch/leader-leases.ts';
import { WatchCache } from './watch/watch-cache.ts';
import { WatchHubs } from './watch/watch-hubs.ts';
import type { PrimaryLink } from './workers/primary-link.ts';
import { primaryServices, sharedStateOf } from './workers/primary-services.ts';
import { WorkerPool, type WorkerSettings } from './workers/worker-pool.ts';
import { AllocationRecords } from './writes/allocation-records.ts';
import { DisruptionGuard } from './writes/disruption-guard.ts';
import { LeaseGroups } from './writes/lease-groups.ts';
import { NamespaceTotals } from './writes/namespace-totals.ts';
import { ObjectStore } from './writes/object-store.ts';
import { QuotaGuard } from './writes/quota-guard.ts';
import { QuotaUsage } from './writes/quota-usage.ts';
import { StorageLimits, type StorageSettings } from './writes/storage-limits.ts';

export interface ApiServerOptions {
  store: Store;
  /** The etcd endpoints, used to report on etcd members. Unset if the store is not etcd. */
  etcd?: EtcdEndpoints | undefined;
  kinds: readonly AnyKind[];
  authenticator: Authenticator;
  /** External issuers whose tokens are accepted in addition to the cluster's own. */
  issuers?: TokenIssuers;
  logger: Logger;
  clock?: Clock;
  random?: Random;
  /** The client for node agents, used for requests such as logs. */
  nodeClient?: NodeClient;
  audit?: AuditLog;
  /** Returns the current audit policy; called for each request. If unset, the default policy applies. */
  auditPolicy?: () => AuditPolicy;
  /** The limits on the number of requests that clients may have in flight. */
  capacities?: Capacities;
  /** Shares the server's time between tenants. If unset, each request is handled as soon as it arrives. */
  turns?: FairTurns;
  /** Tells the supervisor which requests are in progress. */
  tracer?: WorkTracer | undefined;
  /** The per-namespace limits on stored bytes and write rate. */
  storage?: StorageSettings;
  /** The keys that sign service account tokens. */
  tokenKeys?: TokenKeys;
  /** The issuers and audiences of service account tokens. */
  tokenSettings?: TokenSettings;
  /** Persists the token keys after a rotation. If unset, new keys are lost when the server stops. */
  saveTokenKeys?: SaveTokenKeys;
  /** The keys that encrypt Secrets at rest. If unset, Secrets are stored unencrypted. */
  secretKeys?: KeyRing;
  /**
   * The CIDR range for Service IPs, or one range per IP family separated by a comma. Must not overlap other
   * networks. Defaults to 10.96.0.0/16.
   */
  serviceCidr?: string;
  /**
   * Whether to batch concurrent writes into one transaction. Useful when each write costs a network round
   * trip.
   */
  batchWrites?: boolean;
  /** The Unix socket of the dashboard process that serves `/ui`. */
  dashboardSocket?: string | undefined;
  /** Returns the server's own PEM certificates by file name, so that it can warn before they expire. */
  ownCertificates?: () => Readonly<Record<string, string>>;
  /** Set in a worker process, which leaves background work and the server's files to the primary (design 0123). */
  primary?: PrimaryLink | undefined;
}

export interface ApiServer {
  /** Resolves when the caches are filled and the cluster's built-in objects exist. */
  start(): Promise<void>;
  /** Handles one request in-process. Never rejects. */
  handle(request: ApiRequest): Promise<ApiResponse>;
  /** Starts the HTTPS listener. Resolves when it accepts connections. */
  listen(options: ListenOptions): Promise<Listener>;
  /**
   * Adds this server's address to the endpoints of the `kubernetes` Service until the server is closed. Nodes
   * and tasks must be able to reach that address. Also publishes the cluster's CA certificate (PEM) in the
   * public cluster-info ConfigMap.
   */
  advertise(own: ApiServerAddress, authority?: () => string): void;
  /**
   * Starts the aggregation layer, which reconciles APIServices until the server is closed. `clientCa` is the
   * CA certificate (PEM) that signs client certificates. It is published in a ConfigMap, so that aggregated
   * API servers can authenticate the same clients.
   */
  aggregate(clientCa: string): void;
  /** Lets copies of this process serve the listener's clients too. By default, their number follows the load. */
  startWorkers(settings: WorkerSettings): void;
  /**
   * Shuts down gracefully: fails readiness, closes watches, stops accepting connections and waits for
   * in-flight requests. Does not close the store.
   */
  close(): Promise<void>;
}

export function createApiServer(options: ApiServerOptions): ApiServer {
  const { primary } = options;
  const backend = createBackend(options);
  const { cache, hubs, clock } = backend;
  const customKinds = new CustomKinds(backend);
  const announcements = certificateExpiryWarnings(backend);
  const quotaStatus = new QuotaStatus(backend);
  const unusedUploads = new UnusedUploads(backend);
  const imageReplicas = new ReplicaRepair(backend);
  const expiredImages = imageRetention(backend);
  const orphanedEvents = eventTrimmer(backend);
  const measurements = new MeasurementRecorder(backend);
  let closing = false;
  const pipeline: Pipeline = {
    backend,
    authenticator: withoutRevoked(
      withoutRemovedNodes(withTokens(options.authenticator, tokenUsers(backend)), cache),
      cache,
    ),
    issuers: options.issuers,
    documents: new ApiDocuments(backend.kinds),
    limits: new RequestLimits(new InFlightLimits(backend.metrics, options.capacities), backend.grants),
    healthChecks: [...healthChecks(backend, () => closing), imageReplicas.healthCheck],
    auditor: options.audit && new Auditor(options.audit, clock, options.auditPolicy),
    dashboardSocket: options.dashboardSocket,
    version: versionInfo(),
    relay: primary?.relay,
    tracer: options.tracer,
  };
  const listeners: Listener[] = [];
  const revocations = closeRevokedConnections(backend, listeners);
  const tokenStreams = new TokenStreams(backend, pipeline.authenticator);
  let kubernetesService: KubernetesService | undefined;
  let tokenKeys: TokenKeyExchange | undefined;
  let apiServices: ApiServices | undefined;
  let workers: WorkerPool | undefined;
  const servers = (): readonly string[] => (primary ?? kubernetesService)?.servers ?? [];
  const handle = async (request: ApiRequest): Promise<ApiResponse> => {
    const silence = primary?.silence();
    if (silence) await silence;
    const response = await handleRequest(pipeline, request);
    tokenStreams.add(request, response);
    setServersHeader(request, response, servers());
    setPaceHeaders(request, response, backend.cache);
    return response;
  };
  return {
    handle,
    async start() {
      if (primary) await primary.follow(backend, options.secretKeys);
      await cache.start();
      if (!primary) await backend.secretKeys?.start();
      customKinds.start();
      hubs.start();
      if (primary) {
        backend.journal.start();
        await cache.waitUntilCurrent();
        return;
      }
      await observeServers(backend);
      await createInitialObjects(backend);
      await raiseLimitsOfLargeNamespaces(backend);
      await cache.waitUntilCurrent();
      announcements.start();
      quotaStatus.start();
      unusedUploads.start();
      imageReplicas.start();
      expiredImages.start();
      orphanedEvents.start();
      backend.history.start();
      backend.journal.start();
      measurements.start();
    },
    async listen(listenOptions) {
      const onClient =
        primary?.notifier('certificate') ??
        ((user: string, validity: Validity): void => backend.certificates.note(user, validity));
      const count = (reason: DropReason): void => backend.metrics.dropped(reason);
      const drops = new DropLog({ logger: backend.logger, clock: backgroundClock, count });
      const listener = await listen(handle, { clock, drops }, { ...listenOptions, onClient });
      listeners.push(listener);
      return listener;
    },
    advertise(own, authority) {
      pipeline.serverUrl = urlOf(own);
      kubernetesService = new KubernetesService(backend, own, authority);
      kubernetesService.start();
      tokenKeys = new TokenKeyExchange(backend, own, options.saveTokenKeys);
      tokenKeys.start();
    },
    aggregate(clientCa) {
      const current = (): string => options.ownCertificates?.()['ca.crt'] ?? clientCa;
      apiServices = new ApiServices(backend, pipeline.documents, current);
      apiServices.start();
    },
    startWorkers(settings) {
      const { logger, tokens, secretKeys } = backend;
      const services = primaryServices(pipeline, options.audit);
      const state = () => sharedStateOf(backend, servers());
      workers = new WorkerPool({ ...settings, services, state, clock, logger }).start();
      tokens.onKeysChange = () => workers?.publish();
      if (secretKeys) secretKeys.onChange = tokens.onKeysChange;
    },
    async close() {
      closing = true;
      await hubs.close();
      await Promise.all([workers?.stop(), ...listeners.map((listener) => listener.close())]);
      await Promise.all(
        [
          customKinds,
          announcements,
          quotaStatus,
          unusedUploads,
          imageReplicas,
          expiredImages,
          orphanedEvents,
          backend.history,
          backend.secretKeys,
          backend.journal,
          measurements,
          kubernetesService,
          tokenKeys,
          revocations,
          tokenStreams,
        ].map((part) => part?.stop()),
      );
      backend.extensions.close();
      await cache.stop();
      await options.audit?.close();
    },
  };
}

/**
 * Keeps a client's list of API servers up to date, so that the client can fail over. The client sends its
 * list in a request header. If that list is out of date, the response has the current list in the same
 * header.
 */
function setServersHeader({ headers }: ApiRequest, response: ApiResponse, servers: readonly string[]): void {
  const known = headers[serversHeader];
  const text = servers.join(' ');
  if (known === undefined || text === '' || text === known || response.status === 401) return;
  response.headers[serversHeader] = text;
}

function setPaceHeaders({ certificate }: ApiRequest, response: ApiResponse, cache: WatchCache): void {
  if (!certificate?.organizations.includes(groupNames.nodes)) return;
  const nodes = cache.kind(names.Node).size;
  const [spread, leaseSeconds, usageGap] = [
    formatSpread(nodes),
    formatLeaseSeconds(nodes),
    formatUsageGap(nodes),
  ];
  if (usageGap) response.headers[usageHeader] = usageGap;
  if (leaseSeconds) response.headers[leaseHeader] = leaseSeconds;
  if (!spread) return;
  response.headers[spreadHeader] = spread;
  response.headers[reconnectHeader] = formatReconnect(nodes);
}

/**
 * Builds the function that maps a service account token or bootstrap token to its user. The caller of that
 * function can name the audience that the token must be valid for, as a TokenReview does. The default
 * audience is the API server itself. Bootstrap tokens are rejected for any other audience.
 */
function tokenUsers(backend: Backend): Parameters<typeof withTokens>[1] {
  return (token, audience) =>
    backend.tokens.userOf(token, audience?.name) ??
    (audience?.isApiServer === false ? undefined : bootstrapUser(backend, token));
}

function createBackend(options: ApiServerOptions): Backend {
  const { store: stored, logger, clock = systemClock, random = systemRandom, nodeClient, primary } = options;
  const { store, secretKeys } = withEncryption(options, { clock, nodeClient });
  const cache = new WatchCache({ store, clock, logger });
  const hubs = new WatchHubs({ cache, clock, logger });
  const metrics = primary?.metrics() ?? new Metrics();
  const certificates = new CertificateExpiryTracker(clock, options.ownCertificates);
  metrics.observeState({ cache, hubs, certificates });
  const allocations = new AllocationRecords(cache, new KeyedLock(clock));
  const expiry = new Expiry(store, clock);
  const kinds = new KindTable(options.kinds);
  const extensions = new ExtensionClient({ cache, clock, random, nodeClient: options.nodeClient });
  const converter = new VersionConverter({
    kinds,
    callWebhook: (objects, { apiVersion, ...call }) =>
      convertObjects({ extensions, random, ...call }, objects, apiVersion),
  });
  const quotaUsage = new QuotaUsage(cache, kinds);
  const writes = expiry.over(options.batchWrites ? batching(store, clock) : store);
  const grants = new Grants(cache);
  const storage = new StorageLimits({ cache, grants, clock }, options.storage);
  const history = new HistoryTrimmer({ store: stored, clock, logger });
  // The journal records the entries that `gantry timeline` shows. Its writes go directly to the store instead
  // of being batched with other transactions, so that it can still write its last entries during shutdown.
  const journal = new Journal({ store, writes: expiry.over(store), expiry, clock, logger });
  const backend: Backend = {
    store,
    stored,
    etcd: options.etcd,
    secretKeys,
    writes,
    leaseGroups: new LeaseGroups(cache, clock),
    cache,
    hubs,
    turns: options.turns,
    metrics,
    certificates,
    tokens: new ServiceAccountTokens({
      cache,
      clock,
      keys: options.tokenKeys,
      settings: options.tokenSettings,
    }),
    grants,
    clock,
    random,
    logger,
    allocations,
    disruptions: new DisruptionGuard({ store: writes, cache, expiry, lock: new KeyedLock(clock) }),
    journal,
    storage,
    pulls: primary ? { join: (digest, node) => primary.call('pull', digest, node) } : new PullOrder(),
    leaders: new LeaderLeases(cache, clock),
    totals: new NamespaceTotals(cache, clock),
    history,
    objects: new ObjectStore({
      turns: options.turns,
      store: writes,
      cache,
      converter,
      allocations,
      expiry,
      journal,
      storage,
      history: primary ? { noteVersion: primary.notifier('version') } : history,
      lock: new KeyedLock(clock),
    }),
    kinds,
    quotaUsage,
    quotas: new QuotaGuard({ store: writes, cache, usage: quotaUsage, expiry, lock: new KeyedLock(clock) }),
    nodeClient: options.nodeClient,
    extensions,
    converter,
    serviceRanges: parseRanges(options.serviceCidr ?? defaultServiceCidr),
    summaries: options.nodeClient && new NodeSummaries({ client: options.nodeClient, clock, logger }),
    verifyImage: (check) => images.verify(check),
  };
  const images = new ImageVerifier(backend);
  return backend;
}

/**
 * Returns a wrapper of the store that encrypts Secrets, and a manager for the encryption keys. If no keys are
 * configured, returns the store unwrapped.
 */
function withEncryption(
  { store: stored, secretKeys: keys, logger }: ApiServerOptions,
  { clock, nodeClient }: Pick<Backend, 'clock' | 'nodeClient'>,
): { store: Store; secretKeys: SecretKeys | undefined } {
  if (!keys) return { store: stored, secretKeys: undefined };
  const store = new EncryptedStore(stored, { keys, logger });
  const requestPeer = async (url: URL, signal: AbortSignal) => nodeClient?.stream(url, signal) ?? [];
  return { store, secretKeys: new SecretKeys({ store, keys, clock, logger, requestPeer }) };
}

function batching(store: Store, clock: Clock): WriteStore {
  const batcher = new TransactionBatcher(store, clock);
  return {
    get: (key, options) => store.get(key, options),
    transact: (transaction) => batcher.transact(transaction),
  };
}
