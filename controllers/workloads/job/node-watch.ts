/** Enqueues PerNode jobs when a node is added, deleted, or changes in a way that affects their placement. */
import { isDeepStrictEqual } from 'node:util';
import { Job, type Node } from '../../../api/kinds/resources.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { KeyMapping, Predicate } from '../../../client/controller.ts';

export const typeIndex = 'type';
export const typeOf = ({ spec }: Job): string[] => [spec.type];

export const jobsPerNode: KeyMapping<Node> = (_node, caches) =>
  caches.cache(Job).by(typeIndex, 'PerNode').map(keyOf);

/**
 * A watch predicate for the node changes that affect PerNode jobs, which run one task on each node like a
 * DaemonSet. It filters out the agents' frequent status updates that do not affect placement.
 */
export const affectsPlacement: Predicate<Node> = (change) =>
  change.type !== 'updated' || !isDeepStrictEqual(factsOf(change.old), factsOf(change.object));

function factsOf({ metadata: { labels, deletionTimestamp }, spec, status }: Node): unknown[] {
  return [labels, deletionTimestamp, spec.taints, isConditionTrue(status.conditions, 'Ready')];
}
