/**
 * Shows an image's layers as one directory, for the agent's own use. The overlay is unmounted as soon as the agent has
 * opened it, and stays reachable through the open file. No mount is therefore left behind, even if the agent is killed.
 */
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { ApiError } from '../../../api/meta/api-error.ts';
import { overlayEnvironment, toolOptions } from '../../command.ts';
import { isRootless, overlayAttributes } from '../../rootless.ts';
import { inScratch, type ReadyImage } from '../image-store.ts';
import type { LayerStack } from './layer-store.ts';

export interface MergedView {
  rootfs: string;
  close(): Promise<void>;
}

const script = 'mount -t overlay overlay -o "$1" "$0" && cd "$0" && umount --lazy "$0" && echo && exec cat';
/** With any of these features, an upper directory could not serve as a layer later. `userxattr` turns off the last two. */
const portableUpper = isRootless ? 'index=off' : 'index=off,metacopy=off,redirect_dir=off';

/** The view is read-only unless it has an upper directory, which then receives all changes. */
export async function openView(
  { directory, ids }: LayerStack,
  writable?: { upper: string; work: string },
): Promise<MergedView> {
  const { execa } = await import('execa');
  return inScratch(resolve(directory, '..'), async (empty) => {
    const upper = writable ? `,upperdir=${writable.upper},workdir=${writable.work},${portableUpper}` : '';
    const options = `nodev,nosuid,lowerdir=${[empty, ...ids].reverse().join(':')}${upper}${overlayAttributes}`;
    const holder = execa('sh', ['-c', script, empty, options], {
      ...toolOptions,
      env: overlayEnvironment,
      cwd: directory,
    });
    try {
      const first = await Promise.race([once(holder.stdout, 'data'), holder]);
      if (!Array.isArray(first))
        throw new ApiError(
          'InternalError',
          `cannot mount the image's layers: ${first.stderr || first.message}`,
        );
      const handle = await open(`/proc/${holder.pid}/cwd`);
      return { rootfs: `/proc/${process.pid}/fd/${handle.fd}/rootfs`, close: () => handle.close() };
    } finally {
      holder.stdin.end();
      await holder;
    }
  });
}

/** The views that this process holds. The key tells an image from an earlier copy of it that has been removed. */
const views = new Map<string, { home: string; opened: Promise<MergedView> }>();

/** Returns a directory from which the image's files can be read while the image exists. It cannot be mounted. */
export async function readableRootfs({ rootfs, layers }: ReadyImage): Promise<string> {
  if (!layers) return rootfs;
  const home = dirname(rootfs);
  const key = `${home} ${(await stat(join(home, 'layers.json'))).mtimeMs}`;
  const { opened } = views.get(key) ?? { opened: openView(layers) };
  views.set(key, { home, opened });
  opened.catch(() => views.delete(key));
  return (await opened).rootfs;
}

/** Closes the views of removed images, which would keep their disk space in use. */
export async function closeStaleViews(): Promise<void> {
  for (const [key, { home, opened }] of views)
    if (!existsSync(home) && views.delete(key)) await opened.then((view) => view.close()).catch(() => {});
}
