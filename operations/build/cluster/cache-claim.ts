/** Keeps the claim in which the builds of a namespace share base images, layers and cache mounts. */
import { PersistentVolumeClaim } from '../../../api/kinds/resources.ts';
import { usedBytesAnnotation } from '../../../api/kinds/storage/volume-size.ts';
import { hasReason, undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { formatBytes, wholeUnits } from '../../../api/meta/quantity.ts';
import { systemClock } from '../../../lib/clock.ts';
import { waitForObject } from '../../objects/object-wait.ts';
import type { ToolRequest } from '../build-tools.ts';
import { cacheBytes, type NamespaceLimits } from './builder-resources.ts';

export const cacheClaimName = 'gantry-build-cache';

/** buildah mounts overlays, which need a local file system. */
const storageClassName = 'local';
const maxUsedFraction = 0.8;
/** How long a build waits for the builds that still use a deleted claim. */
const deletionTimeoutMs = 30_000;

/**
 * Creates the claim, or replaces a nearly full one. Returns why the build cannot use it, or undefined if it can.
 * Creates no first claim unless `mayBuild` returns true.
 */
export async function prepareCache(
  request: ToolRequest,
  limits: NamespaceLimits,
  mayBuild: () => Promise<boolean>,
): Promise<string | undefined> {
  const { client, namespace, signal, onOutput } = request;
  const key = { namespace, name: cacheClaimName };
  try {
    const old = await client.get(PersistentVolumeClaim, key, { signal }).catch(undefinedIfNotFound);
    if (!old && !(await mayBuild())) return undefined;
    if (old && !old.metadata.deletionTimestamp) {
      if (!isSpent(old)) return undefined;
      onOutput(`Emptying the build cache ${cacheClaimName}, which is nearly full or lost`);
      const preconditions = { uid: old.metadata.uid };
      await client
        .delete(PersistentVolumeClaim, key, { preconditions })
        .catch(undefinedIf('NotFound', 'Conflict'));
    }
    if (old)
      await waitForObject(client, { resource: PersistentVolumeClaim, key: old.metadata }, (claim) => !claim, {
        clock: systemClock,
        signal,
        timeoutMs: deletionTimeoutMs,
        waitingFor: `the deletion of the claim ${cacheClaimName}`,
      });
    const spec = {
      storageClassName: old?.spec.storageClassName ?? storageClassName,
      accessModes: ['ReadWriteOnce' as const],
      resources: old?.spec.resources ?? {
        requests: { storage: formatBytes(cacheBytes(limits, storageClassName)) },
      },
    };
    await client
      .create(PersistentVolumeClaim, { metadata: key, spec }, { signal })
      .catch(undefinedIf('AlreadyExists'));
    return undefined;
  } catch (error) {
    if (signal.aborted || !hasReason(error, 'Forbidden', 'Timeout')) throw error;
    return error.message;
  }
}

function isSpent({ metadata, spec, status }: PersistentVolumeClaim): boolean {
  const usedBytes = Number(metadata.annotations?.[usedBytesAnnotation] ?? 0);
  return (
    status?.phase === 'Lost' ||
    usedBytes > maxUsedFraction * wholeUnits(spec.resources.requests['storage'] ?? 0)
  );
}

/** Returns whether the namespace had a cache. The claim goes when the builds that use it have ended. */
export async function deleteCache({
  client,
  namespace,
}: Pick<ToolRequest, 'client' | 'namespace'>): Promise<boolean> {
  const deletion = client.delete(PersistentVolumeClaim, { namespace, name: cacheClaimName });
  return (await deletion.then(() => true, undefinedIfNotFound)) ?? false;
}
