/** Copies files into a container and removes them, by running programs there as the container's user. */
import { lstat, readFile, readlink } from 'node:fs/promises';
import { posix } from 'node:path';
import { type MemoryEntry, tarOf } from '../../../lib/archive/pack.ts';
import { undefinedIfCode } from '../../../lib/errors.ts';
import { linuxPermissions, withSlashes } from '../../../lib/platform.ts';
import { sha256Hex } from '../../../lib/sha256.ts';

export interface CommandResult {
  exitCode: number;
  stdout: string;
  stderr: string;
}

export type RunCommand = (command: string[], input?: Buffer) => Promise<CommandResult>;

export interface FileCopy {
  path: string;
  target: string;
  /** Whether to remove what is at the target first. */
  removes: boolean;
}

/** The files as they are now. */
export interface Snapshot {
  removed: string[];
  directories: string[];
  entries: MemoryEntry[];
}

/** The command line travels in a URL, whose length is limited. */
const maxArgumentBytes = 3000;

/** Skips what has disappeared, because the watcher reports that next. */
export async function readSnapshot(copies: readonly FileCopy[]): Promise<Snapshot> {
  const removed = new Set(copies.filter(({ removes }) => removes).map(({ target }) => target));
  const entries: MemoryEntry[] = [];
  const directories: string[] = [];
  for (const { path, target } of copies) {
    const entry = await entryOf(path, target).catch(undefinedIfCode('ENOENT', 'ENOTDIR'));
    if (entry?.type === 'directory') directories.push(target);
    else if (entry) entries.push(entry);
  }
  return {
    removed: [...removed].filter((target) => !removed.has(posix.dirname(target))),
    directories,
    entries,
  };
}

async function entryOf(path: string, name: string): Promise<MemoryEntry | undefined> {
  const stats = await lstat(path);
  if (stats.isDirectory()) return { name, type: 'directory' };
  if (stats.isSymbolicLink()) return { name, type: 'symlink', linkname: withSlashes(await readlink(path)) };
  return stats.isFile()
    ? { name, mode: linuxPermissions(path, stats), content: await readFile(path) }
    : undefined;
}

/** Throws an Error with the output of the program that failed. */
export async function writeSnapshot(
  { removed, directories, entries }: Snapshot,
  run: RunCommand,
): Promise<void> {
  const succeed: RunCommand = async (command, input) => {
    const result = await run(command, input);
    if (result.exitCode === 0) return result;
    throw new Error(result.stderr.trim() || `${command[0]} exited with code ${result.exitCode}`);
  };
  for (const paths of inGroups(removed)) await succeed(['rm', '-rf', ...paths]);
  // An entry for a directory would make tar change the mode of one that exists.
  for (const paths of inGroups(directories)) await succeed(['mkdir', '-p', ...paths]);
  if (entries.length === 0) return;
  const archive = await tarOf(entries.map((entry) => ({ ...entry, name: entry.name.slice(1) })));
  const extract = ['tar', '-xmof', '-', '-C', '/'];
  // Write in place if possible, because watchers such as `node --watch` lose track of a file that is replaced. That
  // fails for links, read-only files and running programs.
  if ((await run([...extract, '--overwrite'], archive)).exitCode !== 0) await succeed(extract, archive);
}

/** Returns whether the container has these contents already, and none of the deleted files. */
export async function hasSnapshot(
  { removed, directories, entries }: Snapshot,
  run: RunCommand,
): Promise<boolean> {
  const present = new Set([...directories, ...entries.map(({ name }) => name)]);
  for (const paths of inGroups(removed.filter((path) => !present.has(path))))
    if ((await run(['ls', '-d', ...paths])).stdout !== '') return false;
  const sums = entries.flatMap(({ name, content }) =>
    content === undefined ? [] : `${sha256Hex(content)}  ${name}\n`,
  );
  return (
    sums.length === 0 || (await run(['sha256sum', '-c', '-'], Buffer.from(sums.join('')))).exitCode === 0
  );
}

function* inGroups(paths: readonly string[]): Generator<string[]> {
  let group: string[] = [];
  let bytes = 0;
  for (const path of paths) {
    group.push(path);
    bytes += Buffer.byteLength(path) + '&command='.length;
    if (bytes < maxArgumentBytes) continue;
    yield group;
    [group, bytes] = [[], 0];
  }
  if (group.length > 0) yield group;
}
