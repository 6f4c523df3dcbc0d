/**
 * One Mesos master replica. It takes part in leader election and serves the Mesos API while it is the leader.
 * Standbys redirect requests to the leader.
 */

import type { Client } from '../client/client.ts';
import { masterAddressAnnotation, masterLease } from '../client/framework/master-address.ts';
import { LeaderElection } from '../client/leader-election.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import type { RoleAccess } from './http/acls.ts';
import { addressInfo, hostAndPort } from './http/address.ts';
import { MesosHttpError, type MesosRequest, type MesosResponse } from './http/response.ts';
import { handleSchedulerRequest } from './http/scheduler-endpoint.ts';
import { ClusterCache } from './master/cluster-cache.ts';
import { Master } from './master/master.ts';
import { deliveredVersionAnnotation, missedDeletions } from './master/missed-deletions.ts';
import { filePaths, handleFilesRequest } from './operator/files-endpoint.ts';
import { handleLegacyRequest, legacyPaths } from './operator/legacy-endpoints.ts';
import { type MasterView, viewFor } from './operator/master-view.ts';
import { handleOperatorRequest } from './operator/operator-endpoint.ts';

export interface MesosServiceOptions {
  client: Client;
  clock: Clock;
  random: Random;
  logger: Logger;
  /** This replica's identity for leader election. */
  identity: string;
  /**
   * The master's region. Nodes in other regions are offered only to REGION_AWARE frameworks. If unset,
   * regions are ignored.
   */
  region?: string;
  /** Decides which roles a principal may use. If unset, all roles are allowed. */
  mayUseRole?: RoleAccess;
  /** Principals that may see all frameworks and change agents. Default: none. */
  operators?: readonly string[];
  /**
   * The namespace that holds the master's Framework objects. The master ignores frameworks in other
   * namespaces.
   */
  namespace: string;
  /** The host and port that this replica of the Mesos master advertises to framework schedulers. */
  address: { hostname: string; port: number };
}

/**
 * The leader election timeouts. They are twice as long as those of other components, so that a busy Mesos
 * master does not lose its lease. Losing the lease would disconnect every framework's scheduler.
 */
const leaseTimes = { leaseDurationMs: 30_000, renewDeadlineMs: 20_000 };

const schedulerPath = '/api/v1/scheduler';

type Endpoint = (request: MesosRequest, master: MasterView) => Promise<MesosResponse> | MesosResponse;

/** The operator API handlers, by path. As in Mesos, each is also served under /master. */
const operatorEndpoints: Readonly<Record<string, Endpoint | undefined>> = {
  '/api/v1': handleOperatorRequest,
  '/api/v1/': handleOperatorRequest,
  ...Object.fromEntries(legacyPaths.map((path) => [path, handleLegacyRequest])),
  ...Object.fromEntries(filePaths.map((path) => [path, handleFilesRequest])),
};

export class MesosService {
  readonly #options: MesosServiceOptions;
  readonly #cluster: ClusterCache;
  readonly #election: LeaderElection;
  #master: Master | undefined;

  constructor(options: MesosServiceOptions) {
    const { client, clock, random, logger, identity, address } = options;
    this.#options = options;
    this.#cluster = new ClusterCache(options);
    this.#election = new LeaderElection({
      client,
      lease: masterLease,
      identity,
      annotations: this.#leaseAnnotations(hostAndPort(address.hostname, address.port)),
      ...leaseTimes,
      clock,
      random,
      logger,
      onStarted: (signal) => this.#lead(signal),
    });
  }

  start(): void {
    this.#cluster.start();
    this.#election.start();
  }

  async stop(): Promise<void> {
    await this.#election.stop();
    await this.#cluster.stop();
  }

  /** Handles a request. Never rejects: errors become HTTP error responses. */
  async handle(request: MesosRequest): Promise<MesosResponse> {
    try {
      return await this.#handle(request);
    } catch (error) {
      if (error instanceof MesosHttpError)
        return { status: error.status, headers: error.headers, body: error.message };
      this.#options.logger.error({ err: error, path: request.path }, 'failed to handle a Mesos API request');
      return { status: 500, body: "internal error; see the master's log for details" };
    }
  }

  #handle(request: MesosRequest): Promise<MesosResponse> | MesosResponse {
    const path = request.path.replace(/^\/master(?=\/)/, '');
    if (path === '/redirect') return this.#redirectToLeader('');
    if (path === '/health') return { status: this.#leaderAddress ? 200 : 503 };
    const endpoint = Object.hasOwn(operatorEndpoints, path) ? operatorEndpoints[path] : undefined;
    if (!endpoint && path !== schedulerPath) throw new MesosHttpError(404, `no endpoint at ${request.path}`);
    if (this.#master && this.#election.isLeader) {
      if (!endpoint) return handleSchedulerRequest(request, this.#master);
      const { operators = [] } = this.#options;
      return endpoint({ ...request, path }, viewFor(this.#master, request.principal, operators));
    }
    if (this.#election.isLeader) throw new MesosHttpError(503, 'Master has not finished recovery');
    return this.#redirectToLeader(request.path);
  }

  /**
   * Returns the two annotations for the leader election Lease. The first holds the master's address. The
   * second holds the Task resourceVersion up to which status updates have been delivered to frameworks. The
   * second annotation is defined as a getter, so that each Lease renewal writes the latest value.
   */
  #leaseAnnotations(address: string): Record<string, string> {
    const deliveredVersion = (): string =>
      this.#master?.deliveredVersion ?? this.#election.leaderAnnotations[deliveredVersionAnnotation] ?? '';
    return {
      [masterAddressAnnotation]: address,
      get [deliveredVersionAnnotation]() {
        return deliveredVersion();
      },
    };
  }

  #redirectToLeader(path: string): MesosResponse {
    const address = this.#leaderAddress;
    if (!address) throw new MesosHttpError(503, 'No leader elected');
    return { status: 307, headers: { location: `//${address}${path}` } };
  }

  /**
   * The address of the leader, or undefined if no leader can serve requests. The Lease may name this
   * replica's address while this replica is not leading. The result is then undefined too: either this
   * replica is still starting, or a dead process with the same address holds the Lease.
   */
  get #leaderAddress(): string | undefined {
    const { hostname, port } = this.#options.address;
    const own = hostAndPort(hostname, port);
    if (this.#master) return own;
    const { leaderIdentity, leaderAnnotations } = this.#election;
    const address = leaderIdentity && leaderAnnotations[masterAddressAnnotation];
    return address === own ? undefined : address;
  }

  async #lead(signal: AbortSignal): Promise<void> {
    await this.#cluster.whenSynced();
    const deliveredVersion = this.#election.leaderAnnotations[deliveredVersionAnnotation];
    const missed = await missedDeletions(
      { client: this.#options.client, cluster: this.#cluster },
      deliveredVersion,
    );
    if (signal.aborted) return;
    const { client, address, ...options } = this.#options;
    const info = addressInfo(address.hostname, address.port);
    const master = new Master({
      ...options,
      cluster: this.#cluster,
      client: this.#election.fence(client),
      info,
    });
    master.start({ missed, deliveredVersion });
    this.#master = master;
    await new Promise<void>((resolve) => {
      if (signal.aborted) resolve();
      else signal.addEventListener('abort', () => resolve(), { once: true });
    });
    this.#master = undefined;
    await master.stop();
  }
}
