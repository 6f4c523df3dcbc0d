/**
 * Creates the pods of a Kubernetes workload, and records their names in the job's status (unused-names.ts).
 *
 * Invariant: both happen in one transaction, so neither a crash nor a stale copy of the job can reuse a name.
 */
import { Job } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import type { Client, Write } from '../../../client/client.ts';
import { InFlightLimit } from '../../../lib/in-flight-limit.ts';
import { statusWrite, withoutOperationIndex } from '../../toolkit/writes.ts';
import type { CreateTask } from './plan.ts';
import { usedAttempts } from './unused-names.ts';

type CreationOf = (action: CreateTask) => Write;

export class PodCreator {
  /** The job after the last transaction. */
  job: Job;
  readonly #client: Client;
  /** The ReplicaSets of a job create their pods concurrently, but each transaction needs the result of the last. */
  readonly #turns = new InFlightLimit(1);

  constructor(job: Job, client: Client) {
    this.job = job;
    this.#client = client;
  }

  /**
   * Creates the pods of the batch, or as many of its first ones as the API server accepts, and returns those. Throws
   * ApiError if it creates none, with the reason Conflict if the job has changed.
   */
  create(batch: readonly CreateTask[], creationOf: CreationOf): Promise<readonly CreateTask[]> {
    return this.#turns.run(() => this.#create(batch, creationOf));
  }

  async #create(batch: readonly CreateTask[], creationOf: CreationOf): Promise<readonly CreateTask[]> {
    const status = { ...this.job.status, ...usedAttempts(this.job, batch) };
    try {
      const writes = [statusWrite(Job, this.job, status), ...batch.map(creationOf)];
      this.job = (await this.#client.transact(writes))[0] as Job;
      return batch;
    } catch (error) {
      if (batch.length > 1 && hasReason(error, 'AlreadyExists', 'Forbidden', 'RequestEntityTooLarge'))
        return this.#create(batch.slice(0, batch.length / 2), creationOf);
      // A pod of another workload has the name. For example, StatefulSet `db-0` and Deployment `db` both use `db-0-0`.
      if (hasReason(error, 'AlreadyExists'))
        return this.#create(
          batch.map((action) => ({ ...action, attempt: action.attempt + 1 })),
          creationOf,
        );
      throw withoutOperationIndex(error);
    }
  }
}
