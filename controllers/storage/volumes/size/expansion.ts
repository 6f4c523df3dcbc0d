/**
 * Decides how a bound claim's volume is expanded, and which conditions report the progress. Pure functions.
 *
 * A local volume grows in two steps. The controller raises the PersistentVolume's capacity, which the API
 * server reserves on the node's disk. The node agent then grows the file system and reports its new size. Every
 * other provisioner expands its own volumes, and writes the claim's conditions itself.
 */

import type { PersistentVolume, PersistentVolumeClaim } from '../../../../api/kinds/resources.ts';
import { isEncryptedVolume } from '../../../../api/kinds/storage/encrypted-volume.ts';
import { isProvisioned } from '../../../../api/kinds/storage/volume-names.ts';
import {
  annotatedBytes,
  fileSystemSizeAnnotation,
  resizeErrorAnnotation,
  storageBytes,
} from '../../../../api/kinds/storage/volume-size.ts';
import { isConditionTrue, withCondition } from '../../../../api/meta/conditions.ts';
import { formatBytes } from '../../../../api/meta/quantity.ts';

type ClaimStatus = PersistentVolumeClaim['status'];

/** Kubernetes' conditions for an unfinished expansion, each with its `allocatedResourceStatuses` value. */
const resizeStates = {
  FileSystemResizePending: 'NodeResizePending',
  ControllerResizeError: 'ControllerResizeInfeasible',
  NodeResizeError: 'NodeResizeInfeasible',
} as const;

export interface ResizeState {
  type: keyof typeof resizeStates;
  message: string;
}

/** Returns the capacity that tasks can use. During an expansion, it is less than that of the volume's spec. */
export function usableCapacity(
  { status }: Pick<PersistentVolumeClaim, 'status'>,
  volume: PersistentVolume,
): Record<string, string> {
  const { capacity } = volume.spec;
  if (isProvisioned(volume)) {
    const bytes = annotatedBytes(volume, fileSystemSizeAnnotation) ?? Number.POSITIVE_INFINITY;
    return bytes < storageBytes(capacity) ? { ...capacity, storage: formatBytes(bytes) } : capacity;
  }
  const isResizing = ['Resizing', 'FileSystemResizePending'].some((type) =>
    isConditionTrue(status.conditions, type),
  );
  return isResizing ? (status.capacity ?? capacity) : capacity;
}

export function needsExpansion({ spec }: PersistentVolumeClaim, volume: PersistentVolume): boolean {
  return storageBytes(spec.resources.requests) > storageBytes(volume.spec.capacity);
}

/** Returns what the expansion of a local volume waits for on its node, or undefined if nothing is left to do. */
export function nodeResizeState(
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
): ResizeState | undefined {
  const { metadata, spec } = volume;
  if (storageBytes(usableCapacity(claim, volume)) === storageBytes(spec.capacity)) return undefined;
  const [size, error] = [spec.capacity['storage'], metadata.annotations?.[resizeErrorAnnotation]];
  const hint = isEncryptedVolume(volume)
    ? "; if this lasts, restart the claim's tasks, because some nodes cannot grow an encrypted volume that is in use"
    : '';
  return error === undefined
    ? {
        type: 'FileSystemResizePending',
        message: `waiting for the node to grow the file system to ${size}${hint}`,
      }
    : { type: 'NodeResizeError', message: `the node cannot grow the file system to ${size}: ${error}` };
}

/** Returns the status of a local volume's claim, with the progress of its expansion. */
export function withResizeState(
  claim: PersistentVolumeClaim,
  { volume, state, nowMs }: { volume: PersistentVolume; state: ResizeState | undefined; nowMs: number },
): ClaimStatus {
  const { allocatedResourceStatuses: _statuses, conditions: before = [], ...status } = claim.status;
  const kept = before.filter(({ type }) => type === state?.type || !Object.hasOwn(resizeStates, type));
  const conditions = state ? withCondition(kept, { ...state, status: 'True' }, nowMs) : kept;
  return {
    ...status,
    // A ResourceQuota counts this size, so lowering the request afterwards frees no quota.
    ...(state || status.allocatedResources ? { allocatedResources: volume.spec.capacity } : {}),
    ...(state ? { allocatedResourceStatuses: { storage: resizeStates[state.type] } } : {}),
    ...(conditions.length > 0 ? { conditions } : {}),
  };
}
