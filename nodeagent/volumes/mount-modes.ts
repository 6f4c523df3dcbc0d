/**
 * Decides whether this node can honour the `mountPropagation` and `recursiveReadOnly` of a volume mount.
 *
 * Mounts propagate only through a shared mount. systemd makes all mounts shared. On other nodes, the agent
 * shares the directories that it owns, and never changes the propagation of the node's own mounts.
 */
import { readFile, realpath } from 'node:fs/promises';
import { release } from 'node:os';
import type { VolumeMountStatus } from '../../api/kinds/tasks/task-schema.ts';
import type { VolumeMount } from '../../api/kinds/tasks/task-volume-mounts.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { type MountSharing, mountHolding } from '../mounts.ts';
import type { Propagation } from '../runtime/runtime.ts';
import { runStartCommand } from '../start-command.ts';
import { mountsBelow } from './task-directory.ts';

/** Serializes `shareDirectory`, so that two containers never mount the same directory twice. */
const sharing = new InFlightLimit(1);

export function propagationOf({ mountPropagation: mode }: VolumeMount): Propagation | undefined {
  return mode === 'HostToContainer' || mode === 'Bidirectional' ? mode : undefined;
}

/** Makes one of the agent's directories a shared mount, unless it is already on one. Safe to repeat. */
export function shareDirectory(directory: string): Promise<void> {
  return sharing.run(async () => {
    const path = await realpath(directory);
    const { mountPoint, isShared } = await sharingOf(path);
    if (isShared) return;
    if (mountPoint === path) await runStartCommand('mount', ['--make-shared', path]);
    // Bind-mount the directory only if it has no submounts. They would be hidden, and the agent could not unmount them.
    else if ((await mountsBelow(path)).length === 0)
      await runStartCommand('mount', ['--bind', '--make-shared', path, path]);
  });
}

/**
 * Returns the propagation with which to mount `path`. If the node cannot provide it, HostToContainer causes a
 * warning, because the container still sees the existing mounts. Bidirectional throws, because other tasks
 * would write to the empty directories below the container's mounts.
 */
export async function checkPropagation(
  mount: VolumeMount,
  path: string,
  warn: (message: string) => void,
): Promise<Propagation | undefined> {
  const wanted = propagationOf(mount);
  if (!wanted) return undefined;
  const { mountPoint, isShared, isSlave } = await sharingOf(await realpath(path));
  if (isShared || (isSlave && wanted === 'HostToContainer')) return wanted;
  const cause = `${mountPoint} is not a shared mount on this node; run 'mount --make-rshared ${mountPoint}' there`;
  if (wanted === 'Bidirectional')
    throw new Error(`volume ${mount.name} cannot use mountPropagation: Bidirectional, because ${cause}`);
  warn(`volume ${mount.name} shows only the mounts that exist when the container starts, because ${cause}`);
  return undefined;
}

async function sharingOf(path: string): Promise<MountSharing> {
  return mountHolding(path, await readFile('/proc/self/mountinfo', 'utf8'));
}

/** Reports whether to make submounts read-only too. Throws if the mount requires that and the kernel cannot. */
export function recursionOf({ name, recursiveReadOnly: mode }: VolumeMount, kernel = release()): boolean {
  if (mode !== 'IfPossible' && mode !== 'Enabled') return false;
  const isSupported = hasRecursiveReadOnly(kernel);
  if (isSupported || mode === 'IfPossible') return isSupported;
  throw new Error(
    `volume ${name}: recursiveReadOnly: Enabled needs Linux 5.12, but this node runs ${kernel}`,
  );
}

function hasRecursiveReadOnly(kernel: string): boolean {
  const [major = 0, minor = 0] = kernel.split('.').map((part) => Number.parseInt(part, 10));
  return major > 5 || (major === 5 && minor >= 12);
}

/** Describes a mount for the container's status, with `IfPossible` resolved for this node. */
export function mountStatus(mount: VolumeMount, kernel = release()): VolumeMountStatus {
  const { name, mountPath, readOnly, recursiveReadOnly: mode = 'Disabled' } = mount;
  if (!readOnly) return { name, mountPath };
  const isRecursive = mode !== 'Disabled' && hasRecursiveReadOnly(kernel);
  return { name, mountPath, readOnly, recursiveReadOnly: isRecursive ? 'Enabled' : 'Disabled' };
}
