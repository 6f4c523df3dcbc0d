/**
 * An upgrade can introduce per-namespace storage limits to a cluster that already has large namespaces. This
 * file keeps the new limits from blocking writes to those namespaces. It runs when the limits are first
 * enforced. If a namespace already uses more than half of the default limit, its limit is raised to twice its
 * current size.
 */
import { storageLimitAnnotation } from '../../kinds/access/namespace.ts';
import { names } from '../../kinds/names.ts';
import { undefinedIfNotFound } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { formatMebibytes } from '../../meta/quantity.ts';
import type { Backend } from '../call.ts';
import { storageLimitsKey } from '../objects/keys.ts';

/**
 * Raises the storage limit of each namespace that is too large for its current limit. This runs only once per
 * cluster: as its last step, it writes a marker key to the store. If the API server crashes midway, the
 * marker is missing, and the next API server to start finishes the work.
 */
export async function raiseLimitsOfLargeNamespaces(backend: Backend): Promise<void> {
  const { store, cache, kinds, objects, storage, logger } = backend;
  const served = kinds.byPlural(names.Namespace.group, names.Namespace.version, names.Namespace.plural);
  if (!served || (await store.get(storageLimitsKey)).kv) return;
  for (const namespace of cache.kind(names.Namespace).keys) {
    const needed = 2 * cache.namespaceSizes.objectBytes(namespace);
    if (needed <= storage.limitOf(namespace)) continue;
    const limit = formatMebibytes(needed);
    await objects
      .change(
        served.kind,
        namespace,
        (current) => ({ type: 'put', object: withLimit(current.parse(), limit) }),
        { dryRun: false },
      )
      .catch(undefinedIfNotFound);
    logger.warn(
      { namespace, limit },
      "raised this namespace's size limit for API objects to twice their current size, so that the newly enforced default limit does not block writes",
    );
  }
  await store.transact({
    compares: [],
    operations: [{ type: 'put', key: storageLimitsKey, value: Buffer.alloc(0) }],
  });
}

/** Adds the storage limit annotation, unless an administrator has already set one. */
function withLimit(namespace: AnyObject, limit: string): AnyObject {
  const annotations = { [storageLimitAnnotation]: limit, ...namespace.metadata.annotations };
  return { ...namespace, metadata: { ...namespace.metadata, annotations } };
}
