/**
 * Checks whether an object's owner exists. If the owner is in the informer cache, it exists. Otherwise, unless
 * its deletion is known, this module asks the API server, because the cache may be stale.
 */
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { KubeObject, OwnerReference } from '../../../api/meta/object-meta.ts';
import { walkOwnership } from '../../../api/meta/owner-walk.ts';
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

/** Returns the UIDs of an object's direct and indirect owners, according to the informer caches. */
export function ancestorUids(object: KubeObject, kinds: CollectedKinds): Set<string | undefined> {
  const references = ({ metadata }: KubeObject): OwnerReference[] => metadata.ownerReferences ?? [];
  const cached = walkOwnership(
    object,
    (child) => references(child).map((owner) => kinds.cachedOwner(owner, child)),
    ({ metadata }) => metadata.uid,
  );
  return new Set([...cached].flatMap(references).map(({ uid }) => uid));
}
