/**
 * Injects machine failures while a workload trace is replayed. Only machines in a node pool are made to fail.
 * The pool replaces them, so the cluster loses nothing permanently.
 */
import { poolLabel } from '../../api/kinds/nodes/node-labels.ts';
import { Node } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { repeat } from '../../lib/poll.ts';
import { seededRandom } from '../../lib/random.ts';
import type { WatchContext } from '../watch/streams.ts';
import { failures } from './select-load.ts';

interface Failing extends WatchContext {
  /** The replay speed: how many seconds of the trace are replayed in one real second. */
  speed: number;
  seed: number;
}

/**
 * Simulates machine failures by deleting random nodes that belong to node pools. Runs until the signal
 * aborts. `nodes` returns the current nodes.
 */
export async function failMachines(
  nodes: () => readonly Node[],
  { client, clock, signal, speed, seed }: Failing,
): Promise<void> {
  const random = seededRandom(seed);
  const chance = 1 - Math.exp(-speed / failures.lifeSeconds);
  const failSome = async (): Promise<void> => {
    for (const { metadata } of nodes())
      if (metadata.labels?.[poolLabel] !== undefined && random.next() < chance)
        await client.delete(Node, { name: metadata.name }).catch(undefinedIfNotFound);
  };
  await repeat(failSome, { clock, intervalMs: 1000, signal });
}
