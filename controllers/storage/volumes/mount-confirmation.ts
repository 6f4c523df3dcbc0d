/**
 * Confirms restored volumes whose data no node agent can check, such as CSI and NFS volumes. A container starts
 * only after its volumes are mounted, so a started container proves that the volumes exist. Reads only caches.
 */
import { PersistentVolume, PersistentVolumeClaim, Task } from '../../../api/kinds/resources.ts';
import {
  isProvisioned,
  isUnconfirmed,
  unconfirmedAnnotation,
} from '../../../api/kinds/storage/volume-names.ts';
import { claimSourceOf } from '../../../api/kinds/tasks/task-claims.ts';
import { claimKeysOf } from '../../../api/kinds/tasks/task-references.ts';
import type { Caches } from '../../../client/controller.ts';

/** Indexes tasks by `claimKeysOf`. */
export const claimUserIndex = 'claim-user';

const awaitsMount = (volume: PersistentVolume): boolean => isUnconfirmed(volume) && !isProvisioned(volume);

/** Returns the names of the task's volumes that a mount would confirm. */
export function volumesToConfirm(task: Task, { cache }: Caches): string[] {
  return claimKeysOf(task).flatMap((key) => {
    const volume = cache(PersistentVolume).get(cache(PersistentVolumeClaim).get(key)?.spec.volumeName ?? '');
    return volume && awaitsMount(volume) ? [volume.metadata.name] : [];
  });
}

/** Reports whether the volume is unconfirmed, and a container has run with it since its restore. */
export function wasMountedSinceRestore(volume: PersistentVolume, { cache }: Pick<Caches, 'cache'>): boolean {
  if (!awaitsMount(volume)) return false;
  const { name: volumeName, annotations = {}, creationTimestamp = '' } = volume.metadata;
  const { namespace = '', name = '', uid } = volume.spec.claimRef ?? {};
  const claim = cache(PersistentVolumeClaim).get(`${namespace}/${name}`);
  if (!claim || claim.metadata.uid !== uid || claim.spec.volumeName !== volumeName) return false;
  // An undo sets the annotation to `true`, not a time. It recreates the volume, so use the creation time instead.
  const sinceMs = Date.parse(annotations[unconfirmedAnnotation] ?? '') || Date.parse(creationTimestamp);
  return cache(Task)
    .by(claimUserIndex, `${namespace}/${name}`)
    .some((task) => hasMounted(task, name, sinceMs));
}

function hasMounted(task: Task, claimName: string, sinceMs: number): boolean {
  const { spec, status } = task;
  const volumes = (spec.volumes ?? []).filter((one) => claimSourceOf(task, one)?.claimName === claimName);
  // A restored task is Unknown or has ended, so any other phase comes from a later report of its agent.
  const isLive = status.phase === 'Running' || status.phase === 'Pending';
  const started = [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])].filter(
    ({ state: { running, terminated } }) =>
      (isLive && running) || Date.parse(terminated?.startedAt ?? '') > sinceMs,
  );
  return [...(spec.initContainers ?? []), ...spec.containers]
    .filter((container) => started.some(({ name }) => name === container.name))
    .flatMap(({ volumeMounts = [] }) => volumeMounts)
    .some((mount) => volumes.some(({ name }) => name === mount.name));
}
