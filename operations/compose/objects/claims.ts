/** Decides which mounts of a project are persistent, and creates their PersistentVolumeClaims. */
import type { VolumeDefinition } from '../file/definitions.ts';
import { isBelow, type Mount } from '../file/mounts.ts';
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import { type BindSources, bindMountsOf } from './bind-sources.ts';
import { type ComposeObject, compact, composeObject, objectName, projectLabel } from './compose-object.ts';

const defaultSize = '1Gi';

export interface Claims {
  objects: ComposeObject[];
  /** The claim of each persistent mount. */
  names: ReadonlyMap<Mount, string>;
}

export function claimsOf(project: Project, binds: BindSources): Claims {
  const names = new Map<Mount, string>();
  /** Keyed by source, so that two sources with one claim name are reported instead of sharing their data. */
  const objects = new Map<string | Mount, ComposeObject>();
  for (const service of project.services)
    for (const mount of service.mounts) {
      const bind = binds.get(mount);
      const root = bind?.type === 'claim' ? bind.root : mount;
      const volume =
        bind?.type === 'claim'
          ? { at: root.at, name: bind.name, isExternal: false, ...storageOf(root, project) }
          : volumeOf(mount, service, project);
      if (!volume) continue;
      names.set(mount, objectName(volume.name));
      if (!volume.isExternal) objects.set(root.source || root, claimObject(volume, project));
    }
  return { objects: [...objects.values()], names };
}

/** Any of the mounts of a directory can have the settings of its claim. */
function storageOf({ source }: Mount, project: Project): Mount['storage'] {
  return bindMountsOf(project).find((mount) => mount.source === source && mount.storage)?.storage;
}

function volumeOf(mount: Mount, service: ComposeService, project: Project): VolumeDefinition | undefined {
  if (mount.type !== 'volume') return undefined;
  if (mount.source !== '') return project.definitions.volume(mount);
  // An anonymous volume inside a bind mount, such as /app/node_modules, only exposes the image's files at that
  // path. It gets no claim, so that a new image replaces those files.
  if (service.mounts.some((other) => other.type === 'bind' && isBelow(mount, other))) return undefined;
  if ((service.extension.scale?.max ?? service.deploy.replicas) <= 1 && service.deploy.mode !== 'global')
    return { at: mount.at, name: `${service.name}${mount.target}`, isExternal: false };
  project.warn(mount.at, 'with several replicas, an anonymous volume is deleted with its task');
  return undefined;
}

function claimObject(
  { at, name, size = defaultSize, storageClass }: VolumeDefinition,
  project: Project,
): ComposeObject {
  return composeObject(at, {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: objectName(name), labels: { [projectLabel]: project.name } },
    spec: compact({
      accessModes: ['ReadWriteOnce'],
      storageClassName: storageClass,
      resources: { requests: { storage: size } },
    }),
  });
}

/**
 * Returns the service's claims, and every claim that must be on the same node because a service mounts both. Each
 * job lists them all, so that the first task to be scheduled binds them to one node.
 */
export function colocatedClaims(service: ComposeService, { services }: Project, { names }: Claims): string[] {
  const mountedBy = ({ mounts }: ComposeService): string[] =>
    mounts.flatMap((mount) => names.get(mount) ?? []);
  const groups = services.map(mountedBy);
  const found = new Set(mountedBy(service));
  for (const claim of found)
    for (const other of groups.filter((group) => group.includes(claim)).flat()) found.add(other);
  return [...found];
}
