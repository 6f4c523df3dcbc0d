/**
 * Limits the requests with which the job controller creates and deletes many tasks at once. The API server
 * handles the controllers' requests in order, so each batch in flight delays the jobs of all namespaces.
 */

import type { Job } from '../../../api/kinds/resources.ts';
import type { Clock } from '../../../lib/clock.ts';
import { InFlightLimit } from '../../../lib/in-flight-limit.ts';
import type { CreateTask } from './plan.ts';

/** With two batches, the controller can prepare one while the API server stores the other. */
const batchesPerNamespace = 2;

/** Another namespace counts as busy for this long after one of its jobs was reconciled. */
const contendedMs = 2000;
/** Creating or deleting fewer tasks never pauses, because it ends before it can delay other namespaces noticeably. */
const minTasksToPause = 5000;
const maxPauseMs = 2000;

type PauseClock = Pick<Clock, 'monotonicMs' | 'after'>;

export class BulkWrites {
  readonly #namespaces = new Map<string, { limit: InFlightLimit; batches: number }>();
  readonly #clock: PauseClock | undefined;
  /** The two namespaces whose jobs were reconciled last, the latest first. */
  #active: { namespace: string; atMs: number }[] = [];

  /** Without a clock, batches never pause. */
  constructor(clock?: PauseClock) {
    this.#clock = clock;
  }

  noteReconcile(namespace: string): void {
    if (!this.#clock) return;
    const other = this.#active.filter((each) => each.namespace !== namespace).slice(0, 1);
    this.#active = [{ namespace, atMs: this.#clock.monotonicMs() }, ...other];
  }

  /**
   * Runs `write` when the namespace has few enough batches in flight. `tasks` is the size of the whole change.
   * While other namespaces have work, a huge change pauses after each batch for as long as the batch took.
   */
  async run<T>(
    { namespace, tasks }: { namespace: string; tasks: number },
    write: () => Promise<T>,
  ): Promise<T> {
    const use = this.#namespaces.get(namespace) ?? {
      limit: new InFlightLimit(batchesPerNamespace),
      batches: 0,
    };
    this.#namespaces.set(namespace, use);
    use.batches++;
    try {
      return await use.limit.run(tasks < minTasksToPause ? write : () => this.#withPause(namespace, write));
    } finally {
      if (--use.batches === 0) this.#namespaces.delete(namespace);
    }
  }

  async #withPause<T>(namespace: string, write: () => Promise<T>): Promise<T> {
    const clock = this.#clock;
    if (!clock) return write();
    const startMs = clock.monotonicMs();
    const result = await write();
    const endMs = clock.monotonicMs();
    if (this.#active.some((each) => each.namespace !== namespace && endMs - each.atMs < contendedMs))
      await new Promise<void>((resolve) => clock.after(Math.min(endMs - startMs, maxPauseMs), resolve));
    return result;
  }
}

/** Limits the size of a batch, because the API server parses and stores a whole batch before it does anything else. */
const maxBatchBytes = 512 * 1024;
/** The estimated bytes that each `spec.indexEnv` variable adds to a container's spec. */
const referenceBytes = 150;

/** Returns the first of `creations`, and as many of the following ones as fit into one batch. */
export function fittingBatch(
  { spec: { template } }: Job,
  creations: readonly CreateTask[],
): readonly CreateTask[] {
  if (creations.length <= 1) return creations;
  const templateBytes = JSON.stringify(template).length;
  const containers = template.spec.containers.length + (template.spec.initContainers?.length ?? 0);
  let bytes = 0;
  const end = creations.findIndex(({ variables = {} }) => {
    bytes += templateBytes;
    for (const [name, value] of Object.entries(variables))
      bytes += value.length + containers * (name.length + referenceBytes);
    return bytes > maxBatchBytes;
  });
  return end < 0 ? creations : creations.slice(0, Math.max(1, end));
}
