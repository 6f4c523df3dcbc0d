/**
 * Chooses the node for the new local volume of a claim that already has tasks, as after a restore. The tasks must run
 * there afterwards. Pure functions.
 */
import { shortHash } from '../../../../api/kinds/alerts/receiver.ts';
import { nodeFit } from '../../../../api/kinds/jobs/node-fit.ts';
import type { Node, PersistentVolume, PersistentVolumeClaim, Task } from '../../../../api/kinds/resources.ts';
import { bytesOf, nodeThatHolds } from '../../../../api/kinds/storage/local-volume.ts';
import { isDataMissing } from '../../../../api/kinds/storage/volume-names.ts';
import { claimKeysOf } from '../../../../api/kinds/tasks/task-references.ts';
import { keyOf } from '../../../../api/meta/object-meta.ts';
import { resourceAmounts } from '../../../../api/meta/quantity.ts';
import { canRunDataTasks } from '../data-nodes.ts';

export interface PlacementFacts {
  nodes: readonly Node[];
  volumes: readonly PersistentVolume[];
  /** The tasks of the claim's namespace. */
  tasks: readonly Task[];
  /** The node of each claim in the namespace, by claim key. For a claim that is being restored, its future node. */
  claimNodes: ReadonlyMap<string, string>;
}

/** Returns undefined if no node suits the claim's tasks and has room. */
export function restoreNode(claim: PersistentVolumeClaim, facts: PlacementFacts): string | undefined {
  const { nodes, claimNodes } = facts;
  const key = keyOf(claim);
  const home = claimNodes.get(key);
  const tasks = facts.tasks.filter((task) => claimKeysOf(task).includes(key));
  const fits = tasks.map(({ spec }) => nodeFit(spec));
  const usable = nodes.filter((node) => canRunDataTasks(node) && !node.spec.unschedulable);
  // A task can run only where all its local volumes are.
  const siblings = tasks.flatMap(claimKeysOf).filter((other) => other !== key);
  const required = usable.find(({ metadata }) =>
    siblings.some((other) => claimNodes.get(other) === metadata.name),
  );
  const suits = (node: Node): boolean =>
    fits.length > 0
      ? fits.every((fitOn) => fitOn(node) === 'wanted')
      : node.metadata.name === home || !node.spec.taints?.length;
  const candidates = (required ? [required] : usable.filter(suits))
    .filter((node) => hasRoom(node, claim, facts.volumes))
    .map(({ metadata }) => metadata.name);
  if (home !== undefined && candidates.includes(home)) return home;
  // Spread the replicas of a StatefulSet. Break ties so that the claims of one lost node choose the same node.
  const replicasOn = (node: string): number =>
    [...claimNodes].filter(([other, at]) => at === node && stemOf(other) === stemOf(key)).length;
  const order = (node: string): string => shortHash([home, node]);
  return candidates.sort(
    (left, right) => replicasOn(left) - replicasOn(right) || order(left).localeCompare(order(right)),
  )[0];
}

/** `data-db-0` and `data-db-1` have the same stem. */
function stemOf(claimKey: string): string {
  return claimKey.replace(/-\d+$/, '');
}

function hasRoom(
  { metadata, status }: Node,
  claim: PersistentVolumeClaim,
  volumes: readonly PersistentVolume[],
): boolean {
  const { 'ephemeral-storage': diskBytes = Number.POSITIVE_INFINITY } = resourceAmounts(status.allocatable);
  const { storage: wantedBytes = 0 } = resourceAmounts(claim.spec.resources.requests);
  const held = volumes.filter((volume) => nodeThatHolds(volume) === metadata.name && !isDataMissing(volume));
  return held.reduce((sum, volume) => sum + bytesOf(volume), wantedBytes) <= diskBytes;
}
