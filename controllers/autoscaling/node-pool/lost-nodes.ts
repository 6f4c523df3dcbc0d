/**
 * Decides which of a pool's nodes are lost. A node is lost once it has been unreachable for `spec.lostAfter`.
 * That time must have passed on both the wall clock and this process's monotonic clock, so that a clock jump
 * cannot cause a machine to be deprovisioned.
 *
 * No node counts as lost while much of the cluster is unreachable, because a network failure is then the more
 * likely cause (as in node-lifecycle/zones.ts).
 */

import type { Node, NodePool } from '../../../api/kinds/resources.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import type { Clock } from '../../../lib/clock.ts';
import { durationMs } from '../../../lib/duration.ts';
import { isMarkedUnreachable } from '../../nodes/node-lifecycle/heartbeats.ts';
import { defaultRates, zoneStateOf } from '../../nodes/node-lifecycle/zones.ts';

export class LostNodeTracker {
  /** For each node uid, the monotonic time when the node was first observed to be unreachable. */
  readonly #unreachableSinceMs = new Map<string, number>();

  among(all: readonly Node[], { pool, clock }: { pool: NodePool; clock: Clock }): (node: Node) => boolean {
    const silent = all.filter(isMarkedUnreachable);
    const monotonicMs = clock.monotonicMs();
    const uids = new Set(silent.map(({ metadata }) => metadata.uid ?? ''));
    for (const uid of this.#unreachableSinceMs.keys())
      if (!uids.has(uid)) this.#unreachableSinceMs.delete(uid);
    for (const uid of uids)
      if (!this.#unreachableSinceMs.has(uid)) this.#unreachableSinceMs.set(uid, monotonicMs);
    const count = { nodes: all.length, down: silent.length };
    if (silent.length === 0 || zoneStateOf(count, defaultRates) !== 'normal') return () => false;
    const lostAfterMs = durationMs(pool.spec.lostAfter) ?? Number.POSITIVE_INFINITY;
    return (node) => {
      const seenMs = this.#unreachableSinceMs.get(node.metadata.uid ?? '');
      const since = conditionOf(node.status.conditions, 'Ready')?.lastTransitionTime;
      if (!isMarkedUnreachable(node) || seenMs === undefined || since === undefined) return false;
      return monotonicMs - seenMs >= lostAfterMs && clock.now() - Date.parse(since) >= lostAfterMs;
    };
  }
}
