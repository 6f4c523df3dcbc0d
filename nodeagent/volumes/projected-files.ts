/**
 * Writes a set of files that is replaced atomically, like the kubelet's AtomicWriter:
 *
 *   <volume>/key → ..data/key        <volume>/..data → ..<hash>        <volume>/..<hash>/key
 *
 * Invariant: `..data` always points to a complete version, so a reader never sees a mix of two versions.
 */
import { createHash } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { lstat, mkdir, rm, stat } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import type { Projection } from '../../api/kinds/tasks/volume-types/file-sources.ts';
import { hasCode, tryOrUndefined } from '../../lib/errors.ts';
import { forEachInTurns } from '../../lib/in-turns.ts';
import type { ConfigData } from './config-source.ts';

export interface ProjectedFile {
  /** The path relative to the volume root, without `..`. */
  path: string;
  mode: number;
  content: Buffer;
  /** The group that owns the file and may read it. Defaults to root. */
  group?: number;
}

/**
 * Maps ConfigMap or Secret keys to files. Throws if a required key is missing; `owner` names the object in
 * that error.
 */
export function projectedFiles(data: ConfigData, projection: Projection, owner: string): ProjectedFile[] {
  const { items, defaultMode, optional = false } = projection;
  if (!items) return [...data].map(([key, content]) => ({ path: key, mode: defaultMode, content }));
  return items.flatMap(({ key, path, mode = defaultMode }) => {
    const content = data.get(key);
    if (content) return [{ path, mode, content }];
    if (optional) return [];
    throw new Error(`${owner} has no key ${JSON.stringify(key)}`);
  });
}

/**
 * Most volumes have a few small files, for which synchronous calls are several times cheaper (design 0008). In a larger
 * volume, the agent's other work gets a turn after this many files.
 */
const filesPerTurn = 32;

const forEachFile = <T>(files: readonly T[], use: (file: T) => void): Promise<void> =>
  forEachInTurns(files, use, filesPerTurn);

export async function writeProjected(directory: string, files: readonly ProjectedFile[]): Promise<void> {
  const version = `..${hashOf(files)}`;
  if (currentVersion(directory) !== version) {
    await writeVersion(directory, version, files);
    const link = join(directory, '..data_next');
    rmSync(link, { force: true });
    symlinkSync(version, link);
    renameSync(link, join(directory, '..data'));
  }
  await linkNames(directory);
  for (const name of readdirSync(directory))
    if (name.startsWith('..') && name !== '..data' && name !== version)
      await rm(join(directory, name), { recursive: true, force: true });
}

/** Returns the name of the directory that `..data` points to, or undefined before the first write. */
export function currentVersion(directory: string): string | undefined {
  return tryOrUndefined(() => readlinkSync(join(directory, '..data')));
}

async function writeVersion(
  directory: string,
  version: string,
  files: readonly ProjectedFile[],
): Promise<void> {
  const draft = join(directory, `${version}.part`);
  for (const old of [draft, join(directory, version)])
    if (existsSync(old)) await rm(old, { recursive: true, force: true });
  mkdirSync(draft, { mode: 0o755 });
  await forEachFile(files, ({ path, mode, content, group }) => {
    const file = join(draft, path);
    if (path.includes('/')) mkdirSync(dirname(file), { recursive: true, mode: 0o755 });
    writeFileSync(file, content, { mode: 0o600 });
    if (group !== undefined) chownSync(file, 0, group);
    chmodSync(file, group === undefined ? mode : mode | 0o440);
  });
  renameSync(draft, join(directory, version));
}

/**
 * Links the entries of the current version into the volume's directory `path`. Mount points of nested volumes
 * stay, and a directory on the way to one gets links of its own.
 */
async function linkNames(volume: string, path = ''): Promise<void> {
  const directory = join(volume, path);
  const targetOf = (name: string): string => relative(directory, join(volume, '..data', path, name));
  const source = join(volume, '..data', path);
  const wanted = existsSync(`${source}/`) ? readdirSync(source) : [];
  const present = readdirSync(directory, { withFileTypes: true });
  const [wantedNames, presentNames] = [new Set(wanted), new Set(present.map(({ name }) => name))];
  for (const entry of present.filter(({ name }) => path !== '' || !name.startsWith('..'))) {
    const file = join(directory, entry.name);
    if (entry.isDirectory()) await linkNames(volume, join(path, entry.name));
    else if (
      !wantedNames.has(entry.name) &&
      tryOrUndefined(() => readlinkSync(file)) === targetOf(entry.name)
    )
      await rm(file, { force: true });
  }
  await forEachFile(
    wanted.filter((name) => !presentNames.has(name)),
    (name) => {
      try {
        symlinkSync(targetOf(name), join(directory, name));
      } catch (error) {
        if (!hasCode(error, 'EEXIST')) throw error;
      }
    },
  );
}

/**
 * Prepares the volume for a mount point in its directory `path`. Replaces each link on the way with a
 * directory of links, because a mount point inside a version would be deleted by the next update.
 */
export async function pinDirectories(volume: string, path: string): Promise<void> {
  let directory = '';
  for (const part of path.split('/')) {
    directory = join(directory, part);
    const place = join(volume, directory);
    if (directory.startsWith('..') || !(await stat(place).catch(() => undefined))?.isDirectory()) return;
    if (!(await lstat(place)).isSymbolicLink()) continue;
    await rm(place, { force: true });
    await mkdir(place, { recursive: true, mode: 0o755 });
    await linkNames(volume, directory);
  }
}

function hashOf(files: readonly ProjectedFile[]): string {
  const hash = createHash('sha256');
  for (const { path, mode, content } of files)
    hash.update(`${path}\0${mode}\0${content.length}\0`).update(content);
  return hash.digest('hex').slice(0, 16);
}
