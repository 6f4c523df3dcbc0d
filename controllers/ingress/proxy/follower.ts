/** Follows the objects, and has the driver do what they say: shortly after the first change, in one step with those after it. */
import { serviceAuthority } from '../../../api/kinds/certificates/certificate-names.ts';
import { ConfigMap, EndpointSlice, type Secret, Service } from '../../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../../api/kinds/services/service-labels.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { type Change, Informer } from '../../../client/informer.ts';
import { type Clock, sleep } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { metricsSecretKey, metricsTokenDigest } from '../metrics-token.ts';
import type { Routes } from '../routes.ts';
import { isOnlyReport } from '../summary.ts';
import { Demand } from './demand.ts';
import type { Driver } from './driver.ts';
import { FollowedSecrets } from './followed-secrets.ts';

/** What all routes lead to. */
export interface Backends {
  service(key: string): Service | undefined;
  secret(key: string): Secret | undefined;
  slices(key: string): readonly EndpointSlice[];
}

/** An informer, of whatever kind. */
interface Informed {
  onChange(handler: (change: Change<KubeObject>) => void): unknown;
  start(): void;
  whenSynced(): Promise<unknown>;
  stop(): Promise<unknown>;
}

/** The objects that say what is served: Ingresses, or a Gateway and its routes. */
export interface RouteSource {
  informers: readonly Informed[];
  /** `namespace/name` of those that are to be read. */
  secrets(): readonly string[];
  routes(backends: Backends): Routes;
}

export type Informing = Pick<FollowerOptions, 'client' | 'clock' | 'logger'>;

export interface FollowerOptions {
  client: Client;
  driver: Pick<Driver, 'apply' | 'removeLeft' | 'isMakeshift' | 'backends' | 'requests'>;
  clock: Clock;
  logger: Logger;
  source: RouteSource;
}

/** Changes of one `apply` come together. */
const gatherMs = 20;
const tidyMs = 5_000;
/** Well below the shortest `idleAfter` of a job. */
const demandMs = 3_000;
/** Services keep the name of a spare backend so long at most, in logs and metrics. */
const makeshiftMs = 30_000;

export class Follower {
  readonly #options: FollowerOptions;
  readonly #services: Informer<Service>;
  readonly #slices: Informer<EndpointSlice>;
  readonly #secrets: FollowedSecrets;
  readonly #informers: readonly Informed[];
  readonly #loop: Loop;
  readonly #demand: Loop;
  #isChanged = true;
  #tidiedMs = 0;
  #authority: string | undefined;

  constructor(options: FollowerOptions) {
    const { client, clock, logger, source, driver } = options;
    this.#options = options;
    const wake = (): void => {
      this.#isChanged = true;
      this.#loop.wake();
    };
    const common = { client, clock, logger };
    this.#services = new Informer({ ...common, resource: Service });
    this.#slices = new Informer({ ...common, resource: EndpointSlice });
    this.#slices.addIndex('service', ({ metadata: { namespace, labels = {} } }) => {
      const service = labels[serviceNameLabel];
      return service === undefined ? [] : [`${namespace}/${service}`];
    });
    this.#informers = [...source.informers, this.#services, this.#slices];
    this.#secrets = new FollowedSecrets({ ...common, onChange: wake });
    this.#loop = new Loop({
      name: 'routes',
      step: () => this.#step(),
      intervalMs: tidyMs,
      backoff: { baseMs: 100, maxMs: 5_000 },
      clock,
      logger,
    });
    const demand = new Demand({ client, driver, service: (key) => this.#services.cache.get(key) });
    this.#demand = new Loop({
      name: 'demand',
      step: () => demand.look(),
      intervalMs: demandMs,
      clock,
      logger,
    });
    for (const informer of this.#informers) informer.onChange((change) => isOnlyReport(change) || wake());
  }

  /** Resolves when what is there is known; the first routes follow at once. */
  async start(): Promise<void> {
    for (const informer of this.#informers) informer.start();
    await Promise.all(this.#informers.map((informer) => informer.whenSynced()));
    this.#secrets.start();
    this.#loop.start();
    this.#demand.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#demand.stop()]);
    await this.#secrets.stop();
    await Promise.all(this.#informers.map((informer) => informer.stop()));
  }

  /** By which servers are verified, if any are. It comes with the first certificate that it signs, and may be followed by another. */
  async #authorityFor({ backends }: Routes): Promise<string | undefined> {
    const isVerified = [...backends.values()].some((servers) =>
      [...servers.values()].some(({ verified }) => verified !== undefined),
    );
    if (!isVerified) return this.#authority;
    const { client } = this.#options;
    // Without an answer, it is the one that is known.
    const record = await client.get(ConfigMap, serviceAuthority).catch(() => undefined);
    this.#authority = record?.data?.['ca.crt'] ?? this.#authority;
    if (this.#authority === undefined) this.#isChanged = true;
    return this.#authority;
  }

  async #step(): Promise<void> {
    const { driver, clock, source } = this.#options;
    const isDue = driver.isMakeshift && clock.monotonicMs() - this.#tidiedMs > makeshiftMs;
    if (!this.#isChanged && !isDue) return driver.removeLeft();
    await sleep(clock, gatherMs);
    this.#isChanged = false;
    try {
      await this.#secrets.want([...source.secrets(), metricsSecretKey]);
      const routes = source.routes({
        service: (key) => this.#services.cache.get(key),
        secret: (key) => this.#secrets.get(key),
        slices: (key) => this.#slices.cache.by('service', key),
      });
      const authority = await this.#authorityFor(routes);
      const trusting = authority === undefined ? routes : { ...routes, serviceAuthority: authority };
      const digest = metricsTokenDigest(this.#secrets.get(metricsSecretKey));
      await driver.apply({ ...trusting, metricsTokenDigest: digest }, { tidily: isDue });
      if (isDue || !driver.isMakeshift) this.#tidiedMs = clock.monotonicMs();
    } catch (error) {
      this.#isChanged = true;
      throw error;
    }
  }
}
