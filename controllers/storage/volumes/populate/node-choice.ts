/** Chooses the node on which a volume is filled when no scheduler has chosen one. */

import { Node, PersistentVolume } from '../../../../api/kinds/resources.ts';
import { canEncrypt } from '../../../../api/kinds/storage/encrypted-volume.ts';
import { bytesOf, nodeThatHolds } from '../../../../api/kinds/storage/local-volume.ts';
import { reachOf, unmetCondition } from '../../../../api/kinds/storage/volume-access.ts';
import { isConditionTrue } from '../../../../api/meta/conditions.ts';
import { resourceAmounts } from '../../../../api/meta/quantity.ts';
import type { Caches } from '../../../../client/controller.ts';

interface Constraints {
  /** The only node that can read the source. */
  only?: string | undefined;
  /** The volumes that the node must be able to mount. */
  volumes: readonly PersistentVolume[];
  /** Whether the node must create an encrypted volume. */
  isEncrypted?: boolean;
}

/**
 * Returns the node that the source or a volume dictates. If neither does, returns the ready, untainted node
 * with the most disk space that no volume has reserved.
 */
export function chooseNode(
  { only, volumes, isEncrypted }: Constraints,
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
  return able.sort((left, right) => freeBytes(right) - freeBytes(left))[0]?.metadata.name;
}

function acceptsVolumes({ spec, status }: Node): boolean {
  return (
    isConditionTrue(status.conditions, 'Ready') &&
    status.volumeDirectory !== undefined &&
    !spec.unschedulable &&
    !spec.taints?.some(({ effect }) => effect !== 'PreferNoSchedule')
  );
}
