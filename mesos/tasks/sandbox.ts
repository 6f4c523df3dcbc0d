/**
 * The Mesos sandbox is a directory that lasts as long as its task. It is mounted at the path that Mesos
 * images expect. In a task group, each task's sandbox is a subdirectory of the executor's sandbox.
 */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { sandboxPath } from '../../client/mesos/sandbox-path.ts';

export type VolumeMount = NonNullable<Container['volumeMounts']>[number];

export const sandboxVolume = 'sandbox';

/**
 * The path of a Mesos task's sandbox directory within the sandbox volume. Undefined if the task is not in a
 * task group, because such a task uses the whole volume.
 */
export type SandboxPlace = string | undefined;

/**
 * Returns the subpath of the sandbox volume for one member of a Mesos task group. `container` is the name of
 * that member's container.
 */
export function memberSandbox(container: string): SandboxPlace {
  return `tasks/${container}`;
}

/**
 * Returns a volume mount for a task's Mesos sandbox directory. If `within` is set, only that subdirectory of
 * the sandbox is mounted.
 */
export function sandboxMount(
  place: SandboxPlace,
  { mountPath = sandboxPath, within, readOnly = false }: Partial<VolumeMount> & { within?: string } = {},
): VolumeMount {
  const subPath = [place, within].filter((part) => part !== undefined).join('/');
  return { name: sandboxVolume, mountPath, readOnly, ...(subPath === '' ? {} : { subPath }) };
}
