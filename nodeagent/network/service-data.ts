/**
 * The node's cache of Services and EndpointSlices. The DNS server and the service proxy read from it. While
 * the API server is unreachable, the cache serves the last known state. The cache is also saved to disk, so
 * that an agent that starts during an outage can use it.
 */
import { join } from 'node:path';
import { closedToLabel } from '../../api/kinds/applications/preview-isolation.ts';
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { systemNamespace } from '../../api/kinds/names.ts';
import { peersLabel } from '../../api/kinds/networking/policies/peer-groups.ts';
import { EndpointSlice, Service } from '../../api/kinds/resources.ts';
import { serviceNameLabel } from '../../api/kinds/services/service-labels.ts';
import { Informer } from '../../client/informer.ts';
import { ObjectCache, type ObjectReader } from '../../client/object-cache.ts';
import { canonicalAddress } from '../../lib/ip-address.ts';
import { Loop } from '../../lib/loop.ts';
import { readCachedState, writeState } from '../../lib/state-file.ts';
import { type LocalDns, localDnsSlices } from '../dns/local-endpoints.ts';
import { TaskNameLookups } from '../dns/task-name-lookups.ts';
import type { ServiceNames } from '../dns/zone.ts';
import type { ApiPartOptions } from '../part-options.ts';

export interface ServiceDataOptions extends ApiPartOptions {
  /** The directory that holds the on-disk copy of the Services and EndpointSlices. */
  directory: string;
  /** Returns the node's DNS server, which is the endpoint of the `kube-dns` Service. */
  localDns?: () => LocalDns;
}

interface Copy {
  services: Service[];
  slices: EndpointSlice[];
}

interface Caches {
  services: ObjectReader<Service>;
  slices: ObjectReader<EndpointSlice>;
}

/**
 * The minimum interval between writes of the cache to disk, so that a burst of changes causes only one write.
 */
const copyIntervalMs = 5_000;
const ofService = 'service';
const ofJob = 'job';
const ofPeers = 'peers';
const closedTo = 'closed';
const byAddress = 'address';

export class ServiceData implements ServiceNames {
  /** The task names that are in no EndpointSlice. */
  readonly taskNames: TaskNameLookups;
  readonly #services: Informer<Service>;
  readonly #slices: Informer<EndpointSlice>;
  readonly #file: string;
  readonly #localDns: ServiceDataOptions['localDns'];
  readonly #copying: Loop;
  /**
   * The Services and EndpointSlices that were loaded from disk. They are used until the informers have
   * synced. Undefined if no copy was saved on disk.
   */
  #copied: Caches | undefined;
  #isCopied = true;
  /** The listeners of `onNextJobChange`, by job and then by waiter. */
  readonly #jobWaiters = new Map<string, Map<string, () => void>>();

