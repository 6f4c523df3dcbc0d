/**
 * Keeps jobs awake that may have no tasks while requests go to them. The proxy talks to their tasks and not to the address of their
 * service, so no agent sees these requests (nodeagent/network/demand.ts): what HAProxy counts is told instead.
 */
import { Job, type Service } from '../../../api/kinds/resources.ts';
import { wokenJobs } from '../../../api/kinds/services/service-labels.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { splitKey } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { objectPath } from '../../../client/resource-path.ts';
import type { Driver } from './driver.ts';

export interface DemandOptions {
  client: Pick<Client, 'raw'>;
  driver: Pick<Driver, 'backends' | 'requests'>;
  /** By `namespace/name`. */
  service(key: string): Service | undefined;
}

export class Demand {
  readonly #options: DemandOptions;
  /** By backend, at the last look. */
  #totals: ReadonlyMap<string, number> = new Map();

  constructor(options: DemandOptions) {
    this.#options = options;
  }

  /** Tells of the jobs that have had requests since the last look, or have open ones. */
  async look(): Promise<void> {
    const { driver } = this.#options;
    if (!driver.backends.some((backend) => this.#jobsOf(backend).length > 0)) return;
    const requests = [...(await driver.requests())];
    const used = requests.filter(
      ([backend, { open, total }]) => open > 0 || (total > 0 && total !== this.#totals.get(backend)),
    );
    for (const job of new Set(used.flatMap(([backend]) => this.#jobsOf(backend)))) await this.#tell(job);
    this.#totals = new Map(requests.map(([backend, { total }]) => [backend, total]));
  }

  /** The name of a backend begins with those of its service. */
  #jobsOf(backend: string): string[] {
    const [namespace, name] = backend.split(':');
    const service = this.#options.service(`${namespace}/${name}`);
    return service ? wokenJobs(service.metadata) : [];
  }

  /** Of a job that is gone nothing is to be said. */
  async #tell(job: string): Promise<void> {
    try {
      await this.#options.client.raw(objectPath(Job, splitKey(job), 'demand'), { method: 'POST', body: {} });
    } catch (error) {
      if (!hasReason(error, 'NotFound')) throw error;
    }
  }
}
