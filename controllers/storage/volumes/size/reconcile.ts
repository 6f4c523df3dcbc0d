/**
 * The claim size controller. For each bound PersistentVolumeClaim, it copies the usage from the volume, expands a
 * local volume to the requested size, raises the request of a claim that grows automatically, and warns before the
 * volume is full. Every step follows from the stored objects, so the controller can be killed between any two.
 */

import { isDeepStrictEqual } from 'node:util';
import { PersistentVolume, PersistentVolumeClaim, StorageClass } from '../../../../api/kinds/resources.ts';
import { claimKeysOfVolume, isProvisioned } from '../../../../api/kinds/storage/volume-names.ts';
import { almostFullCondition, grownFromAnnotation } from '../../../../api/kinds/storage/volume-size.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { keyOf } from '../../../../api/meta/object-meta.ts';
import { formatBytes } from '../../../../api/meta/quantity.ts';
import { controller, type ReconcileContext, type Result } from '../../../../client/controller.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { ignoringChanges, isApiRejection } from '../../../toolkit/ignoring-changes.ts';
import { needsExpansion, nodeResizeState, type ResizeState, withResizeState } from './expansion.ts';
import { annotationChanges, autoGrowSizes, withFullness } from './usage.ts';

/** How soon a refused expansion is tried again. No event announces that a disk or a quota has room. */
const retryMs = 30_000;

export const claimSizeController = controller(PersistentVolumeClaim)
  .watches(PersistentVolume, claimKeysOfVolume)
  .watches(StorageClass, ({ metadata }, { cache }) =>
    cache(PersistentVolumeClaim)
      .list()
      .filter(({ spec }) => spec.storageClassName === metadata.name)
      .map(keyOf),
  )
  .options({ name: 'claim-size' })
  .reconcile(async (claim, context) => {
    const volume = context.cache(PersistentVolume).get(claim.spec.volumeName ?? '');
    const isBound = claim.status.phase === 'Bound' && volume?.spec.claimRef?.uid === claim.metadata.uid;
    if (!volume || !isBound || claim.metadata.deletionTimestamp !== undefined) return undefined;
    let result: Result | undefined;
    await ignoringChanges(async () => {
      result = await reconcileSize(claim, volume, context);
    });
    return result;
  });

/** Each write to the claim or the volume triggers another reconcile, which takes the next step. */
async function reconcileSize(
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
  context: ReconcileContext,
): Promise<Result | undefined> {
  const { client, clock } = context;
  const annotations = annotationChanges(claim, volume);
  if (Object.keys(annotations).length > 0) {
    await patchClaim(claim, { metadata: { annotations } }, context);
    return undefined;
  }
  const nowMs = clock.now();
  let status = withFullness(claim, volume, nowMs);
  let state: ResizeState | undefined;
  if (isProvisioned(volume)) {
    const { expanded, refusal } = await expand(claim, volume, context);
    state = refusal ?? nodeResizeState(claim, expanded);
    if (expanded !== volume) status = { ...status, allocatedResources: expanded.spec.capacity };
    status = withResizeState({ ...claim, status }, { volume: expanded, state, nowMs });
  }
  if (!isDeepStrictEqual(status, claim.status)) {
    await client.updateStatus(PersistentVolumeClaim, { ...claim, status });
    recordChanges(claim, status, context);
    return undefined;
  }
  const isRefused = !(await growAutomatically(claim, context)) || state?.type === 'ControllerResizeError';
  return isRefused ? { requeueAfterMs: retryMs } : undefined;
}

/** Raises a local volume's capacity to the claim's request. The API server refuses if the node has no room. */
async function expand(
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
  { client, cache, events }: ReconcileContext,
): Promise<{ expanded: PersistentVolume; refusal?: ResizeState }> {
  const { allowVolumeExpansion } = cache(StorageClass).get(claim.spec.storageClassName ?? '') ?? {};
  if (!needsExpansion(claim, volume) || !allowVolumeExpansion) return { expanded: volume };
  const { storage = '0' } = claim.spec.resources.requests;
  try {
    const spec = { ...volume.spec, capacity: { ...volume.spec.capacity, storage } };
    const expanded = await client.update(PersistentVolume, { ...volume, spec });
    events.record(claim, {
      type: 'Normal',
      reason: 'Resizing',
      message: `expanding the volume to ${storage}`,
    });
    return { expanded };
  } catch (error) {
    if (!isApiRejection(error)) throw error;
    const message = `${messageOf(error)}; free space on the node, or lower the request again`;
    return { expanded: volume, refusal: { type: 'ControllerResizeError', message } };
  }
}

/**
 * Raises the claim's request if it is due to grow. The write passes the same quotas and limits as a user's.
 * Returns false if it was refused.
 */
async function growAutomatically(claim: PersistentVolumeClaim, context: ReconcileContext): Promise<boolean> {
  let refusal: string | undefined;
  const from = claim.metadata.annotations?.[grownFromAnnotation] ?? claim.spec.resources.requests['storage'];
  const metadata = { annotations: { [grownFromAnnotation]: from } };
  for (const storage of autoGrowSizes(claim).map(formatBytes)) {
    try {
      await patchClaim(claim, { metadata, spec: { resources: { requests: { storage } } } }, context);
      const message = `raised the request to ${storage}, because the volume is filling up`;
      context.events.record(claim, { type: 'Normal', reason: 'AutoGrow', message });
      return true;
    } catch (error) {
      if (!isApiRejection(error)) throw error;
      refusal = `cannot raise the request to ${storage}: ${messageOf(error)}`;
    }
  }
  if (refusal) context.events.record(claim, { type: 'Warning', reason: 'AutoGrowFailed', message: refusal });
  return refusal === undefined;
}

function patchClaim(
  { metadata: { namespace, name, resourceVersion } }: PersistentVolumeClaim,
  change: { metadata?: object; spec?: object },
  { client }: ReconcileContext,
): Promise<unknown> {
  const body = { ...change, metadata: { ...change.metadata, resourceVersion } };
  return client.patch(PersistentVolumeClaim, { namespace, name }, { type: 'merge', body });
}

/** The reason of the warning that is recorded when a condition appears. */
const warningReasons = {
  [almostFullCondition]: 'VolumeAlmostFull',
  ControllerResizeError: 'VolumeResizeFailed',
  NodeResizeError: 'VolumeResizeFailed',
};

function recordChanges(
  claim: PersistentVolumeClaim,
  { conditions }: PersistentVolumeClaim['status'],
  { events }: ReconcileContext,
): void {
  for (const [type, reason] of Object.entries(warningReasons)) {
    const { message } = conditionOf(conditions, type) ?? {};
    if (message !== undefined && !conditionOf(claim.status.conditions, type))
      events.record(claim, { type: 'Warning', reason, message });
  }
}
