/**
 * Marks data that no component can check at the moment. The mark is an annotation, because the statuses of volumes
 * and snapshots have no conditions. Pure functions.
 */
import { type Health, health, withSince } from '../../meta/health.ts';
import type { ObjectMeta } from '../../meta/object-meta.ts';

/**
 * Annotation on PersistentVolume, PersistentVolumeClaim and VolumeSnapshot, set by the volume controllers. Since when
 * and why the data cannot be checked, for example because its node is unreachable.
 */
export const unobservedAnnotation = 'gantry.dev/unobserved';

export function unobservedText({ since, reason, message }: Required<Omit<Health, 'state'>>): string {
  return `${since} ${reason}: ${message}`;
}

export function unobservedHealth({ metadata }: { metadata: ObjectMeta }): Health | undefined {
  const [, since, reason, message] =
    /^([\dT:-]{19}Z) (\w{1,64}): (.{0,500})$/.exec(metadata.annotations?.[unobservedAnnotation] ?? '') ?? [];
  return reason === undefined ? undefined : withSince(health('Unknown', reason, message), since);
}
