/**
 * Checks whether an object's owner exists. If the owner is in the informer cache, it exists. Otherwise, unless
 * its deletion is known, this module asks the API server, because the cache may be stale.
 */
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { KubeObject, OwnerReference } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import { type CollectedKinds, keyOfOwner, referenceId } from './collected-kinds.ts';
import type { OwnerState } from './decide.ts';

export async function ownerStateOf(
  owner: OwnerReference,
  child: KubeObject,
  { client, kinds }: { client: Client; kinds: CollectedKinds },
): Promise<OwnerState> {
  if (kinds.cachedOwner(owner, child)) return 'present';
  // Take the map before the request. If an informer relists meanwhile, the result goes into the discarded map.
  const { deletedOwners } = kinds;
  const reference = referenceId(owner, child);
  if (deletedOwners.get(reference)) return 'absent';
  const resource = kinds.resourceOf(owner);
  if (!resource) return 'unknown';
  const live = await client.get(resource, keyOfOwner(owner, resource, child)).catch(undefinedIfNotFound);
  if (live?.metadata.uid === owner.uid) return 'present';
  deletedOwners.set(reference, true);
  return 'absent';
}

/** Returns whether `ancestor` owns the object directly or transitively, according to the informer caches. */
export function isOwnedBy(object: KubeObject, ancestor: KubeObject, kinds: CollectedKinds): boolean {
  const seen = new Set<string>();
  const waiting = [object];
  for (let child = waiting.pop(); child; child = waiting.pop()) {
    for (const owner of child.metadata.ownerReferences ?? []) {
      if (owner.uid === ancestor.metadata.uid) return true;
      const found = seen.has(owner.uid) ? undefined : kinds.cachedOwner(owner, child);
      seen.add(owner.uid);
      if (found) waiting.push(found);
    }
  }
  return false;
}
