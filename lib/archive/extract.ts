/**
 * Unpacks an archive that a container made, which may be anything.
 *
 * Invariant: nothing is written outside the target. Names with `..` and absolute names are refused, links that
 * lead out are left out, and nothing is ever written through a link.
 */
import { constants } from 'node:fs';
import { lstat, mkdir, open, rm, symlink } from 'node:fs/promises';
import { dirname, join, sep } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { type ArchiveEntry, ArchiveError } from './entry.ts';
import { readTar } from './tar-reader.ts';

export interface ExtractOptions {
  /** The entry of this name and all below it are unpacked, under another name. */
  from: string;
  /** Where `from` goes. */
  to: string;
  /** Told of what is left out: devices, hard links, links that lead out. */
  onSkip: (message: string) => void;
  /** Told of how many entries there are so far. */
  onCount?: (count: number) => void;
}

/** Gives the number of entries unpacked. Throws ArchiveError for an archive that would escape. */
export function extractTar(archive: AsyncIterable<Buffer>, options: ExtractOptions): Promise<number> {
  return extractEntries(readTar(archive), options);
}

/** The same for what other archives hold. */
export async function extractEntries(
  entries: AsyncIterable<ArchiveEntry>,
  { from, to, onSkip, onCount }: ExtractOptions,
): Promise<number> {
  let count = 0;
  for await (const entry of entries) {
    const path = relativeTo(from, entry.path);
    const target = path === '' ? to : join(to, path);
    if (path !== '') await checkParents(to, path);
    if (await unpack(entry, { path, target, onSkip })) count++;
    onCount?.(count);
  }
  return count;
}

/** The path below `from`, '' for itself. Throws for everything else. */
function relativeTo(from: string, path: string): string {
  const words = path.split('/').filter((word) => word !== '' && word !== '.');
  const root = from.split('/').filter((word) => word !== '' && word !== '.');
  const inside = root.every((word, at) => words[at] === word);
  if (path.startsWith('/') || path.includes('\0') || words.includes('..') || !inside) throw escapes(path);
  return words.slice(root.length).join(sep);
}

/** Every directory on the way is one of ours, and no link. */
async function checkParents(to: string, path: string): Promise<void> {
  const parts = path.split(sep).slice(0, -1);
  for (let length = 0; length <= parts.length; length++) {
    const directory = join(to, ...parts.slice(0, length));
    await mkdir(directory, { recursive: length === 0 }).catch(ignoreExisting);
    const state = await lstat(directory);
    // The target itself is the user's own choice; it may be a link.
    if (length > 0 && !state.isDirectory()) throw escapes(path);
  }
}

function ignoreExisting(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EEXIST') throw error;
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
      await makeDirectory(target);
      return true;
    case 'symlink':
      if (leadsOut(entry.linkPath, path)) {
        // Asked for by its own name, it is all there is.
        if (path === '') throw escapes(entry.path);
        onSkip(`left out ${entry.path}: a symbolic link that leads out of the copy, to ${entry.linkPath}`);
        return false;
      }
      await removeOld(target);
      await symlink(entry.linkPath, target);
      return true;
    default:
      onSkip(`left out ${entry.path}: neither a file, a directory nor a symbolic link`);
      return false;
  }
}

async function makeDirectory(target: string): Promise<void> {
  await mkdir(target, { recursive: true });
}

/** A file or link that is there is replaced, never written through. */
async function writeFile(entry: ArchiveEntry, target: string): Promise<void> {
  await mkdir(dirname(target), { recursive: true });
  await removeOld(target);
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | constants.O_NOFOLLOW;
  const file = await open(target, flags, entry.mode);
  await pipeline(Readable.from(entry.body()), file.createWriteStream());
}

function leadsOut(linkPath: string, path: string): boolean {
  const depth = path.split(sep).length - 1;
  const words = linkPath.split('/').filter((word) => word !== '' && word !== '.');
  const climbs = words.findIndex((word) => word !== '..');
  const climbed = climbs < 0 ? words.length : climbs;
  // Climbing again from where another link leads to could end anywhere.
  return path === '' || linkPath.startsWith('/') || climbed > depth || words.includes('..', climbed);
}

async function removeOld(target: string): Promise<void> {
  const old = await lstat(target).catch(() => undefined);
  if (old?.isDirectory()) throw new ArchiveError(`${target} is a directory`);
  if (old) await rm(target);
}

function escapes(path: string): ArchiveError {
  return new ArchiveError(`the archive would write outside its target: ${JSON.stringify(path)}`);
}
