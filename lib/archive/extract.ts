/**
 * Extracts an untrusted archive, such as one produced by a container.
 *
 * Invariant: nothing is written outside the target. Absolute paths and paths with `..` are rejected, symlinks
 * that point outside are skipped, and nothing is written through a symlink.
 */
import { lstat, mkdir, open, rm, symlink } from 'node:fs/promises';
import { dirname, join, sep } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { ifMissing, undefinedIfCode } from '../errors.ts';
import { ignoresCase, isValidFileName, isWindows } from '../platform.ts';
import { type ArchiveEntry, ArchiveError } from './entry.ts';
import { readTar } from './tar-reader.ts';

export interface ExtractOptions {
  /** The path within the archive that should be extracted. Everything below this path is extracted too. */
  from: string;
  /**
   * The local path to extract to. The file or directory that `from` selects in the archive is written here.
   */
  to: string;
  /**
   * Called with a message for each skipped entry: devices, hard links, symlinks that point outside the
   * target, and what this machine's file system cannot hold.
   */
  onSkip: (message: string) => void;
  /** Called after each entry with the number of entries extracted so far. */
  onCount?: (count: number) => void;
}

/**
 * Extracts a tar archive and returns the number of entries extracted. Throws ArchiveError if an entry would
 * escape the target.
 */
export function extractTar(archive: AsyncIterable<Buffer>, options: ExtractOptions): Promise<number> {
  return extractEntries(readTar(archive), options);
}

/** Like `extractTar`, for the entries of any archive format. */
export async function extractEntries(
  entries: AsyncIterable<ArchiveEntry>,
  { from, to, onSkip, onCount }: ExtractOptions,
): Promise<number> {
  let count = 0;
  // No entry can replace a directory, so the entries of one directory need a single check.
  let checkedParent: string | undefined;
  const spellings = new Map<string, string>();
  for await (const entry of entries) {
    const words = relativeTo(from, entry.path);
    if (!words.every(isValidFileName)) {
      onSkip(`skipped ${entry.path}: its name is not valid on Windows`);
      continue;
    }
    const path = words.join(sep);
    const target = path === '' ? to : join(to, path);
    if (path !== '' && dirname(path) !== checkedParent) {
      await checkParents(to, path);
      checkedParent = dirname(path);
    }
    const twin = ignoresCase && entry.type !== 'directory' && (await caseTwinOf(target, spellings));
    if (twin)
      onSkip(`skipped ${entry.path}: it would replace ${twin}, because this file system ignores case`);
    else if (await unpack(entry, { path, target, onSkip })) count++;
    onCount?.(count);
  }
  return count;
}

/** Returns the file extracted earlier that `target` also leads to, although its name is spelled differently. */
async function caseTwinOf(target: string, spellings: Map<string, string>): Promise<string | undefined> {
  const folded = target.normalize().toLowerCase();
  const first = spellings.get(folded) ?? target;
  spellings.set(folded, first);
  return first !== target && (await lstat(target).catch(() => undefined)) ? first : undefined;
}

/** Returns the parts of `path` below `from`, which are none for `from` itself. Throws if the path is outside `from`. */
function relativeTo(from: string, path: string): string[] {
  const words = path.split('/').filter((word) => word !== '' && word !== '.');
  const root = from.split('/').filter((word) => word !== '' && word !== '.');
  const inside = root.every((word, at) => words[at] === word);
  if (path.startsWith('/') || path.includes('\0') || words.includes('..') || !inside) throw escapes(path);
  return words.slice(root.length);
}

/** Creates the parent directories of `path`, and throws if one is a symlink or otherwise not a directory. */
async function checkParents(to: string, path: string): Promise<void> {
  const parts = path.split(sep).slice(0, -1);
  for (let length = 0; length <= parts.length; length++) {
    const directory = join(to, ...parts.slice(0, length));
    await mkdir(directory, { recursive: length === 0 }).catch(undefinedIfCode('EEXIST'));
    const state = await lstat(directory);
    // The top-level extraction directory may be a symlink, because the user chose it. The directories below
    // it must be real directories.
    if (length > 0 && !state.isDirectory()) throw escapes(path);
  }
}

async function unpack(
  entry: ArchiveEntry,
  { path, target, onSkip }: { path: string; target: string; onSkip: (message: string) => void },
): Promise<boolean> {
  switch (entry.type) {
    case 'file':
    case 'contiguous-file':
      await writeFile(entry, target);
      return true;
    case 'directory':
      await mkdir(target, { recursive: true });
      return true;
    case 'symlink':
      if (pointsOutside(entry.linkPath, path)) {
        // The symlink points outside the target directory, so it is not extracted. Normally it is skipped. If
        // the symlink itself is what the caller asked to extract, fail instead, because skipping it would
        // extract nothing.
        if (path === '') throw escapes(entry.path);
        onSkip(
          `skipped ${entry.path}: it is a symbolic link to ${entry.linkPath}, which is outside the directory being copied`,
        );
        return false;
      }
      // Windows needs a privilege to create a link, and would read backslashes and drives in its target.
      if (isWindows) {
        onSkip(
          `skipped ${entry.path}: it is a symbolic link to ${entry.linkPath}, and links are not copied to Windows`,
        );
        return false;
      }
      await removeOld(target);
      await symlink(entry.linkPath, target);
      return true;
    default:
      onSkip(`skipped ${entry.path}: not a regular file, directory or symbolic link`);
      return false;
  }
}

/** Writes a file. An existing file or symlink at `target` is replaced, never followed. */
async function writeFile(entry: ArchiveEntry, target: string): Promise<void> {
  await mkdir(dirname(target), { recursive: true });
  await removeOld(target);
  // An exclusive creation fails on a symlink, even one whose target is missing.
  const file = await open(target, 'wx', entry.mode);
  await pipeline(Readable.from(entry.body()), file.createWriteStream());
}

function pointsOutside(linkPath: string, path: string): boolean {
  const depth = path.split(sep).length - 1;
  const words = linkPath.split('/').filter((word) => word !== '' && word !== '.');
  const climbs = words.findIndex((word) => word !== '..');
  const climbed = climbs < 0 ? words.length : climbs;
  // Reject a symlink target in which `..` follows a name, such as `a/../b`. That name could itself be a
  // symlink, so `..` could resolve to any directory.
  return path === '' || linkPath.startsWith('/') || climbed > depth || words.includes('..', climbed);
}

async function removeOld(target: string): Promise<void> {
  const old = await lstat(target).catch(ifMissing(undefined));
  if (old?.isDirectory()) throw new ArchiveError(`${target} is a directory`);
  if (old) await rm(target);
}

function escapes(path: string): ArchiveError {
  return new ArchiveError(`the archive would write outside its target: ${JSON.stringify(path)}`);
}
