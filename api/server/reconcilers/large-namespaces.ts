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
 * A one-time upgrade step for clusters that predate the per-namespace limit on the total size of API objects.
 * Raises the limit of each large namespace to twice its current usage, so that the upgrade does not block
 * writes to it.
 *
 * The last step writes a marker key to the store, which prevents further runs. If the API server crashes
 * before that, the next API server to start finishes the work.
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
      'this namespace predates the default limit on the total size of API objects; raised its limit to twice its current usage, so that writes to it are not blocked',
    );
  }
  await store.transact({
    compares: [],
    operations: [{ type: 'put', key: storageLimitsKey, value: Buffer.alloc(0) }],
  });
}

/**
 * Sets the annotation that limits the total size of the namespace's API objects. Keeps the existing value if
 * an administrator has already set one.
 */
function withLimit(namespace: AnyObject, limit: string): AnyObject {
  const annotations = { [storageLimitAnnotation]: limit, ...namespace.metadata.annotations };
  return { ...namespace, metadata: { ...namespace.metadata, annotations } };
}
