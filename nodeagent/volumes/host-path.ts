/** Opens host paths, and enforces the agent's allowlist. Paths are compared after resolving symlinks. */
import { constants, type Stats } from 'node:fs';
import { type FileHandle, open, realpath } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import type { HostPathType } from '../../api/kinds/tasks/volume-types/host-path.ts';
import { hasCode } from '../../lib/errors.ts';
import { isWithin } from '../../lib/platform.ts';
import { handlePath, openBelow } from './safe-path.ts';

/**
 * A host path that volumes are allowed to use. An entry grants read access, and also write access if it has
 * the suffix `:rw`.
 */
export interface AllowedPath {
  path: string;
  writable: boolean;
}

/**
 * Parses a list such as `/data,/scratch:rw`. Returns undefined unless every entry is an absolute path with an
 * optional `:ro` or `:rw`.
 */
export function parseAllowedPaths(text: string): AllowedPath[] | undefined {
  const entries = text.split(',').filter(Boolean);
  // Reject a path that ends in a short suffix such as `:wr`. It is probably a typo for `:ro` or `:rw`.
  if (entries.some((entry) => !entry.startsWith('/') || /:(?!r[ow]$)\w{0,3}$/.test(entry))) return undefined;
  return entries.map((entry) => {
    const [, path = entry, access = 'ro'] = /^(.*):(ro|rw)$/.exec(entry) ?? [];
    return { path: resolve(path), writable: access === 'rw' };
  });
}

interface Expected {
  is: (stats: Stats) => boolean;
  /** What to create if the path does not exist. */
  creates?: 'directory' | 'file';
}

const isDirectory = (stats: Stats): boolean => stats.isDirectory();
const isFile = (stats: Stats): boolean => stats.isFile();

const expectations: Record<HostPathType, Expected> = {
  // The kubelet checks nothing for an empty type, and containerd creates a missing mount source.
  '': { is: () => true, creates: 'directory' },
  Directory: { is: isDirectory },
  DirectoryOrCreate: { is: isDirectory, creates: 'directory' },
  File: { is: isFile },
  FileOrCreate: { is: isFile, creates: 'file' },
  Socket: { is: (stats) => stats.isSocket() },
  CharDevice: { is: (stats) => stats.isCharacterDevice() },
  BlockDevice: { is: (stats) => stats.isBlockDevice() },
};

export interface HostPathRequest {
  path: string;
  type?: HostPathType | undefined;
  /** A path inside the volume. It is created if it is missing and the mount is writable. */
  subPath?: string | undefined;
  readOnly: boolean;
}

/**
 * Opens a hostPath as an O_PATH handle, which the caller must close. Throws if the path is not allowed or has
 * the wrong type.
 */
export async function openHostPath(
  { path, type = '', subPath = '', readOnly }: HostPathRequest,
  allowed: readonly AllowedPath[],
): Promise<FileHandle> {
  const { is, creates } = expectations[type];
  if (creates) await makeMissing(path, creates, allowed);
  const handle = await openBelow('/', await allowedRealPath(path, readOnly, allowed));
  const isRight = is(await handle.stat());
  if (isRight && subPath === '') return handle;
  try {
    if (!isRight) throw new Error(`hostPath ${path} is not a ${type.replace('OrCreate', '')}`);
    return await openBelow(handle, subPath, { create: !readOnly });
  } finally {
    await handle.close();
  }
}

/**
 * Creates the path if it is missing and the hostPath allowlist permits writing there. If writing is not
 * permitted, this does nothing. The caller then reports the error when it checks the path.
 */
async function makeMissing(
  path: string,
  what: 'directory' | 'file',
  allowed: readonly AllowedPath[],
): Promise<void> {
  const { real, exists } = await resolveRealPath(path);
  if (exists || !(await findAllowedPath(real, allowed))?.writable) return;
  const parent = await openBelow('/', what === 'file' ? dirname(real) : real, {
    create: what === 'directory',
  });
  try {
    if (what === 'directory') return;
    const { O_CREAT, O_EXCL, O_WRONLY } = constants;
    const file = await open(`${handlePath(parent)}/${basename(real)}`, O_CREAT | O_EXCL | O_WRONLY, 0o644);
    await file.close();
  } catch (error) {
    // EEXIST means that another caller created the file first.
    if (!hasCode(error, 'EEXIST')) throw error;
  } finally {
    await parent.close();
  }
}

/** Returns the path with symlinks resolved. Throws if the allowlist does not permit the access. */
export async function allowedRealPath(
  path: string,
  readOnly: boolean,
  allowed: readonly AllowedPath[],
): Promise<string> {
  const { real, exists } = await resolveRealPath(path);
  if (!exists && allowed.some((each) => each.path === '/'))
    throw new Error(`hostPath ${path} does not exist on this node`);
  // Use one error for missing and forbidden paths, so that users cannot probe for files on the node.
  const entry = exists ? await findAllowedPath(real, allowed) : undefined;
  if (!entry)
    throw new Error(
      `hostPath ${path} does not exist or is not allowed on this node; allow it with 'gantry up --mount ${path}' or with the node agent's --allow-host-path flag`,
    );
  if (!readOnly && !entry.writable)
    throw new Error(
      `hostPath ${path} may only be mounted read-only on this node; set readOnly on the mount, or add ${entry.path}:rw to the node's allowed host paths`,
    );
  return real;
}

/** Returns the most specific allowlist entry that contains the path. */
export async function findAllowedPath(
  real: string,
  allowed: readonly AllowedPath[],
): Promise<AllowedPath | undefined> {
  const roots = await Promise.all(
    allowed.map(async (entry) => ({ entry, root: (await resolveRealPath(entry.path)).real })),
  );
  return roots.filter(({ root }) => isWithin(root, real)).sort((a, b) => b.root.length - a.root.length)[0]
    ?.entry;
}

/** Resolves the symlinks in a path, even if its last components do not exist. */
export async function resolveRealPath(path: string): Promise<{ real: string; exists: boolean }> {
  const real = await realpath(path).catch(() => undefined);
  if (real !== undefined || path === '/') return { real: real ?? path, exists: true };
  const parent = await resolveRealPath(dirname(path));
  return { real: join(parent.real, basename(path)), exists: false };
}
