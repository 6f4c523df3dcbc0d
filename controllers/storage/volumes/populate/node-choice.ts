/** Chooses the node on which a volume is filled when no scheduler has chosen one. */

import { nodeFit } from '../../../../api/kinds/jobs/node-fit.ts';
import { Node, PersistentVolume, type PersistentVolumeClaim, Task } from '../../../../api/kinds/resources.ts';
import { canEncrypt } from '../../../../api/kinds/storage/encrypted-volume.ts';
import { bytesOf, nodeThatHolds } from '../../../../api/kinds/storage/local-volume.ts';
import { reachOf, unmetCondition } from '../../../../api/kinds/storage/volume-access.ts';
import { claimKeysOf } from '../../../../api/kinds/tasks/task-references.ts';
import { isConditionTrue } from '../../../../api/meta/conditions.ts';
import { keyOf } from '../../../../api/meta/object-meta.ts';
import { resourceAmounts } from '../../../../api/meta/quantity.ts';
import type { Caches } from '../../../../client/controller.ts';

interface Constraints {
  /** The only node that can read the source. */
  only?: string | undefined;
  /** The volumes that the node must be able to mount. */
  volumes: readonly PersistentVolume[];
  /** Whether the node must create an encrypted volume. */
  isEncrypted?: boolean;
  /** The claim of a new volume. Its tasks can run only on the node that holds the volume. */
  claim?: PersistentVolumeClaim;
}

/**
 * Returns the node that the source or a volume dictates. If neither does, returns the ready, untainted node
 * with the most disk space that no volume has reserved. Nodes that suit the claim's waiting tasks come first.
 */
export function chooseNode(
  { only, volumes, isEncrypted, claim }: Constraints,
  { cache }: Caches,
): string | undefined {
  const reaches = volumes.map(reachOf);
  const nodes = cache(Node)
    .list()
    .filter(({ metadata, status }) =>
      reaches.every((reach) => !unmetCondition(reach, { ...metadata, volumeTypes: status.volumeTypes })),
    );
  const fixed = only ?? reaches.find(({ node }) => node !== undefined)?.node;
  if (fixed !== undefined) return nodes.some(({ metadata }) => metadata.name === fixed) ? fixed : undefined;
  const reserved = new Map<string | undefined, number>();
  for (const one of cache(PersistentVolume).list()) {
    const node = nodeThatHolds(one);
    reserved.set(node, (reserved.get(node) ?? 0) + bytesOf(one));
  }
  const freeBytes = ({ metadata, status }: Node): number =>
    (resourceAmounts(status.allocatable)['ephemeral-storage'] ?? 0) - (reserved.get(metadata.name) ?? 0);
  const able = nodes.filter((node) => acceptsVolumes(node) && (!isEncrypted || canEncrypt(node.status)));
  able.sort((left, right) => freeBytes(right) - freeBytes(left));
  const fits = claim ? waitingTasks(claim, { cache }).map(({ spec }) => nodeFit(spec)) : [];
  return (able.find((node) => fits.every((fitOn) => fitOn(node) === 'wanted')) ?? able[0])?.metadata.name;
}

function waitingTasks(claim: PersistentVolumeClaim, { cache }: Caches): Task[] {
  return cache(Task)
    .list(claim.metadata.namespace)
    .filter((task) => task.status.phase === 'Pending' && claimKeysOf(task).includes(keyOf(claim)));
}

function acceptsVolumes({ spec, status }: Node): boolean {
  return (
    isConditionTrue(status.conditions, 'Ready') &&
    status.volumeDirectory !== undefined &&
    !spec.unschedulable &&
    !spec.taints?.some(({ effect }) => effect !== 'PreferNoSchedule')
  );
}
