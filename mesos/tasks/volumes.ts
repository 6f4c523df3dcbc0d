/**
 * Builds a container's volumes and mounts: its sandbox, the volumes in its ContainerInfo, and its persistent
 * volumes.
 */
import type { Task } from '../../api/kinds/resources.ts';
import type { Resource, TaskInfo, Volume as VolumeInfo } from '../../client/mesos/messages.ts';
import { sandboxPath } from '../../client/mesos/sandbox-path.ts';
import { claimName, roleOf } from './claims.ts';
import { LaunchError } from './launch.ts';
import { isPersistent } from './requirements.ts';
import { type SandboxPlace, sandboxMount, type VolumeMount } from './sandbox.ts';

type Volume = NonNullable<Task['spec']['volumes']>[number];

export interface Mounted {
  volumes: Volume[];
  mounts: VolumeMount[];
}

/**
 * Returns a task's volumes and mounts. `container` is the container's name, which is used as a prefix of the
 * volume names.
 */
export function mountedBy(info: TaskInfo, container: string, place: SandboxPlace): Mounted {
  const { container: { volumes = [] } = {}, resources = [] } = info;
  const parts = [
    ...volumes.map((volume, at) => {
      const path = `container.volumes[${at}]`;
      return mountedVolume(volume, { name: `${container}-${at}`, path, place });
    }),
    ...resources
      .filter(isPersistent)
      .map((resource, at) => claimed(resource, info, `${container}-kept-${at}`)),
  ];
  return {
    volumes: parts.flatMap((part) => part.volumes),
    mounts: [sandboxMount(place), ...parts.flatMap((part) => part.mounts)],
  };
}

interface VolumeContext {
  name: string;
  /** The volume's field path in the TaskInfo, for error messages. */
  path: string;
  place: SandboxPlace;
}

function mountedVolume(info: VolumeInfo, { name, path, place }: VolumeContext): Mounted {
  const { source = {}, host_path: hostPath = source.host_path?.path, image, mode } = info;
  const mountPath = insideContainer(info.container_path);
  const readOnly = mode === 'RO';
  const from = (volume: Omit<Volume, 'name'>): Mounted => ({
    volumes: [{ name, ...volume }],
    mounts: [{ name, mountPath, readOnly }],
  });
  if (image) throw new LaunchError(`${path}.image: image volumes are not supported`);
  if (source.type === 'DOCKER_VOLUME')
    throw new LaunchError(`${path}.source.docker_volume: Docker volume drivers are not supported`);
  if (source.secret) return secretFile(source.secret, { name, path, mountPath });
  const { sandbox_path: own } = source;
  if (own?.type === 'PARENT' && place === undefined)
    throw new LaunchError(`${path}.source.sandbox_path: type PARENT is valid only for tasks in a task group`);
  const within = own?.path ?? (hostPath?.startsWith('/') ? undefined : hostPath);
  if (within !== undefined) {
    const sandbox = own?.type === 'PARENT' ? undefined : place;
    return {
      volumes: [],
      mounts: [
        sandboxMount(sandbox, {
          mountPath,
          readOnly,
          within: below(within, own ? `${path}.source.sandbox_path` : `${path}.host_path`),
        }),
      ],
    };
  }
  return from(hostPath === undefined ? { emptyDir: {} } : { hostPath: { path: hostPath } });
}

/** Mounts one key of a Secret as a file. */
function secretFile(
  { reference }: NonNullable<NonNullable<VolumeInfo['source']>['secret']>,
  { name, path, mountPath }: { name: string; path: string; mountPath: string },
): Mounted {
  if (!reference?.key)
    throw new LaunchError(`${path}.source.secret.reference: must specify the name and key of a Secret`);
  const secret = {
    secretName: reference.name,
    items: [{ key: reference.key, path: 'secret' }],
    defaultMode: 0o444,
  };
  return { volumes: [{ name, secret }], mounts: [{ name, mountPath, subPath: 'secret', readOnly: true }] };
}

function claimed(resource: Resource, { agent_id }: TaskInfo, name: string): Mounted {
  const { persistence, volume } = resource.disk ?? {};
  const identity = { agent: agent_id.value, role: roleOf(resource), id: persistence?.id ?? '' };
  return {
    volumes: [{ name, persistentVolumeClaim: { claimName: claimName(identity) } }],
    mounts: [
      { name, mountPath: insideContainer(volume?.container_path ?? ''), readOnly: volume?.mode === 'RO' },
    ],
  };
}

function insideContainer(path: string): string {
  return path.startsWith('/') ? path : `${sandboxPath}/${path}`;
}

function below(path: string, field: string): string {
  const parts = path.split('/').filter((part) => part !== '' && part !== '.');
  if (parts.length > 0 && !parts.includes('..')) return parts.join('/');
  throw new LaunchError(`${field}: ${JSON.stringify(path)} must be a path inside the sandbox`);
}
