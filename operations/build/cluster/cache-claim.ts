/** Keeps the claim in which the builds of a namespace share base images, layers and cache mounts. */

import { cacheClaimName } from '../../../api/kinds/images/registry-names.ts';
import { PersistentVolumeClaim } from '../../../api/kinds/resources.ts';
import { maxBytesOf } from '../../../api/kinds/storage/elastic-volume.ts';
import {
  annotatedBytes,
  autoGrowAnnotation,
  grownFromAnnotation,
  storageBytes,
  usedBytesAnnotation,
} from '../../../api/kinds/storage/volume-size.ts';
import { hasReason, undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { formatBytes } from '../../../api/meta/quantity.ts';
import type { Draft } from '../../../client/client.ts';
import { systemClock } from '../../../lib/clock.ts';
import { waitForObject } from '../../objects/object-wait.ts';
import type { ToolRequest } from '../build-tools.ts';
import { cacheBytes, minCacheBytes, type NamespaceLimits } from './builder-resources.ts';

/** buildah mounts overlays, which need a local file system. */
const storageClassName = 'local';
const maxUsedFraction = 0.8;
/** Between builds, a cache counts as full at this size. One build may take more. */
const keptBytes = 10 * 1024 ** 3;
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
    await client
      .create(PersistentVolumeClaim, newClaim(key, limits, old), { signal })
      .catch(undefinedIf('AlreadyExists'));
    return undefined;
  } catch (error) {
    if (signal.aborted || !hasReason(error, 'Forbidden', 'Timeout')) throw error;
    return error.message;
  }
}

/** A replacement keeps the class, the size and the maximum that a user may have chosen. */
function newClaim(
  key: { namespace: string; name: string },
  limits: NamespaceLimits,
  old: PersistentVolumeClaim | undefined,
): Draft<PersistentVolumeClaim> {
  const maximum = old
    ? old.metadata.annotations?.[autoGrowAnnotation]
    : formatBytes(cacheBytes(limits, storageClassName));
  return {
    metadata: { ...key, ...(maximum && { annotations: { [autoGrowAnnotation]: maximum } }) },
    spec: {
      storageClassName: old?.spec.storageClassName ?? storageClassName,
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: formatBytes(old ? chosenBytes(old) : minCacheBytes) } },
    },
  };
}

/** Returns the claim's request without its automatic growth. */
function chosenBytes(claim: PersistentVolumeClaim): number {
  return annotatedBytes(claim, grownFromAnnotation) ?? storageBytes(claim.spec.resources.requests);
}

function isSpent(claim: PersistentVolumeClaim): boolean {
  const fullBytes = Math.min(maxBytesOf(claim), Math.max(keptBytes, chosenBytes(claim)));
  return (
    claim.status?.phase === 'Lost' ||
    (annotatedBytes(claim, usedBytesAnnotation) ?? 0) > maxUsedFraction * fullBytes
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
