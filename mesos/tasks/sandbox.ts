/**
 * The sandbox: a directory that lives as long as its task, and that the task finds where Mesos' images look for it. The
 * tasks of a group have one each, within that of their executor. Pure.
 */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import { sandboxPath } from '../../client/mesos/sandbox-path.ts';

export type VolumeMount = NonNullable<Container['volumeMounts']>[number];

export const sandboxVolume = 'sandbox';

/** Where in the volume it is; of a task that is in no group, all of it. */
export type SandboxPlace = string | undefined;

/** Of the member of a group with this container. */
export function memberSandbox(container: string): SandboxPlace {
  return `tasks/${container}`;
}

/** `within`: a path in it; without one it is mounted whole. */
export function sandboxMount(
  place: SandboxPlace,
  { mountPath = sandboxPath, within, readOnly = false }: Partial<VolumeMount> & { within?: string } = {},
): VolumeMount {
  const subPath = [place, within].filter((part) => part !== undefined).join('/');
  return { name: sandboxVolume, mountPath, readOnly, ...(subPath === '' ? {} : { subPath }) };
}
