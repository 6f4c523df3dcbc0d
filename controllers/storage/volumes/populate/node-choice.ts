/** Chooses the node on which a volume is filled when no scheduler has chosen one. */

import { Node, PersistentVolume, PersistentVolumeClaim, Task } from '../../../../api/kinds/resources.ts';
import { canEncrypt } from '../../../../api/kinds/storage/encrypted-volume.ts';
import { bytesOf, nodeThatHolds } from '../../../../api/kinds/storage/local-volume.ts';
import { reachOf, unmetCondition } from '../../../../api/kinds/storage/volume-access.ts';
import { claimKeysOf } from '../../../../api/kinds/tasks/task-references.ts';
import { isConditionTrue } from '../../../../api/meta/conditions.ts';
import { keyOf } from '../../../../api/meta/object-meta.ts';
import { resourceAmounts } from '../../../../api/meta/quantity.ts';
import type { Caches } from '../../../../client/controller.ts';
import { nodesOfClaims } from '../../backups/restore/claim-nodes.ts';
import { restoreNode } from '../../backups/restore/placement.ts';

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
 * Returns the node that the source or a volume dictates. If neither does, returns a node that suits the tasks
 * that wait for the claim, or else the ready, untainted node with the most disk space that no volume has reserved.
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
  const capable = nodes.filter(({ status }) => !isEncrypted || canEncrypt(status));
  const suitable = claim && nodeForWaitingTasks(claim, capable, { cache });
  if (suitable !== undefined) return suitable;
  const reserved = new Map<string | undefined, number>();
  for (const one of cache(PersistentVolume).list()) {
    const node = nodeThatHolds(one);
    reserved.set(node, (reserved.get(node) ?? 0) + bytesOf(one));
  }
  const freeBytes = ({ metadata, status }: Node): number =>
    (resourceAmounts(status.allocatable)['ephemeral-storage'] ?? 0) - (reserved.get(metadata.name) ?? 0);
  const able = capable.filter(acceptsVolumes);
  return able.sort((left, right) => freeBytes(right) - freeBytes(left))[0]?.metadata.name;
}

function nodeForWaitingTasks(
  claim: PersistentVolumeClaim,
  nodes: readonly Node[],
  { cache }: Caches,
): string | undefined {
  const { namespace } = claim.metadata;
  const tasks = cache(Task)
    .list(namespace)
    .filter((task) => task.status.phase === 'Pending' && claimKeysOf(task).includes(keyOf(claim)));
  if (tasks.length === 0) return undefined;
  const claimNodes = nodesOfClaims(cache(PersistentVolumeClaim).list(namespace), { cache });
  return restoreNode(claim, { nodes, volumes: cache(PersistentVolume).list(), tasks, claimNodes });
}

function acceptsVolumes({ spec, status }: Node): boolean {
  return (
    isConditionTrue(status.conditions, 'Ready') &&
    status.volumeDirectory !== undefined &&
    !spec.unschedulable &&
    !spec.taints?.some(({ effect }) => effect !== 'PreferNoSchedule')
  );
}
