/**
 * Writes a set of files that is replaced atomically, like the kubelet's AtomicWriter:
 *
 *   <volume>/key → ..data/key        <volume>/..data → ..<hash>        <volume>/..<hash>/key
 *
 * Invariant: `..data` always points to a complete version, so a reader never sees a mix of two versions.
 */
import { createHash } from 'node:crypto';
import {
  chmod,
  chown,
  lstat,
  mkdir,
  readdir,
  readlink,
  rename,
  rm,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import type { Projection } from '../../api/kinds/tasks/volume-types/file-sources.ts';
import { ifMissing, undefinedIfCode } from '../../lib/errors.ts';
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

export async function writeProjected(directory: string, files: readonly ProjectedFile[]): Promise<void> {
  const version = `..${hashOf(files)}`;
  if ((await currentVersion(directory)) !== version) {
    await writeVersion(directory, version, files);
    const link = join(directory, '..data_next');
    await rm(link, { force: true });
    await symlink(version, link);
    await rename(link, join(directory, '..data'));
  }
  await linkNames(directory);
  for (const name of await readdir(directory))
    if (name.startsWith('..') && name !== '..data' && name !== version)
      await rm(join(directory, name), { recursive: true, force: true });
}

/** Returns the name of the directory that `..data` points to, or undefined before the first write. */
export function currentVersion(directory: string): Promise<string | undefined> {
  return readlink(join(directory, '..data')).catch(() => undefined);
}

async function writeVersion(
  directory: string,
  version: string,
  files: readonly ProjectedFile[],
): Promise<void> {
  const draft = join(directory, `${version}.part`);
  await rm(draft, { recursive: true, force: true });
  await rm(join(directory, version), { recursive: true, force: true });
  await mkdir(draft, { mode: 0o755 });
  for (const { path, mode, content, group } of files) {
    const file = join(draft, path);
    await mkdir(dirname(file), { recursive: true, mode: 0o755 });
    await writeFile(file, content, { mode: 0o600 });
    if (group !== undefined) await chown(file, 0, group);
    await chmod(file, group === undefined ? mode : mode | 0o440);
  }
  await rename(draft, join(directory, version));
}

/**
 * Links the entries of the current version into the volume's directory `path`. Mount points of nested volumes
 * stay, and a directory on the way to one gets links of its own.
 */
async function linkNames(volume: string, path = ''): Promise<void> {
  const directory = join(volume, path);
  const targetOf = (name: string): string => relative(directory, join(volume, '..data', path, name));
  const wanted = await readdir(join(volume, '..data', path)).catch(ifMissing<string[]>([]));
  const present = await readdir(directory, { withFileTypes: true });
  const [wantedNames, presentNames] = [new Set(wanted), new Set(present.map(({ name }) => name))];
  for (const entry of present.filter(({ name }) => path !== '' || !name.startsWith('..'))) {
    const file = join(directory, entry.name);
    if (entry.isDirectory()) await linkNames(volume, join(path, entry.name));
    else if (!wantedNames.has(entry.name) && (await readlink(file).catch(() => '')) === targetOf(entry.name))
      await rm(file, { force: true });
  }
  for (const name of wanted.filter((each) => !presentNames.has(each)))
    await symlink(targetOf(name), join(directory, name)).catch(undefinedIfCode('EEXIST'));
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
