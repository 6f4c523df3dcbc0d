/**
 * Imports images from the node's image store into the container engine. Each image is imported once and named
 * by its digest. Imports use `ctr`, because CRI can only pull images.
 *
 * The image store remains the source of truth for images and for access to them. When an image is removed
 * from the store, it is removed from the engine too.
 */
import { createHash } from 'node:crypto';
import { copyFile, mkdir, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError } from '../../../api/meta/api-error.ts';
import { Loop } from '../../../lib/loop.ts';
import { poll } from '../../../lib/poll.ts';
import { withTemporaryDirectory } from '../../../lib/temporary-directory.ts';
import { runCommand } from '../../command.ts';
import { buildImage } from '../../images/archives/image-build.ts';
import { withArchive } from '../../images/archives/image-export.ts';
import { imageAt } from '../../images/image-store.ts';
import type { PartOptions } from '../../part-options.ts';
import { copySharedLibraries } from '../../shared-libraries.ts';
import { makeSkeleton } from '../oci/root-filesystem.ts';
import { pauseCommand } from '../shared-processes.ts';
import { skeletonImage } from './containerd.ts';
import type { Engine } from './engine.ts';

export interface EngineImagesOptions extends PartOptions {
  engine: Engine;
  imageDirectory: string;
}

const pruneMs = 60_000;
const importTimeoutMs = 600_000;
const pollMs = 10;
const noticeTimeoutMs = 10_000;

export class EngineImages {
  readonly #options: EngineImagesOptions;
  /**
   * The repository name for images that the agent imports into the container engine. Several agents may share
   * one engine, so the name is unique to the agent's image store.
   */
  readonly #repository: string;
  readonly #inFlight = new Map<string, Promise<void>>();
  #pruning: Loop | undefined;

  constructor(options: EngineImagesOptions) {
    this.#options = options;
    const store = createHash('sha256').update(options.imageDirectory).digest('hex').slice(0, 12);
    this.#repository = `gantry.local/${store}`;
  }

  /**
   * Imports an image into the container engine, unless the engine already has it. Returns the image's name in
   * the engine. Throws ApiError Gone if the image's layers are missing from the agent's image store.
   */
  async ensure(digest: string): Promise<string> {
    const { imageDirectory } = this.#options;
    const tag = digest.slice('sha256:'.length);
    const name = `${this.#repository}:${tag}`;
    this.#prunes();
    await this.#once(name, () =>
      withArchive(imageDirectory, { digest, format: 'oci-archive', name: tag }, (archive) =>
        this.#import(archive, name),
      ),
    );
    return name;
  }

  /**
   * Builds and imports a minimal "skeleton" image, unless the container engine already has it. The image has
   * two uses. For containers that specify no image, it provides the mount points for host directories. For
   * pod sandboxes, it provides the pause process.
   */
  async ensureSkeleton(): Promise<string> {
    await this.#once(skeletonImage, async () => {
      await withTemporaryDirectory('skeleton', async (scratch) => {
        const [root, archive] = [join(scratch, 'rootfs'), join(scratch, 'archive')];
        makeSkeleton(root);
        // Pod sandboxes run their pause process from this image, which needs busybox. The image is also the
        // root file system of containers that specify no image, and those containers should not see busybox.
        // So put it in /usr, where the mount of the host's /usr hides it in those containers.
        const busybox = (await runCommand('sh', ['-c', 'command -v busybox'])).trim();
        await copyFile(busybox, join(root, 'usr/busybox'));
        // The image's /lib and /lib64 are symlinks to these directories.
        for (const name of ['usr/lib', 'usr/lib64']) await mkdir(join(root, name), { mode: 0o755 });
        await copySharedLibraries(busybox, root);
        await symlink('busybox', join(root, 'usr/sh'));
        await symlink('busybox', join(root, 'usr/sleep'));
        const config = pauseCommand('/usr').flatMap((word) => ['--config.cmd', word]);
        await buildImage(root, { archive, name: skeletonImage.split(':')[1] ?? '', config });
        await this.#import(archive, skeletonImage);
      });
    });
    return skeletonImage;
  }

  async close(): Promise<void> {
    await this.#pruning?.stop();
  }

  #prunes(): void {
    const { clock, logger } = this.#options;
    const step = (): Promise<void> => this.#prune();
    this.#pruning ??= new Loop({ name: 'engine-images', step, intervalMs: pruneMs, clock, logger }).start();
  }

  /**
   * Removes an image from the container engine once it is no longer in the agent's image store. Running
   * containers keep their files.
   */
  async #prune(): Promise<void> {
    const { engine, imageDirectory } = this.#options;
    const { images } = await engine.call('ListImages', {});
    for (const tag of images.flatMap(({ repoTags }) => repoTags)) {
      const [name, hex] = tag.split(':');
      if (name !== this.#repository || (await imageAt(imageDirectory, `sha256:${hex}`))) continue;
      await engine.call('RemoveImage', { image: { image: tag } });
    }
  }

  /**
   * Calls `make` to add an image to the container engine, unless the engine already has the image. Concurrent
   * calls for the same image share one call of `make`.
   */
  #once(name: string, make: () => Promise<void>): Promise<void> {
    const underWay = this.#inFlight.get(name);
    if (underWay) return underWay;
    const made = this.#has(name)
      .then((isThere) => (isThere ? undefined : make()))
      .finally(() => this.#inFlight.delete(name));
    this.#inFlight.set(name, made);
    return made;
  }

  async #import(archive: string, name: string): Promise<void> {
    const { engine, clock } = this.#options;
    const address = engine.endpoint.replace(/^unix:\/\//, '');
    const base = name.slice(0, name.lastIndexOf(':'));
    const flags = ['--address', address, '--namespace', 'k8s.io'];
    await runCommand('ctr', [...flags, 'images', 'import', '--base-name', base, archive], {
      timeoutMs: importTimeoutMs,
    });
    // containerd's CRI plugin learns of the import asynchronously, so poll until the image appears.
    if (!(await poll(() => this.#has(name), { clock, intervalMs: pollMs, timeoutMs: noticeTimeoutMs })))
      throw new ApiError(
        'InternalError',
        `image ${name} cannot be used yet: it was imported into containerd, but the agent timed out waiting for containerd to list it`,
      );
  }

  async #has(name: string): Promise<boolean> {
    return (await this.#options.engine.call('ImageStatus', { image: { image: name } })).image !== null;
  }
}
