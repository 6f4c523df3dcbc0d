/**
 * Writes a set of files that is replaced atomically, like the kubelet's AtomicWriter:
 *
 *   <volume>/key → ..data/key        <volume>/..data → ..<hash>        <volume>/..<hash>/key
 *
 * Invariant: `..data` always points to a complete version, so a reader never sees a mix of two versions.
 */
import { createHash } from 'node:crypto';
import { chmod, chown, mkdir, readdir, readlink, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Projection } from '../../api/kinds/tasks/task-volumes.ts';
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
  await linkNames(directory, new Set(files.map(({ path }) => firstPart(path))));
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

async function linkNames(directory: string, wanted: ReadonlySet<string>): Promise<void> {
  const present = (await readdir(directory)).filter((name) => !name.startsWith('..'));
  for (const name of present) if (!wanted.has(name)) await rm(join(directory, name), { force: true });
  for (const name of wanted)
    if (!present.includes(name)) await symlink(join('..data', name), join(directory, name));
}

function firstPart(path: string): string {
  return path.split('/').find((part) => part !== '' && part !== '.') ?? path;
}

function hashOf(files: readonly ProjectedFile[]): string {
  const hash = createHash('sha256');
  for (const { path, mode, content } of files)
    hash.update(`${path}\0${mode}\0${content.length}\0`).update(content);
  return hash.digest('hex').slice(0, 16);
}