  constructor({ client, directory, localDns, logger, clock }: ServiceDataOptions) {
    this.#file = join(directory, 'services.json');
    this.#localDns = localDns;
    this.taskNames = new TaskNameLookups({ client, directory, logger, clock });
    this.#services = new Informer({ client, resource: Service, logger, clock });
    this.#slices = new Informer({ client, resource: EndpointSlice, logger, clock });
    for (const cache of [this.#services, this.#slices]) cache.onChange(() => (this.#isCopied = false));
    this.#slices.onChange(({ object }) => this.#wakeJobWaiters(object));
    addServiceIndexes(this.#services);
    addSliceIndexes(this.#slices);
    this.#copying = new Loop({
      name: 'services-copy',
      step: () => this.#copy(),
      intervalMs: copyIntervalMs,
      clock,
      logger,
    });
  }

  async start(): Promise<void> {
    this.#copied = await this.#readCopy();
    await this.taskNames.start();
    this.#services.start();
    this.#slices.start();
    this.#copying.start();
  }

  async stop(): Promise<void> {
    await Promise.all([
      this.#services.stop(),
      this.#slices.stop(),
      this.#copying.stop(),
      this.taskNames.stop(),
    ]);
  }

  /**
   * Calls `listener` after every change to a Service or an EndpointSlice. The slices of jobs are left out,
   * because only DNS uses them, and it reads the cache for each query.
   */
  onChange(listener: () => void): void {
    this.#services.onChange(listener);
    this.#slices.onChange((change) => {
      if (!isOnlyOfJob(change.object) || (change.type === 'updated' && !isOnlyOfJob(change.old))) listener();
    });
    void Promise.all([this.#services.whenSynced(), this.#slices.whenSynced()]).then(listener);
  }

  /**
   * Whether all Services and EndpointSlices have been loaded, either from the API server or from the copy
   * that the agent saved on disk.
   */
  get isKnown(): boolean {
    return this.#hasSynced || this.#copied !== undefined;
  }

  services(namespace?: string): Service[] {
    return this.#caches.services.list(namespace);
  }

  service(namespace: string, name: string): Service | undefined {
    return this.#caches.services.get({ namespace, name });
  }

  serviceAt(address: string): Service | undefined {
    return this.#caches.services.by(byAddress, address)[0];
  }

  slicesOf(namespace: string, service: string): EndpointSlice[] {
    const stored = this.#caches.slices.by(ofService, `${namespace}/${service}`);
    const empty = stored.length === 0 ? this.service(namespace, service) : undefined;
    return empty && this.#localDns ? localDnsSlices(empty, this.#localDns()) : stored;
  }

  slicesOfJob(namespace: string, job: string): EndpointSlice[] {
    return this.#caches.slices.by(ofJob, `${namespace}/${job}`);
  }

  /** Calls `listener` once, when a slice of the job changes. It replaces an earlier listener of `waiter`. */
  onNextJobChange(
    { namespace, job, waiter }: Record<'namespace' | 'job' | 'waiter', string>,
    listener: () => void,
  ): void {
    const key = `${namespace}/${job}`;
    this.#jobWaiters.set(key, (this.#jobWaiters.get(key) ?? new Map()).set(waiter, listener));
  }

  #wakeJobWaiters({ metadata: { namespace, labels = {} } }: EndpointSlice): void {
    const key = `${namespace}/${labels[jobNameLabel]}`;
    const waiters = this.#jobWaiters.get(key);
    this.#jobWaiters.delete(key);
    for (const listener of waiters?.values() ?? []) listener();
  }

  /** Returns the EndpointSlices of a peer group: the pods that a network policy rule selects by label. */
  slicesOfPeers(group: string): EndpointSlice[] {
    return this.#caches.slices.by(ofPeers, `${systemNamespace}/${group}`);
  }

  /** Returns the EndpointSlices with the addresses to which the tasks of an isolated preview cannot connect. */
  slicesClosedTo(namespace: string): EndpointSlice[] {
    return this.#caches.slices.by(closedTo, `${systemNamespace}/${namespace}`);
  }

  slicesAt(address: string): EndpointSlice[] {
    return this.#caches.slices.by(byAddress, address);
  }

  hasNames(namespace: string): boolean {
    const { services, slices } = this.#caches;
    return [services, slices].some((cache) => cache.list(namespace).length > 0);
  }

  get #hasSynced(): boolean {
    return this.#services.hasSynced && this.#slices.hasSynced;
  }

  get #caches(): Caches {
    if (this.#hasSynced || !this.#copied)
      return { services: this.#services.cache, slices: this.#slices.cache };
    return this.#copied;
  }

  async #copy(): Promise<void> {
    if (this.#isCopied || !this.#hasSynced) return;
    this.#isCopied = true;
    const copy: Copy = { services: this.#services.cache.list(), slices: this.#slices.cache.list() };
    await writeState(this.#file, copy, { mode: 0o600 });
  }

  async #readCopy(): Promise<Caches | undefined> {
    const { services, slices } = (await readCachedState<Copy>(this.#file)) ?? {};
    if (!services || !slices) return undefined;
    const copied = { services: new ObjectCache<Service>(), slices: new ObjectCache<EndpointSlice>() };
    addServiceIndexes(copied.services);
    addSliceIndexes(copied.slices);
    for (const service of services) copied.services.set(service);
    for (const slice of slices) copied.slices.set(slice);
    return copied;
  }
}

function isOnlyOfJob({ metadata: { labels = {} } }: EndpointSlice): boolean {
  return jobNameLabel in labels && !(serviceNameLabel in labels) && !(peersLabel in labels);
}

type Indexed<T> = { addIndex(name: string, valuesOf: (object: T) => string[]): void };

function addServiceIndexes(cache: Indexed<Service>): void {
  cache.addIndex(
    byAddress,
    ({ spec: { clusterIP, clusterIPs = clusterIP === undefined ? [] : [clusterIP] } }) =>
      clusterIPs.map(canonicalAddress),
  );
}

function addSliceIndexes(cache: Indexed<EndpointSlice>): void {
  const labelled =
    (label: string) =>
    ({ metadata: { namespace, labels = {} } }: EndpointSlice) =>
      labels[label] === undefined ? [] : [`${namespace}/${labels[label]}`];
  cache.addIndex(ofService, labelled(serviceNameLabel));
  cache.addIndex(ofJob, labelled(jobNameLabel));
  cache.addIndex(ofPeers, labelled(peersLabel));
  cache.addIndex(closedTo, labelled(closedToLabel));
  cache.addIndex(byAddress, ({ endpoints }) =>
    endpoints.flatMap(({ addresses }) => addresses.map(canonicalAddress)),
  );
}
