/**
 * Reads small files from an image's root filesystem as a process in the container would see them. Image
 * contents are untrusted, so symlinks resolve inside the root and only regular files are opened.
 */
import { lstat, readFile, readlink } from 'node:fs/promises';
import { join } from 'node:path';

/** The Linux kernel's limit on symlinks in one path lookup. */
const maxLinks = 40;
const maxBytes = 1024 ** 2;

/** Returns the file's text, or undefined if it is missing, not a regular file or larger than 1 MiB. */
export async function readImageFile(rootfs: string, path: string): Promise<string | undefined> {
  const found = (await followLinks(rootfs, path)) ?? '';
  const stats = await lstat(found).catch(() => undefined);
  return stats?.isFile() && stats.size <= maxBytes ? readFile(found, 'utf8') : undefined;
}

/**
 * Resolves a path inside the image to a host path, which need not exist. Returns undefined for a symlink
 * loop.
 */
export async function followLinks(rootfs: string, path: string): Promise<string | undefined> {
  const left = path.split('/');
  let walked = '/';
  for (let links = 0; left.length > 0; ) {
    const next = join(walked, left.shift() ?? '');
    const target = await readlink(join(rootfs, next)).catch(() => undefined);
    if (target === undefined) walked = next;
    else if (++links > maxLinks) return undefined;
    else {
      left.unshift(...target.split('/'));
      if (target.startsWith('/')) walked = '/';
    }
  }
  return join(rootfs, walked);
}
