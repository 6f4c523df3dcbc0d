/**
 * Translates between this machine and Linux, for code that also runs on macOS and Windows. Archives, containers
 * and API objects always have Linux's paths and file modes, so what comes from a local file passes through here.
 */
import { closeSync, openSync, readSync, type Stats } from 'node:fs';
import { rename } from 'node:fs/promises';
import { isAbsolute, relative, sep } from 'node:path';
import { systemClock } from './clock.ts';
import { hasCode } from './errors.ts';
import { poll } from './poll.ts';
import { shellWord } from './shell-quote.ts';

export const isWindows = process.platform === 'win32';

/** Whether file systems usually treat `Makefile` and `makefile` as one name. */
export const ignoresCase = isWindows || process.platform === 'darwin';

/** Returns a local path with `/` between its parts. */
export function withSlashes(path: string): string {
  return path.replaceAll(sep, '/');
}

/** Returns whether a local path is the directory or lies below it. */
export function isWithin(directory: string, path: string): boolean {
  const route = relative(directory, path);
  // The route to another drive is absolute.
  return route.split(sep)[0] !== '..' && !isAbsolute(route);
}

/**
 * Returns the permission bits that a local file should have on Linux. Windows reports every file and directory as
 * writable by all and executable by none, so there the content decides: scripts and Linux programs are executable.
 */
export function linuxPermissions(path: string, stats: Stats): number {
  if (!isWindows) return stats.mode & 0o777;
  return !stats.isFile() || startsLikeProgram(path) ? 0o755 : 0o644;
}

function startsLikeProgram(path: string): boolean {
  const start = Buffer.alloc(4);
  let fd: number | undefined;
  try {
    fd = openSync(path, 'r');
    readSync(fd, start);
  } catch {
    // The caller reports the error when it reads the content.
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
  return ['#!', '\x7fELF'].some((magic) => start.toString('latin1').startsWith(magic));
}

const deviceName = /^(con|prn|aux|nul|conin\$|conout\$|(com|lpt)[\d¹²³]) *(\.|$)/i;
// biome-ignore lint/suspicious/noControlCharactersInRegex: Windows forbids them in names
const forbiddenInName = /[\u0000-\u001f<>:"\\|?*]|[. ]$/;

/**
 * Returns whether a file on this machine can have the name of a Linux file. On Windows, a backslash would lead to
 * another directory, a colon to a drive or a hidden stream, and a name such as `nul` to a device.
 */
export function isValidFileName(name: string): boolean {
  return !isWindows || !(forbiddenInName.test(name) || deviceName.test(name));
}

/** Returns whether an error can mean that another program, such as a virus scanner, has the file open. */
export function isSharingViolation(error: unknown): boolean {
  return isWindows && hasCode(error, 'EPERM', 'EACCES', 'EBUSY');
}

/** Renames a file, and replaces `to`. Windows refuses that while either is open, so this retries for 2 s. */
export async function renameOver(from: string, to: string): Promise<void> {
  const attempt = (): Promise<boolean> =>
    rename(from, to).then(
      () => true,
      (error: unknown) => (isSharingViolation(error) ? false : Promise.reject(error)),
    );
  if (!(await poll(attempt, { clock: systemClock, intervalMs: 50, timeoutMs: 2000 }))) await rename(from, to);
}

/** Quotes a word of a suggested command for the user's shell, which on Windows is taken to be PowerShell. */
export function localShellWord(text: string): string {
  if (!isWindows) return shellWord(text);
  return /^[\w+=:.\\/-]+$/.test(text) ? text : `'${text.replace(/['\u2018-\u201b]/g, '$&$&')}'`;
}
