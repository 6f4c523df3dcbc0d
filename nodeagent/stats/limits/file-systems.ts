/**
 * Measures the space and the state of the file systems that tasks write to.
 *
 * Invariant: a container's mount is opened through its own root and identified by its mount ID, so that a symbolic
 * link in the container cannot lead to another file system of the node.
 */
import { constants, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { MountUse } from '../../../api/kinds/tasks/limit-report.ts';
import { type Clock, waitAtMost } from '../../../lib/clock.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { readIfExists } from '../../cgroup/cgroup-files.ts';
import { deviceNumber } from '../../cgroup/disk-device.ts';
import { type MountEntry, mountsIn } from '../../mount-table.ts';
import { fileSystemUsage } from '../machine-usage.ts';
import type { MountPlan } from './plan.ts';

/** Opens a path without calling its file system. Node.js has no constant for this flag. */
const openPathOnly = 0o10000000;
const timeoutMs = 1500;
const localTypes = ['btrfs', 'ext4', 'overlay', 'tmpfs', 'xfs', 'zfs'];

/** Returns the uses of each list of mounts, without the mounts that cannot be found. */
export async function measureMounts(
  lists: readonly (readonly MountPlan[])[],
  { rootDirectory, clock }: { rootDirectory: string; clock: Clock },
): Promise<MountUse[][]> {
  const tables = new Map<number | 'self', MountEntry[]>();
  const tableOf = (pid: number | 'self'): MountEntry[] => {
    if (!tables.has(pid)) tables.set(pid, mountsIn(readIfExists(`/proc/${pid}/mountinfo`)));
    return tables.get(pid)!;
  };
  const nodeDevice = tryOrUndefined(() => deviceNumber(statSync(rootDirectory).dev));
  const uses = new Map<MountPlan, MountUse | undefined>();
  const measure = async ({ mount, entry, place }: Located): Promise<void> => {
    const { path, volume } = mount;
    uses.set(mount, { path, volume, medium: 'Own', error: 'Timeout' });
    const found = await inspect(place, entry ? [entry] : tableOf('self'));
    if (!found || 'error' in found)
      return void uses.set(mount, found && { path, volume, medium: 'Own', ...found });
    const { device, type, isReadOnly } = found.entry;
    const isOnNode = device === nodeDevice || (path === '/' && volume === undefined);
    const medium = isOnNode ? 'Node' : type === 'tmpfs' ? 'Memory' : 'Own';
    uses.set(mount, { path, volume, medium, space: found.space, isReadOnly: isReadOnly || undefined });
  };
  const located = lists.flat().flatMap((mount): Located[] => {
    const {
      pid,
      volume,
      hostPath = volume === undefined && mount.path === '/' ? rootDirectory : undefined,
    } = mount;
    const path = join('/', mount.path).replace(/(?<=.)\/$/, '');
    const entry = pid === undefined ? undefined : tableOf(pid).findLast((each) => each.path === path);
    if (entry) return [{ mount, entry, place: `/proc/${pid}/root${path}` }];
    return hostPath === undefined ? [] : [{ mount, place: hostPath }];
  });
  // A network file system that hangs keeps a thread, and must not take those that the local ones need.
  const isLocal = ({ entry }: Located): boolean => !entry || localTypes.includes(entry.type);
  const measureAll = async (): Promise<void> => {
    await Promise.all(located.filter(isLocal).map(measure));
    await Promise.all(located.filter((each) => !isLocal(each)).map(measure));
  };
  await waitAtMost(clock, timeoutMs, measureAll());
  return lists.map((mounts) => mounts.flatMap((mount) => uses.get(mount) ?? []));
}

interface Located {
  mount: MountPlan;
  /** The container's mount. Unset if `place` is a directory of the node. */
  entry?: MountEntry;
  place: string;
}

/** Returns undefined unless `place` is on one of the mounts in `allowed`. */
async function inspect(
  place: string,
  allowed: readonly MountEntry[],
): Promise<{ entry: MountEntry; space: MountUse['space'] } | { error: string } | undefined> {
  try {
    const handle = await open(place, constants.O_RDONLY | openPathOnly);
    try {
      const id = /^mnt_id:\s+(\d+)/m.exec(readIfExists(`/proc/self/fdinfo/${handle.fd}`))?.[1];
      const entry = allowed.find((each) => each.id === id);
      if (!entry) return undefined;
      // XFS still reports its size after it has shut down, but no attributes.
      await handle.stat();
      return { entry, space: await fileSystemUsage(`/proc/self/fd/${handle.fd}`) };
    } finally {
      await handle.close();
    }
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    // Other errors mean that the container has exited, or that the agent may not look.
    return ['EIO', 'ENOTCONN', 'ESTALE', 'EHOSTDOWN', 'ETIMEDOUT'].includes(code)
      ? { error: code }
      : undefined;
  }
}
