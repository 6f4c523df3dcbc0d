/**
 * Which nodes are given up: not heard of for as long as the pool says, by the clock on the wall and by how long this
 * process has seen it, so that no clock that jumps takes a machine. While much of the cluster is not heard of, the network
 * is the likelier culprit, and nobody is given up (as in node-lifecycle/zones.ts).
 */

import type { Node, NodePool } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import type { Clock } from '../../lib/clock.ts';
import { durationMs } from '../../lib/duration.ts';
import { isMarkedUnreachable } from '../node-lifecycle/heartbeats.ts';
import { defaultRates, zoneStateOf } from '../node-lifecycle/zones.ts';

export class Losses {
  /** By uid of the node: since when, on the monotonic clock. */
  readonly #silentSinceMs = new Map<string, number>();

  among(all: readonly Node[], { pool, clock }: { pool: NodePool; clock: Clock }): (node: Node) => boolean {
    const silent = all.filter(isMarkedUnreachable);
    const monotonicMs = clock.monotonicMs();
    const uids = new Set(silent.map(({ metadata }) => metadata.uid ?? ''));
    for (const uid of this.#silentSinceMs.keys()) if (!uids.has(uid)) this.#silentSinceMs.delete(uid);
    for (const uid of uids) if (!this.#silentSinceMs.has(uid)) this.#silentSinceMs.set(uid, monotonicMs);
    const count = { nodes: all.length, down: silent.length };
    if (silent.length === 0 || zoneStateOf(count, defaultRates) !== 'normal') return () => false;
    const patienceMs = durationMs(pool.spec.lostAfter) ?? Number.POSITIVE_INFINITY;
    return (node) => {
      const seenMs = this.#silentSinceMs.get(node.metadata.uid ?? '');
      const since = conditionOf(node.status.conditions, 'Ready')?.lastTransitionTime;
      if (!isMarkedUnreachable(node) || seenMs === undefined || since === undefined) return false;
      return monotonicMs - seenMs >= patienceMs && clock.now() - Date.parse(since) >= patienceMs;
    };
  }
}
