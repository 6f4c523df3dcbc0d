/**
 * Names temporary directories without creating them. Vitest runs the body of a skipped `describe` but not its
 * hooks, so a directory that the body creates would stay behind.
 */
import { randomInt } from 'node:crypto';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** The path is as short as that of `mkdtemp`, because the path of a socket in it has at most 107 bytes. */
export function scratchPath(prefix: string): string {
  return join(tmpdir(), prefix + randomInt(36 ** 5, 36 ** 6).toString(36));
}
