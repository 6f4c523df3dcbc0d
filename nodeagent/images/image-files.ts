/**
 * Reads small files from an image's root filesystem as a process in the container would see them. Image
 * contents are untrusted, so symlinks resolve inside the root and only regular files are opened. The calls
 * are synchronous, because every container start makes them (design 0008).
 */
import { lstatSync, readFileSync, readlinkSync, type Stats } from 'node:fs';
import { join } from 'node:path';
import { tryOrUndefined } from '../../lib/errors.ts';

/** The Linux kernel's limit on symlinks in one path lookup. */
const maxLinks = 40;
/** Bounds the time for which an image with long links can block the agent. */
const maxNames = 512;
const maxBytes = 1024 ** 2;

/** Returns the file's text, or undefined if it is missing, not a regular file or larger than 1 MiB. */
export function readImageFile(rootfs: string, path: string): string | undefined {
  const found = followLinks(rootfs, path) ?? '';
  const stats = statsOf(found);
  return stats?.isFile() && stats.size <= maxBytes ? readFileSync(found, 'utf8') : undefined;
}

function statsOf(path: string): Stats | undefined {
  return tryOrUndefined(() => lstatSync(path, { throwIfNoEntry: false }));
}

/**
 * Resolves a path inside the image to a host path, which need not exist. Returns undefined for a symlink
 * loop, and for a path that leads through more than 512 names.
 */
export function followLinks(rootfs: string, path: string): string | undefined {
  const left = path.split('/');
  let walked = '/';
  for (let links = 0, names = 0; left.length > 0; names++) {
    if (names === maxNames) return undefined;
    const next = join(walked, left.shift() ?? '');
    const file = join(rootfs, next);
    const target = statsOf(file)?.isSymbolicLink() ? readlinkSync(file) : undefined;
    if (target === undefined) walked = next;
    else if (++links > maxLinks) return undefined;
    else {
      left.unshift(...target.split('/'));
      if (target.startsWith('/')) walked = '/';
    }
  }
  return join(rootfs, walked);
}
