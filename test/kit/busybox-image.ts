/** An image store with the tests' busybox image. Each process loads the image once, and then copies that store. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { buildBusyboxImage } from '../../nodeagent/images/archives/busybox-image.ts';
import { loadImage } from '../../nodeagent/images/archives/image-load.ts';

let packedStore: Uint8Array | undefined;

/** Puts `busybox:latest` into `<directory>/images`, and returns that path. */
export async function busyboxImages(directory: string): Promise<string> {
  const cwd = join(directory, 'images');
  await mkdir(cwd, { recursive: true });
  if (packedStore) {
    // The store keeps an image's last use as a modification time.
    await execa({ cwd, input: packedStore })`tar --extract --touch --same-permissions`;
    return cwd;
  }
  const archive = join(directory, 'busybox.tar');
  await buildBusyboxImage({ binary: '/bin/busybox', archive });
  await loadImage(cwd, archive);
  packedStore = (await execa({ cwd, encoding: 'buffer' })`tar --create .`).stdout;
  return cwd;
}
