/**
 * Decides which volumes can move to another node, and which must move together. The move controller, the scheduler
 * and drains share these rules. Pure functions.
 */
import { controllerOf, keyOf } from '../../meta/object-meta.ts';
import { isTerminal } from '../tasks/task-phase.ts';
import { claimKeysOf } from '../tasks/task-references.ts';
import type { Task } from '../tasks/task-schema.ts';
import { isUnpopulated } from './data-source.ts';
import type { PersistentVolume } from './persistent-volume.ts';
import type { PersistentVolumeClaim } from './persistent-volume-claim.ts';
import type { VolumeMove } from './volume-move.ts';
import { holdsSnapshot, isDataMissing, isProvisioned, keptVolumeAnnotation } from './volume-names.ts';

/** The condition in which the scheduler reports whether a move's tasks can run on its target node. */
export const tasksFitCondition = 'TasksFit';

export interface ClaimedVolume {
  claim: PersistentVolumeClaim;
  volume: PersistentVolume;
}

export function isMoveFinished({ status }: VolumeMove): boolean {
  return status.phase === 'Succeeded' || status.phase === 'Failed';
}

/** Returns why the claim's volume cannot move, as a phrase that follows the claim's name, or undefined. */
export function whyNotMovable(
  claim: PersistentVolumeClaim,
  volume: PersistentVolume | undefined,
): string | undefined {
  if (claim.metadata.deletionTimestamp !== undefined) return 'is being deleted';
  if (!volume || volume.spec.claimRef?.uid !== claim.metadata.uid) return 'has no volume';
  const isKept = volume.spec.local && volume.metadata.annotations?.[keptVolumeAnnotation] === 'true';
  if (!isProvisioned(volume) && !isKept)
    return 'has a volume that the provisioner gantry.dev/local did not create';
  if (isDataMissing(volume)) return 'has lost its data';
  return isEphemeral(claim) ? 'is deleted with its task' : undefined;
}

export function isEphemeral(claim: PersistentVolumeClaim): boolean {
  return ['Pod', 'Task'].includes(controllerOf(claim)?.kind ?? '');
}

/** Returns the tasks that use one of the claims, or wait to. `keys` are `namespace/name`. */
export function usersOf(keys: readonly string[], tasks: readonly Task[]): Task[] {
  return tasks.filter(
    (task) => !isTerminal(task.status.phase) && claimKeysOf(task).some((key) => keys.includes(key)),
  );
}

/**
 * Returns `first` and the volumes in `movable` that must move with it. Volumes that one task mounts must be on the
 * same node, so the group grows through every task that has several claims.
 */
export function movingTogether(
  first: ClaimedVolume,
  movable: readonly ClaimedVolume[],
  tasks: readonly Task[],
): ClaimedVolume[] {
  const group = [first];
  for (const { claim } of group) {
    const keys = usersOf([keyOf(claim)], tasks).flatMap(claimKeysOf);
    const isNew = (key: string): boolean =>
      keys.includes(key) && !group.some((member) => keyOf(member.claim) === key);
    group.push(...movable.filter((other) => isNew(keyOf(other.claim))));
  }
  return group;
}

/** Returns the `namespace/name` of each claim of the move. */
export function claimKeysOfMove({ metadata, spec, status }: VolumeMove): string[] {
  return (status.claims ?? [spec.claimName]).map((name) => `${metadata.namespace}/${name}`);
}

/** Returns the name of the move that a node pool creates for a volume. If the move fails, it is not repeated. */
export function scaleDownMoveName({ metadata }: PersistentVolume): string {
  return `scale-down-${metadata.name}`;
}

/**
 * Reports whether a node pool with `moveVolumes` can move the volume off its node. A volume with the reclaim policy
 * Retain does not qualify, because its old copy would stay on the node.
 */
export function leavesOnScaleDown(volume: PersistentVolume, moves: readonly VolumeMove[]): boolean {
  const { claimRef, persistentVolumeReclaimPolicy } = volume.spec;
  const hasFailed = moves.some(
    ({ metadata, status }) =>
      status.phase === 'Failed' &&
      metadata.namespace === claimRef?.namespace &&
      metadata.name === scaleDownMoveName(volume),
  );
  const isMovable = isProvisioned(volume) && claimRef?.uid !== undefined && !isDataMissing(volume);
  // A move needs a bound claim. A volume that holds a snapshot, or is still being filled, has no bound claim.
  if (holdsSnapshot(volume) || isUnpopulated(volume)) return false;
  return isMovable && persistentVolumeReclaimPolicy === 'Delete' && !hasFailed;
}
