/**
 * Checks whether an object's owner exists. If the owner is in the informer cache, it exists. Otherwise this
 * module asks the API server, because the cache may be stale.
 *
 * The module remembers the UIDs of deleted owners. If a deleted job had thousands of tasks, the job is thus
 * looked up once instead of once per task. The UIDs are forgotten whenever an informer relists, because a
 * restore from backup can bring a deleted owner back.
 */
import type { Resource } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { KubeObject, OwnerReference } from '../../api/meta/object-meta.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import type { Caches } from '../../client/controller.ts';
import type { OwnerState } from './decide.ts';

const maxRemembered = 10_000;

export class OwnerLookup {
  readonly #resources: readonly Resource<KubeObject>[];
  /** The uids of owners that are known to be deleted, oldest first. */
  #absent = new Set<string>();

  constructor(resources: readonly Resource<KubeObject>[]) {
    this.#resources = resources;
  }

  /** Clears the cache of deleted owners, because a restore from backup may have recreated them. */
  forget(): void {
    this.#absent = new Set();
  }

  async stateOf(
    owner: OwnerReference,
    child: KubeObject,
    { client, caches }: { client: Client; caches: Caches },
  ): Promise<OwnerState> {
    if (this.#absent.has(owner.uid)) return 'absent';
    const resource = resourceOf(owner, this.#resources);
    if (!resource) return 'unknown';
    const key = keyOfOwner(owner, resource, child);
    if (caches.cache(resource).get(key)?.metadata.uid === owner.uid) return 'present';
    const absent = this.#absent;
    try {
      if ((await client.get(resource, key)).metadata.uid === owner.uid) return 'present';
    } catch (error) {
      if (!hasReason(error, 'NotFound')) throw error;
    }
    remember(absent, owner.uid);
    return 'absent';
  }

  /**
   * Returns whether `ancestor` owns the object directly or transitively, according to the informer caches.
   */
  isOwnedBy(object: KubeObject, ancestor: KubeObject, caches: Caches): boolean {
    const seen = new Set<string>();
    const waiting = [object];
    for (let child = waiting.pop(); child; child = waiting.pop()) {
      for (const owner of child.metadata.ownerReferences ?? []) {
        if (owner.uid === ancestor.metadata.uid) return true;
        const resource = seen.has(owner.uid) ? undefined : resourceOf(owner, this.#resources);
        seen.add(owner.uid);
        const found = resource && caches.cache(resource).get(keyOfOwner(owner, resource, child));
        if (found?.metadata.uid === owner.uid) waiting.push(found);
      }
    }
    return false;
  }
}

function remember(uids: Set<string>, uid: string): void {
  uids.add(uid);
  const [oldest] = uids;
  if (uids.size > maxRemembered && oldest !== undefined) uids.delete(oldest);
}

/**
 * Returns the resource for an apiVersion and kind. Returns undefined for an unknown kind; the collector must
 * not assume that such an owner is deleted.
 */
export function resourceOf(
  object: Pick<OwnerReference, 'apiVersion' | 'kind'>,
  resources: readonly Resource<KubeObject>[],
): Resource<KubeObject> | undefined {
  return resources.find((resource) => isOfKind(object, resource));
}

/**
 * Returns whether the group and kind match the resource. The version is ignored, because all versions of a
 * kind serve the same objects.
 */
export function isOfKind(
  { apiVersion, kind }: Pick<OwnerReference, 'apiVersion' | 'kind'>,
  resource: Resource<KubeObject>,
): boolean {
  const group = apiVersion.includes('/') ? apiVersion.slice(0, apiVersion.indexOf('/')) : '';
  return resource.kind === kind && resource.group === group;
}

/** Returns the owner's key. An owner is either in the same namespace as its dependent or cluster-scoped. */
export function keyOfOwner(
  owner: OwnerReference,
  resource: Resource<KubeObject>,
  child: KubeObject,
): ObjectKey {
  const { namespace } = child.metadata;
  return resource.namespaced && namespace !== undefined
    ? { namespace, name: owner.name }
    : { name: owner.name };
}
