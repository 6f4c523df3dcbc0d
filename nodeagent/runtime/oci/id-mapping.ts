/**
 * Creates idmapped mounts for containers that have a user namespace. Through such a mount, files owned by UID
 * 0 on disk appear to be owned by the container's root user, and vice versa. No files are copied or chowned.
 *
 * This requires the mount_setattr(2) system call and Linux 5.12. Overlay layers need Linux 5.19, and tmpfs
 * (used for Secrets) needs 6.3. Neither Node.js nor older versions of mount(8) support that system call, so a
 * worker calls it from Perl. Linux distributions include Perl in their base system.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { messageOf } from '../../../lib/errors.ts';
import { runCommand } from '../../command.ts';
import { callWorker } from '../../syscalls/workers.ts';
import { removeTaskDirectory } from '../../volumes/task-directory.ts';
import type { UserRange } from '../runtime.ts';

export const userRangeSize = 65_536;

export interface MappedMount {
  /** The path to mount. Its submounts are not included. */
  source: string;
  /** The mount point. It must exist and be of the same type (file or directory) as the source. */
  target: string;
  /**
   * If set, the mount is created without ID mapping. This is for file systems on which the kernel does not
   * support ID mapping.
   */
  keepsOwners?: true;
}

/** Returns the text of a user namespace's uid_map and gid_map. */
export function idMapOf({ base }: UserRange): string {
  return `0 ${base} ${userRangeSize}`;
}

/** Creates the idmapped mounts. Throws ApiError InternalError with the path that failed. */
export async function mountMapped(range: UserRange, mounts: readonly MappedMount[]): Promise<void> {
  const words = mounts.flatMap(({ source, target, keepsOwners }) => [
    keepsOwners ? 'kept' : 'mapped',
    resolve(source),
    resolve(target),
  ]);
  await callWorker('mountMapped', idMapOf(range), ...words);
}

/**
 * Tests whether this host supports user namespaces with idmapped mounts. Returns undefined if they are
 * supported, and an error message otherwise.
 */
export async function idMappingProblem(directory: string): Promise<string | undefined> {
  const home = join(directory, 'preflight-users');
  const names = ['lower', 'mapped', 'upper', 'work', 'merged', 'memory', 'mapped-memory'];
  const places = names.map((name) => join(home, name));
  const [lower = '', mapped = '', upper, work, merged = '', memory = '', mappedMemory = ''] = places;
  try {
    // An earlier agent process may have been killed while it was testing idmapped mounts in this directory.
    // Clean up any mounts that it left behind.
    await removeTaskDirectory(home);
    for (const place of places) await mkdir(place, { recursive: true });
    await writeFile(join(lower, 'file'), '');
    await runCommand('mount', ['-t', 'tmpfs', 'tmpfs', memory]);
    await mountMapped({ base: userRangeSize }, [
      { source: lower, target: mapped },
      { source: memory, target: mappedMemory },
    ]);
    const options = `lowerdir=${mapped},upperdir=${upper},workdir=${work}`;
    await runCommand('mount', ['-t', 'overlay', 'overlay', '-o', options, merged]);
    return undefined;
  } catch (error) {
    return messageOf(error);
  } finally {
    await removeTaskDirectory(home);
  }
}
