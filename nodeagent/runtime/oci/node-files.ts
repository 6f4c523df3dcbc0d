/**
 * Defines which host files a container can see if it has no image. This applies to the `oci` and `cri`
 * drivers. Such a container usually runs as the host's root user, so file permissions do not restrict it.
 * Private files must therefore be masked, or not be mounted at all.
 */
import { lstatSync, readdirSync, type Stats } from 'node:fs';
import { dirname, join } from 'node:path';
import { ifMissing } from '../../../lib/errors.ts';

/**
 * The host paths that are mounted read-only into containers, at the same location as on the host. /etc/ssl
 * also holds private keys, so the list includes its trust store but not the whole directory.
 */
export const hostMounts = [
  '/usr',
  '/etc/ssl/certs',
  '/etc/ssl/cert.pem',
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/openssl.cnf',
  // The files above are links into these directories on Fedora, Arch Linux and SUSE.
  '/etc/pki/ca-trust/extracted',
  '/etc/ca-certificates/extracted',
  '/var/lib/ca-certificates',
  '/etc/pki/tls/cert.pem',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/alternatives',
  '/etc/ld.so.cache',
  '/etc/nsswitch.conf',
  '/etc/localtime',
];

export interface SearchRoot {
  path: string;
  /**
   * How many levels of this host directory to search for private files, such as keys. Those files must be
   * hidden from containers that have the directory mounted.
   */
  depth: number;
}

/**
 * The directories to search for private files each time a container starts. A file is private if an ordinary
 * user of the node cannot read it. These directories are where administrators usually put keys and
 * configuration. The rest of /usr takes seconds to search, so private-file-scan.ts searches it in the
 * background.
 */
const searchRoots: readonly SearchRoot[] = [
  { path: '/usr', depth: 1 },
  { path: '/usr/local', depth: 2 },
  ...['/etc/ssl/certs', '/usr/etc', '/usr/lib/ssl', '/usr/local/etc', '/usr/local/ssl', '/usr/share/ssl'].map(
    (path) => ({ path, depth: Number.POSITIVE_INFINITY }),
  ),
];

/**
 * Returns the host paths to hide from a container that has no image, and so sees the host's /usr. These are
 * the files and directories that an ordinary user of the node cannot read. A directory is listed without its
 * contents.
 *
 * The function searches the directories in `roots`. It also rechecks the paths in `scanned`, which come from
 * a slower background search of all of /usr.
 *
 * It runs at each container start. It is synchronous, because making its few hundred system calls directly is
 * faster than waiting for the Node.js thread pool.
 */
export function findPrivatePaths(
  scanned: readonly string[],
  roots: readonly SearchRoot[] = searchRoots,
): string[] {
  const found = new Set([
    ...roots.flatMap(({ path, depth }) => privatePathsIn(path, depth)),
    ...scanned.filter(isStillPrivate),
  ]);
  const isCovered = (path: string): boolean => path !== '/' && (found.has(path) || isCovered(dirname(path)));
  return [...found].filter((path) => !isCovered(dirname(path)));
}

function isStillPrivate(path: string): boolean {
  try {
    return isPrivate(lstatSync(path));
  } catch (error) {
    // A path that a rootless agent cannot reach is out of its containers' reach too.
    return ifMissing(false, 'EACCES')(error);
  }
}

function isPrivate(stats: Stats): boolean {
  const needed = stats.isDirectory() ? 0o005 : 0o004;
  return (stats.mode & needed) !== needed;
}

function privatePathsIn(directory: string, depth: number): string[] {
  if (depth === 0) return [];
  return entriesOf(directory).flatMap((name) => {
    const path = join(directory, name);
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (!stats) return [];
    if (isPrivate(stats)) return [path];
    return stats.isDirectory() ? privatePathsIn(path, depth - 1) : [];
  });
}

/**
 * Lists the entries of a directory. Symlinks are skipped, because a container resolves them inside its own
 * root file system.
 */
function entriesOf(directory: string): string[] {
  try {
    const entries = readdirSync(directory, { withFileTypes: true });
    return entries.filter((entry) => !entry.isSymbolicLink()).map(({ name }) => name);
  } catch (error) {
    return ifMissing([], 'EACCES')(error);
  }
}

export function isAtOrBelow(path: string, directory: string): boolean {
  return `${path}/`.startsWith(join(directory, '/'));
}
