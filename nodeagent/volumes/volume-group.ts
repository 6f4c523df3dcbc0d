/**
 * Applies `fsGroup` to an existing volume. This sets the group of all files, lets the group read and write
 * them, and sets the setgid bit on directories. The group ID is written to disk unchanged, even for a
 * container in a user namespace. Such a container accesses the volume through an idmapped mount, which
 * translates the ID.
 *
 * Invariant: symlinks are never followed, because other tasks may write to the volume concurrently. The
 * volume's root directory is changed last. So if the root has the right group, the whole volume was
 * processed, and the `OnRootMismatch` policy can rely on that even after an interruption.
 */
import type { Stats } from 'node:fs';
import { type FileHandle, lchown, readdir } from 'node:fs/promises';
import type { TaskSecurity } from '../../api/kinds/tasks/security-context.ts';
import { hasCode } from '../../lib/errors.ts';
import { handlePath, openBelow, openEntry } from './safe-path.ts';

const fileBits = 0o660;
const directoryBits = 0o2770;
const keepsOwner = -1;
/**
 * The maximum directory depth when applying fsGroup to a volume. The depth is limited because the agent keeps
 * one file descriptor open per level.
 */
const maxDepth = 1000;

export async function applyFsGroup(
  directory: string,
  group: number,
  changePolicy: TaskSecurity['fsGroupChangePolicy'] = 'Always',
): Promise<void> {
  const top = await openBelow(directory, '');
  try {
    if (changePolicy === 'OnRootMismatch' && isGiven(await top.stat(), group)) return;
    await giveTree(top, group, 0);
  } finally {
    await top.close();
  }
}

async function giveTree(directory: FileHandle, group: number, depth: number): Promise<void> {
  if (depth > maxDepth)
    throw new Error(`cannot apply fsGroup: the volume has more than ${maxDepth} levels of directories`);
  for (const entry of await readdir(handlePath(directory), { withFileTypes: true })) {
    try {
      if (!entry.isDirectory() && !entry.isFile()) {
        await lchown(`${handlePath(directory)}/${entry.name}`, keepsOwner, group);
        continue;
      }
      const child = await openEntry(directory, entry.name);
      await (entry.isDirectory() ? giveTree(child, group, depth + 1) : give(child, group)).finally(() =>
        child.close(),
      );
    } catch (error) {
      // Ignore the error if the file or subdirectory was removed or replaced after its parent directory was
      // listed.
      if (!hasCode(error, 'ENOENT', 'ELOOP', 'ENOTDIR')) throw error;
    }
  }
  await give(directory, group);
}

async function give(file: FileHandle, group: number): Promise<void> {
  const stats = await file.stat();
  if (isGiven(stats, group)) return;
  await file.chown(keepsOwner, group);
  await file.chmod((stats.mode & 0o7777) | bitsFor(stats));
}

function isGiven(stats: Stats, group: number): boolean {
  const bits = bitsFor(stats);
  return stats.gid === group && (stats.mode & bits) === bits;
}

function bitsFor(stats: Stats): number {
  return stats.isDirectory() ? directoryBits : fileBits;
}
