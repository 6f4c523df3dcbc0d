/**
 * Keeps a job from being scaled to zero while it receives ingress traffic. Node agents normally detect
 * traffic on the Service address (see nodeagent/network/demand.ts), but the proxy bypasses that address and
 * connects to tasks directly. This module therefore reports the traffic from HAProxy's request counters.
 */
import { Job, type Service } from '../../../../api/kinds/resources.ts';
import { wokenJobs } from '../../../../api/kinds/services/service-labels.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { splitKey } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import { objectPath } from '../../../../client/resource-path.ts';
import type { Driver } from './driver.ts';

export interface DemandOptions {
  client: Pick<Client, 'raw'>;
  driver: Pick<Driver, 'backends' | 'requests'>;
  /** Returns the Service with this `namespace/name` key. */
  service(key: string): Service | undefined;
}

export class DemandReporter {
  readonly #options: DemandOptions;
  /** The total request count of each HAProxy backend at the time when the counts were last polled. */
  #totals: ReadonlyMap<string, number> = new Map();

  constructor(options: DemandOptions) {
    this.#options = options;
  }

  /**
   * Tells the API server which scale-to-zero jobs are in use. A job is in use if it has open requests, or has
   * received requests since the last poll.
   */
  async poll(): Promise<void> {
    const { driver } = this.#options;
    if (!driver.backends.some((backend) => this.#jobsOf(backend).length > 0)) return;
    const requests = [...(await driver.requests())];
    const used = requests.filter(
      ([backend, { open, total }]) => open > 0 || (total > 0 && total !== this.#totals.get(backend)),
    );
    for (const job of new Set(used.flatMap(([backend]) => this.#jobsOf(backend)))) await this.#report(job);
    this.#totals = new Map(requests.map(([backend, { total }]) => [backend, total]));
  }

  /** Returns the scale-to-zero jobs behind a backend. A backend's name starts with `namespace:service`. */
  #jobsOf(backend: string): string[] {
    const [namespace, name] = backend.split(':');
    const service = this.#options.service(`${namespace}/${name}`);
    return service ? wokenJobs(service.metadata) : [];
  }

  /**
   * Tells the API server that clients are trying to reach the job, so that the job can be scaled up from
   * zero. Does not throw if the job has been deleted.
   */
  async #report(job: string): Promise<void> {
    await this.#options.client
      .raw(objectPath(Job, splitKey(job), 'demand'), { method: 'POST', body: {} })
      .catch(undefinedIfNotFound);
  }
}
