/**
 * Paths that somebody else may change while they are walked: a volume's content is its task's. Every
 * component is opened by itself below its parent, and a symbolic link is never followed (CVE-2021-25741).
 */
import { constants } from 'node:fs';
import { type FileHandle, mkdir, open, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { runStartCommand } from '../start-command.ts';
import { hasCode } from './system-errors.ts';

const anyFlags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
const directoryFlags = anyFlags | constants.O_DIRECTORY;
/** With Linux' O_PATH, which Node does not name: a device might do something when it is really opened. */
const pathFlags = constants.O_NOFOLLOW | 0o10_000_000;

/**
 * Finds `path` below `base`. The caller closes the handle, which stands for the file (`handlePath`) but cannot be read.
 * Missing directories are made when asked for, as open to others as `base` is: whoever may write there may write in them.
 * Throws the system's error, for a link on the way (ELOOP, ENOTDIR) in words for who made it.
 */
export async function openBelow(
  base: string | FileHandle,
  path: string,
  { create = false }: { create?: boolean } = {},
): Promise<FileHandle> {
  const parts = path.split('/').filter((part) => part !== '' && part !== '.');
  if (parts.includes('..')) throw new Error(`${path} leads upwards`);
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

/** The system names the path by which it was opened, which means nothing to who made it. */
function readable(error: unknown, path: string, part: string): unknown {
  const { code, message: said } = error as NodeJS.ErrnoException;
  if (code === undefined) return error;
  const message =
    code === 'ELOOP' || code === 'ENOTDIR'
      ? `${JSON.stringify(part)} is no directory or file of the volume: symbolic links are not followed`
      : `${path}: ${said.replace(/, \w+ '.*'$/s, '')}`;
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
    throw Object.assign(new Error(`${name} is a link`), { code: 'ELOOP' });
  } catch (error) {
    if (mode === undefined || !hasCode(error, 'ENOENT')) throw error;
    const isMade = await mkdir(path, { mode: 0o700 }).then(
      () => true,
      (problem: unknown) => {
        if (hasCode(problem, 'EEXIST')) return false;
        throw problem;
      },
    );
    const made = await open(path, directoryFlags);
    // Not by mkdir, which takes away what the agent's umask says.
    if (isMade) await made.chmod(mode);
    return made;
  }
}

/** What has this name in the directory itself; throws ELOOP for a link. */
export function openEntry(directory: FileHandle, name: string): Promise<FileHandle> {
  return open(`${handlePath(directory)}/${name}`, anyFlags);
}

/** Names the very file that is open, whatever its path leads to by now; for other processes as well. */
export function handlePath({ fd }: FileHandle): string {
  return `/proc/${process.pid}/fd/${fd}`;
}

/**
 * Mounts what is open at `place`, which is made for it. Left to itself, mount(8) would look up the path of the handle
 * and give the kernel that, to be walked once more.
 */
export async function bindHandle(handle: FileHandle, place: string): Promise<void> {
  await mkdir(dirname(place), { recursive: true, mode: 0o711 });
  if ((await handle.stat()).isDirectory()) await mkdir(place);
  else await writeFile(place, '');
  await runStartCommand('mount', ['--no-canonicalize', '--bind', handlePath(handle), place]);
}
