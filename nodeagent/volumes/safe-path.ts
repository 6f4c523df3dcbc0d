/**
 * Safely opens paths inside volumes, which a task can modify concurrently. Each component is opened relative
 * to its parent, and symlinks are never followed (CVE-2021-25741).
 */
import { constants } from 'node:fs';
import { type FileHandle, mkdir, open, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { hasCode, undefinedIfCode } from '../../lib/errors.ts';
import type { Propagation } from '../runtime/runtime.ts';
import { runStartCommand } from '../start-command.ts';

const anyFlags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
const directoryFlags = anyFlags | constants.O_DIRECTORY;
/**
 * The flags for opening a file only as a handle. The octal value is Linux's O_PATH, for which Node.js has no
 * constant. O_PATH avoids the side effects of really opening a device.
 */
const pathFlags = constants.O_NOFOLLOW | 0o10_000_000;

/**
 * Opens `path` below `base` and returns a handle, which the caller must close. The handle identifies the file
 * (see `handlePath`), but cannot be used to read it. With `create`, missing directories are created with the
 * same mode as `base`.
 *
 * On failure, throws the operating system's error. If a symlink caused the error (ELOOP, ENOTDIR), its
 * message is rewritten for users.
 */
export async function openBelow(
  base: string | FileHandle,
  path: string,
  { create = false }: { create?: boolean } = {},
): Promise<FileHandle> {
  const parts = path.split('/').filter((part) => part !== '' && part !== '.');
  if (parts.includes('..')) throw new Error(`path ${path} must not contain ".."`);
  let handle = await (typeof base === 'string' ? open(base, directoryFlags) : openEntry(base, '.'));
  const mode = create ? (await handle.stat()).mode & 0o7777 : undefined;
  for (const [index, part] of parts.entries()) {
    const isLast = index === parts.length - 1;
    try {
      const next = await openIn(handle, part, { mode, flags: isLast ? pathFlags : directoryFlags });
      await handle.close();
      handle = next;
    } catch (error) {
      await handle.close();
      throw readable(error, path, part);
    }
  }
  return handle;
}

/**
 * Rewrites the message of a system error, so that it shows the path that the user specified instead of the
 * internal /proc path.
 */
function readable(error: unknown, path: string, part: string): unknown {
  const { code, message: systemMessage } = error as NodeJS.ErrnoException;
  if (code === undefined) return error;
  const message =
    code === 'ELOOP' || code === 'ENOTDIR'
      ? `${JSON.stringify(part)} is not a directory or file inside the volume: symbolic links are not followed`
      : `${path}: ${systemMessage.replace(/, \w+ '.*'$/s, '')}`;
  return Object.assign(new Error(message, { cause: error }), { code });
}

async function openIn(
  directory: FileHandle,
  name: string,
  { mode, flags }: { mode: number | undefined; flags: number },
): Promise<FileHandle> {
  const path = `${handlePath(directory)}/${name}`;
  try {
    const opened = await open(path, flags);
    if (!(await opened.stat()).isSymbolicLink()) return opened;
    await opened.close();
    throw Object.assign(new Error(`${name} is a symbolic link`), { code: 'ELOOP' });
  } catch (error) {
    if (mode === undefined || !hasCode(error, 'ENOENT')) throw error;
    const isMade = await mkdir(path, { mode: 0o700 }).then(() => true, undefinedIfCode('EEXIST'));
    const made = await open(path, directoryFlags);
    // Set the mode with chmod, because mkdir applies the agent's umask.
    if (isMade) await made.chmod(mode);
    return made;
  }
}

/** Opens a direct child of the directory. Throws ELOOP if it is a symlink. */
export function openEntry(directory: FileHandle, name: string): Promise<FileHandle> {
  return open(`${handlePath(directory)}/${name}`, anyFlags);
}

/**
 * Returns a path under /proc that refers to the open file, even if the file is later moved or replaced. Other
 * processes can use the path too.
 */
export function handlePath({ fd }: FileHandle): string {
  return `/proc/${process.pid}/fd/${fd}`;
}

/**
 * Bind-mounts an open file or directory at the path `place`, and creates that mount point first.
 *
 * The mount source is the descriptor's entry in /proc/PID/fd, which always refers to the file that was
 * opened. Without `--no-canonicalize`, mount(8) would resolve that entry to an ordinary path. A task could
 * have replaced a directory in that path with a symlink, and so get a different file mounted.
 *
 * Without `propagation`, the mount is private, so that later mounts below the source do not appear at
 * `place`.
 */
export async function bindHandle(
  handle: FileHandle,
  place: string,
  propagation?: Propagation,
): Promise<void> {
  await mkdir(dirname(place), { recursive: true, mode: 0o711 });
  if ((await handle.stat()).isDirectory()) await mkdir(place);
  else await writeFile(place, '');
  const mode = propagation
    ? { HostToContainer: '--make-slave', Bidirectional: '--make-shared' }[propagation]
    : '--make-private';
  await runStartCommand('mount', ['--no-canonicalize', '--bind', mode, handlePath(handle), place]);
}
