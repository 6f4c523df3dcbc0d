/**
 * Watches the API objects that define routes, such as Ingresses, and applies the resulting routes to HAProxy.
 * Changes that arrive close together are applied in one batch.
 */
import { serviceCaConfigMap } from '../../../../api/kinds/certificates/certificate-names.ts';
import { ConfigMap, EndpointSlice, type Secret, Service } from '../../../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../../../api/kinds/services/service-labels.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import type { KubeObject } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import { type Change, Informer } from '../../../../client/informer.ts';
import { type Clock, sleep } from '../../../../lib/clock.ts';
import type { Logger } from '../../../../lib/logger.ts';
import { Loop } from '../../../../lib/loop.ts';
import { metricsSecretKey, metricsTokenDigest } from '../metrics-token.ts';
import type { Routes } from '../routes.ts';
import { isStatusOnlyChange } from '../summary.ts';
import type { AuthServer } from './auth/auth-server.ts';
import { DemandReporter } from './demand.ts';
import type { Driver } from './driver.ts';
import { SecretPoller } from './secret-poller.ts';

/** Looks up the Services, Secrets and EndpointSlices that routes reference. */
export interface Backends {
  service(key: string): Service | undefined;
  secret(key: string): Secret | undefined;
  slices(key: string): readonly EndpointSlice[];
}

/** An informer for any kind of object. Only the methods that do not depend on the kind are included. */
interface AnyInformer {
  onChange(handler: (change: Change<KubeObject>) => void): unknown;
  start(): void;
  whenSynced(): Promise<unknown>;
  stop(): Promise<unknown>;
}

/** The source of the routes: either all Ingresses, or one Gateway and its routes. */
export interface RouteSource {
  informers: readonly AnyInformer[];
  /** Returns the `namespace/name` of each Secret that the routes need. */
  secrets(): readonly string[];
  routes(backends: Backends): Routes;
}

export type InformerDependencies = Pick<RouteSyncerOptions, 'client' | 'clock' | 'logger'>;

export interface RouteSyncerOptions {
  client: Client;
  driver: Pick<Driver, 'apply' | 'removeLeft' | 'usesSpareBackends' | 'backends' | 'requests'>;
  clock: Clock;
  logger: Logger;
  source: RouteSource;
  /** Only the proxy for Ingresses authenticates clients. */
  authServer?: Pick<AuthServer, 'update'> | undefined;
}

/**
 * How long the proxy waits after a change before it updates its routes. This short delay lets it handle all
 * objects from one `gantry apply` in one batch.
 */
const gatherMs = 20;
const tidyMs = 5_000;
/**
 * How often the proxy reports that a job is receiving traffic. These reports are for jobs that can scale to
 * zero when idle. The interval must be well below the shortest `idleAfter` that a job can have.
 */
const demandMs = 3_000;
/**
 * How long a new Service may use a spare backend before HAProxy is reloaded. HAProxy cannot create backends
 * at runtime, so a new Service first uses an empty, preconfigured spare. Logs and metrics show the spare's
 * name until the reload gives the Service a backend with its own name.
 */
const maxSpareBackendMs = 30_000;

export class RouteSyncer {
  readonly #options: RouteSyncerOptions;
  readonly #services: Informer<Service>;
  readonly #slices: Informer<EndpointSlice>;
  readonly #secrets: SecretPoller;
  readonly #informers: readonly AnyInformer[];
  readonly #loop: Loop;
  readonly #demand: Loop;
  #isChanged = true;
  #lastCleanupMs = 0;
  #authority: string | undefined;

  constructor(options: RouteSyncerOptions) {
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
    this.#secrets = new SecretPoller({ ...common, onChange: wake });
    this.#loop = new Loop({
      name: 'routes',
      step: () => this.#step(),
      intervalMs: tidyMs,
      backoff: { baseMs: 100, maxMs: 5_000 },
      clock,
      logger,
    });
    const demand = new DemandReporter({ client, driver, service: (key) => this.#services.cache.get(key) });
    this.#demand = new Loop({
      name: 'demand',
      step: () => demand.poll(),
      intervalMs: demandMs,
      clock,
      logger,
    });
    for (const informer of this.#informers)
      informer.onChange((change) => isStatusOnlyChange(change) || wake());
  }

  /** Resolves once the informers have synced. The initial routes are applied right afterwards. */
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

  /**
   * Returns the CA certificate with which the proxy verifies the TLS certificates of backends.
   *
   * While any backend needs verification, the certificate is read from its ConfigMap on every call. The CA
   * does not exist until the first task requests a certificate from it, and it may be rotated later.
   */
  async #serviceCaFor({ backends }: Routes): Promise<string | undefined> {
    const isVerified = [...backends.values()].some((servers) =>
      [...servers.values()].some(({ verified }) => verified !== undefined),
    );
    if (!isVerified) return this.#authority;
    const { client, logger } = this.#options;
    const record = await client
      .get(ConfigMap, serviceCaConfigMap)
      .catch(undefinedIfNotFound)
      .catch(
        (err: unknown) => void logger.warn({ err }, 'cannot read the service CA; keeping the last known one'),
      );
    this.#authority = record?.data?.['ca.crt'] ?? this.#authority;
    if (this.#authority === undefined) this.#isChanged = true;
    return this.#authority;
  }

  async #step(): Promise<void> {
    const { driver, clock, source, authServer } = this.#options;
    const isDue = driver.usesSpareBackends && clock.monotonicMs() - this.#lastCleanupMs > maxSpareBackendMs;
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
      authServer?.update(routes.authentication);
      const authority = await this.#serviceCaFor(routes);
      const trusting = authority === undefined ? routes : { ...routes, serviceAuthority: authority };
      const digest = metricsTokenDigest(this.#secrets.get(metricsSecretKey));
      await driver.apply({ ...trusting, metricsTokenDigest: digest }, { tidily: isDue });
      if (isDue || !driver.usesSpareBackends) this.#lastCleanupMs = clock.monotonicMs();
    } catch (error) {
      this.#isChanged = true;
      throw error;
    }
  }
}
