/**
 * Limits the requests with which the job controller creates and deletes many tasks at once. The API server
 * handles the controllers' requests in order, so each batch in flight delays the jobs of all namespaces.
 */
import type { Job } from '../../api/kinds/resources.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import type { CreateTask } from './plan.ts';

/** With two batches, the controller can prepare one while the API server stores the other. */
const batchesPerNamespace = 2;

export class BulkWrites {
  readonly #namespaces = new Map<string, { limit: InFlightLimit; batches: number }>();

  /** Runs `write` when the namespace has few enough batches in flight. */
  async run<T>(namespace: string, write: () => Promise<T>): Promise<T> {
    const use = this.#namespaces.get(namespace) ?? {
      limit: new InFlightLimit(batchesPerNamespace),
      batches: 0,
    };
    this.#namespaces.set(namespace, use);
    use.batches++;
    try {
      return await use.limit.run(write);
    } finally {
      if (--use.batches === 0) this.#namespaces.delete(namespace);
    }
  }
}

/** The API server parses and stores a whole batch before it does anything else. */
const maxBatchBytes = 512 * 1024;
/** The size of a container's reference to one variable of its index. */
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
