/**
 * One of perhaps several masters: takes part in the election, and answers Mesos' API while it leads. The others show the way
 * to the one that does.
 */

import type { Client } from '../client/client.ts';
import { masterAddressAnnotation, masterLease } from '../client/framework/master-address.ts';
import { LeaderElection } from '../client/leader-election.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import type { RoleAccess } from './http/acls.ts';
import { addressInfo, hostAndPort } from './http/address.ts';
import { type MesosAnswer, type MesosRequest, Refusal } from './http/answer.ts';
import { answerScheduler } from './http/scheduler-endpoint.ts';
import { Cell } from './master/cell.ts';
import { Master } from './master/master.ts';
import { missedEnds, toldUntilAnnotation } from './master/missed-ends.ts';
import { answerFiles, filePaths } from './operator/files-endpoint.ts';
import { type MasterView, viewFor } from './operator/master-view.ts';
import { answerOlder, olderPaths } from './operator/older-endpoints.ts';
import { answerOperator } from './operator/operator-endpoint.ts';

export interface MesosServiceOptions {
  client: Client;
  clock: Clock;
  random: Random;
  logger: Logger;
  /** As a candidate for the Lease. */
  identity: string;
  /** Nodes of others are offered only to frameworks that are REGION_AWARE; default: all nodes are of one. */
  region?: string;
  /** Default: everybody may use any. */
  mayUseRole?: RoleAccess;
  /** Principals that may see all frameworks and change agents. Default: none. */
  operators?: readonly string[];
  /** The master ignores frameworks in other namespaces. */
  namespace: string;
  /** Where schedulers reach this one: host and port. */
  address: { hostname: string; port: number };
}

/** Twice as long as for others: with the lease, a master that is only busy would lose every scheduler that listens. */
const leaseTimes = { leaseDurationMs: 30_000, renewDeadlineMs: 20_000 };

const schedulerPath = '/api/v1/scheduler';

type Endpoint = (request: MesosRequest, master: MasterView) => Promise<MesosAnswer> | MesosAnswer;

/** By path. Each is also there below /master, as with Mesos. */
const operatorEndpoints: Readonly<Record<string, Endpoint | undefined>> = {
  '/api/v1': answerOperator,
  '/api/v1/': answerOperator,
  ...Object.fromEntries(olderPaths.map((path) => [path, answerOlder])),
  ...Object.fromEntries(filePaths.map((path) => [path, answerFiles])),
};

export class MesosService {
  readonly #options: MesosServiceOptions;
  readonly #cell: Cell;
  readonly #election: LeaderElection;
  #master: Master | undefined;

  constructor(options: MesosServiceOptions) {
    const { client, clock, random, logger, identity, address } = options;
    this.#options = options;
    this.#cell = new Cell(options);
    this.#election = new LeaderElection({
      client,
      lease: masterLease,
      identity,
      annotations: this.#said(hostAndPort(address.hostname, address.port)),
      ...leaseTimes,
      clock,
      random,
      logger,
      onStarted: (signal) => this.#lead(signal),
    });
  }

  start(): void {
    this.#cell.start();
    this.#election.start();
  }

  async stop(): Promise<void> {
    await this.#election.stop();
    await this.#cell.stop();
  }

  /** Never rejects: what is wrong with a request is its answer. */
  async answer(request: MesosRequest): Promise<MesosAnswer> {
    try {
      return await this.#answer(request);
    } catch (error) {
      if (error instanceof Refusal)
        return { status: error.status, headers: error.headers, body: error.message };
      this.#options.logger.error({ err: error, path: request.path }, 'a request to Mesos failed');
      return { status: 500, body: 'the request could not be answered; the log of the master says why' };
    }
  }

  #answer(request: MesosRequest): Promise<MesosAnswer> | MesosAnswer {
    const path = request.path.replace(/^\/master(?=\/)/, '');
    if (path === '/redirect') return this.#showLeader('');
    if (path === '/health') return { status: this.#leaderAddress ? 200 : 503 };
    const endpoint = Object.hasOwn(operatorEndpoints, path) ? operatorEndpoints[path] : undefined;
    if (!endpoint && path !== schedulerPath) throw new Refusal(404, `there is nothing at ${request.path}`);
    if (this.#master && this.#election.isLeader) {
      if (!endpoint) return answerScheduler(request, this.#master);
      const { operators = [] } = this.#options;
      return endpoint({ ...request, path }, viewFor(this.#master, request.principal, operators));
    }
    if (this.#election.isLeader) throw new Refusal(503, 'Master has not finished recovery');
    return this.#showLeader(request.path);
  }

  /** For the lease: read anew each time it is written. */
  #said(address: string): Record<string, string> {
    const toldUntil = (): string =>
      this.#master?.toldUntil ?? this.#election.leaderAnnotations[toldUntilAnnotation] ?? '';
    return {
      [masterAddressAnnotation]: address,
      get [toldUntilAnnotation]() {
        return toldUntil();
      },
    };
  }

  #showLeader(path: string): MesosAnswer {
    const address = this.#leaderAddress;
    if (!address) throw new Refusal(503, 'No leader elected');
    return { status: 307, headers: { location: `//${address}${path}` } };
  }

  /** Of a master that answers. One that holds the lease for this address is either not ready yet, or dead and was here before. */
  get #leaderAddress(): string | undefined {
    const { hostname, port } = this.#options.address;
    const own = hostAndPort(hostname, port);
    if (this.#master) return own;
    const { leaderIdentity, leaderAnnotations } = this.#election;
    const address = leaderIdentity && leaderAnnotations[masterAddressAnnotation];
    return address === own ? undefined : address;
  }

  async #lead(signal: AbortSignal): Promise<void> {
    await this.#cell.whenSynced();
    const toldUntil = this.#election.leaderAnnotations[toldUntilAnnotation];
    const missed = await missedEnds({ client: this.#options.client, cell: this.#cell }, toldUntil);
    if (signal.aborted) return;
    const { client, address, ...options } = this.#options;
    const info = addressInfo(address.hostname, address.port);
    const master = new Master({ ...options, cell: this.#cell, client: this.#election.fence(client), info });
    master.start({ missed, toldUntil });
    this.#master = master;
    await new Promise<void>((resolve) => {
      if (signal.aborted) resolve();
      else signal.addEventListener('abort', () => resolve(), { once: true });
    });
    this.#master = undefined;
    await master.stop();
  }
}
