/**
 * The Mesos sandbox: a directory that lasts as long as its task and is mounted at the path that Mesos images
 * expect. Each task in a task group has its own sandbox inside the executor's.
 */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { sandboxPath } from '../../client/mesos/sandbox-path.ts';

export type VolumeMount = NonNullable<Container['volumeMounts']>[number];

export const sandboxVolume = 'sandbox';

/**
 * The sandbox's subpath in the volume. Undefined for a task outside a task group, which uses the whole
 * volume.
 */
export type SandboxPlace = string | undefined;

/**
 * Returns the subpath of the sandbox volume for one member of a Mesos task group. `container` is the name of
 * that member's container.
 */
export function memberSandbox(container: string): SandboxPlace {
  return `tasks/${container}`;
}

/** Returns a mount of the sandbox, or of its subdirectory `within` if that is set. */
export function sandboxMount(
  place: SandboxPlace,
  { mountPath = sandboxPath, within, readOnly = false }: Partial<VolumeMount> & { within?: string } = {},
): VolumeMount {
  const subPath = [place, within].filter((part) => part !== undefined).join('/');
  return { name: sandboxVolume, mountPath, readOnly, ...(subPath === '' ? {} : { subPath }) };
}
