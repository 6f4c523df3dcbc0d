/**
 * Group commit: writes that are queued while one batch is being persisted go into the next batch.
 *
 * Invariant: only one batch is in flight. A caller's promise resolves after its batch is durable and
 * published, and rejects if the batch fails.
 */
import { asApiError } from '../meta/api-error.ts';
import type { CommitBatch } from './commit-batch.ts';

export interface CommitSteps {
  begin(): CommitBatch;
  /** Writes the batch durably and atomically. */
  append(batch: CommitBatch): Promise<void>;
  /** Makes a batch of writes visible to the store's readers and watchers. */
  publish(batch: CommitBatch): void;
}

interface Queued {
  sizeBytes: number;
  evaluate(batch: CommitBatch): void;
  done(): void;
  failed(error: Error): void;
}

/** The size limit of a batch, so that a long queue does not turn into one huge write. */
const maxBatchBytes = 4 << 20;

export class CommitQueue {
  readonly #steps: CommitSteps;
  readonly #queue: Queued[] = [];
  #running: Promise<void> | undefined;

  constructor(steps: CommitSteps) {
    this.#steps = steps;
  }

  /**
   * Queues a write, to be committed in a batch with other writes. `evaluate` computes the write, and sees the
   * store's latest state when it runs. Resolves with the result of `evaluate` once the batch is durable and
   * visible to readers.
   */
  submit<T>(sizeBytes: number, evaluate: (batch: CommitBatch) => T): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      let outcome: T;
      this.#queue.push({
        sizeBytes,
        evaluate: (batch) => {
          outcome = evaluate(batch);
        },
        done: () => resolve(outcome),
        failed: reject,
      });
      this.#running ??= this.#run();
    });
  }

  async idle(): Promise<void> {
    await this.#running;
  }

  async #run(): Promise<void> {
    // Yield once, so that writes submitted in the same tick share the first batch.
    await Promise.resolve();
    while (this.#queue.length > 0) await this.#commit(this.#take());
    this.#running = undefined;
  }

  #take(): Queued[] {
    let sizeBytes = 0;
    let count = 0;
    while (count < this.#queue.length && sizeBytes < maxBatchBytes) {
      sizeBytes += this.#queue[count++]!.sizeBytes;
    }
    return this.#queue.splice(0, count);
  }

  async #commit(queued: Queued[]): Promise<void> {
    const batch = this.#steps.begin();
    const evaluated = queued.filter((item) => evaluates(item, batch));
    try {
      if (!batch.isEmpty) await this.#steps.append(batch);
    } catch (error) {
      for (const item of evaluated) item.failed(asApiError(error));
      return;
    }
    this.#steps.publish(batch);
    for (const item of evaluated) item.done();
  }
}

function evaluates(item: Queued, batch: CommitBatch): boolean {
  try {
    item.evaluate(batch);
    return true;
  } catch (error) {
    item.failed(asApiError(error));
    return false;
  }
}
