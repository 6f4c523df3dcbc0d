/** Reads the mount table of the agent's mount namespace. */
import { readFile } from 'node:fs/promises';

/** Returns the mount points, oldest first. Returns none on systems without /proc. */
export async function mountPoints(): Promise<string[]> {
  return parseMounts(await readFile('/proc/self/mounts', 'utf8').catch(() => ''));
}

/**
 * Returns the mount points in a table in /proc/self/mounts format, decoding octal escapes such as `\040` for
 * a space.
 */
export function parseMounts(table: string): string[] {
  const unescaped = (path: string): string =>
    path.replaceAll(/\\([0-7]{3})/g, (_escape, code: string) =>
      String.fromCharCode(Number.parseInt(code, 8)),
    );
  return table
    .split('\n')
    .filter(Boolean)
    .map((line) => unescaped(line.split(' ')[1] ?? ''));
}
