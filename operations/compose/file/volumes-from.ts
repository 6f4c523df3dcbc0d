/** Implements `volumes_from`, which gives a service the mounts of another. */
import { type Mount, uniqueTargets } from './mounts.ts';
import { type ContainerNames, readReference, type ServiceReference } from './network-mode.ts';
import type { Value } from './value.ts';

export interface VolumesFrom extends ServiceReference {
  mode: string | undefined;
}

export function readVolumesFrom(at: Value, containers: ContainerNames): VolumesFrom {
  const [name = '', mode] = at.text().split(/:(r[ow])$/);
  return { at, mode, service: readReference(at.with(name), containers)?.service ?? name };
}

interface Mounting {
  mounts: Mount[];
  volumesFrom: readonly VolumesFrom[];
}

/** Returns the service's own mounts, and those that it takes over from `others`, which are keyed by name. */
export function withVolumesFrom(
  { mounts, volumesFrom }: Mounting,
  others: ReadonlyMap<string, Mounting>,
): Mount[] {
  const inherited = volumesFrom.flatMap(({ at, service, mode }) => {
    const theirs = others.get(service)?.mounts.filter(({ type }) => type !== 'tmpfs') ?? [];
    if (theirs.length === 0 || theirs.some(({ source }) => source === ''))
      throw at.error(
        `only named volumes and bind mounts can be shared; give the volumes of ${service} names in this file`,
      );
    return theirs.map((mount) => ({ ...mount, readOnly: mount.readOnly || mode === 'ro' }));
  });
  return uniqueTargets([...inherited, ...mounts]);
}
