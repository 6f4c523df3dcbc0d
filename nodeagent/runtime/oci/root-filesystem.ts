/**
 * Builds a container's root file system. For a container with an image, the root is an overlay on that image.
 * Otherwise it is a minimal directory tree into which host directories are bind-mounted. Files that the
 * container writes are stored in its OCI bundle directory. Mount points are under the agent's directory for
 * runtime state.
 */
import { chmodSync, chownSync, lstatSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { overlayEnvironment } from '../../command.ts';
import { imageDirectory } from '../../images/image-store.ts';
import { overlayAttributes } from '../../rootless.ts';
import { runStartCommand } from '../../start-command.ts';
import { tryWorker } from '../../syscalls/workers.ts';
import { defaultAccountFiles } from '../account-files.ts';
import type { BindMount, ContainerRoot, UserRange } from '../runtime.ts';
import { sharesMounts } from './config-json.ts';
import { type MappedMount, mountMapped } from './id-mapping.ts';

export interface RootfsOptions {
  /** The container's bundle directory, on persistent disk. */
  bundle: string;
  /**
   * The directory in which the agent creates the mount points for the container's root and volumes. All users
   * must have search (execute) permission on its parent directories.
   */
  mounts: string;
  userRange: UserRange | undefined;
  /**
   * Whether /sys must be bind-mounted from the host. This is necessary if the container's network namespace
   * is not owned by the container's user namespace.
   */
  needsSysfs: boolean;
  /** Whether the writable layer may ignore `fsync`. */
  isVolatile: boolean;
}

/**
 * The path of a container's root file system, and the container's mounts, for the OCI config.json. If the
 * container has a user namespace, the mount sources are idmapped.
 */
export interface ContainerFiles {
  rootPath: string;
  mounts: BindMount[];
  /**
   * The host directory to bind-mount as the container's /sys, if the container may not mount a sysfs of its
   * own. It shows the host's /sys without submounts, so that the host's cgroup tree stays hidden.
   */
  sysfs?: string;
}

/**
 * Prepares a container's root file system and mounts. All idmapped mounts are created in one call, because
 * each call creates a user namespace, however many mounts it creates.
 */
export async function prepareContainerFiles(
  { root, mounts }: { root: ContainerRoot; mounts: readonly BindMount[] },
  places: RootfsOptions,
): Promise<ContainerFiles> {
  const { userRange } = places;
  if (!userRange) {
    const rootPath = await makeRoot(root, places);
    const needsMount = root.from === 'host' && sharesMounts({ mounts });
    return { rootPath: needsMount ? await asMount(rootPath, places) : rootPath, mounts: [...mounts] };
  }
  const mapped = await mountPoints(mounts, places.mounts);
  const pairs: MappedMount[] = mapped.map(({ source: target }, index) => ({
    source: mounts[index]!.source,
    target,
  }));
  const sysfs = places.needsSysfs ? { sysfs: directoryIn(places.mounts, 'sys') } : {};
  if (sysfs.sysfs) pairs.push({ source: '/sys', target: sysfs.sysfs, keepsOwners: true });
  if (root.from === 'host') {
    const rootPath = directoryIn(places.mounts, 'root');
    await mountMapped(userRange, [{ source: await makeRoot(root, places), target: rootPath }, ...pairs]);
    return { rootPath, mounts: mapped, ...sysfs };
  }
  const image = directoryIn(places.mounts, 'image');
  await mountMapped(userRange, [{ source: root.layers?.directory ?? root.rootfs, target: image }, ...pairs]);
  return { rootPath: await mountOverlay(root, image, places), mounts: mapped, ...sysfs };
}

/**
 * Bind-mounts the root directory, so that it is a separate mount. runc makes the mount that contains the root
 * private. If that were the node's file system, mount propagation would not work for the volumes on it.
 */
async function asMount(rootPath: string, { mounts }: RootfsOptions): Promise<string> {
  const place = directoryIn(mounts, 'root');
  await runStartCommand('mount', ['--bind', '--make-private', rootPath, place]);
  return place;
}

function directoryIn(place: string, name: string): string {
  const path = join(place, name);
  mkdirSync(path, { mode: 0o700 });
  return path;
}

async function makeRoot(root: ContainerRoot, places: RootfsOptions): Promise<string> {
  return root.from === 'image'
    ? mountOverlay(root, root.layers?.directory ?? root.rootfs, places)
    : makeSkeleton(join(places.bundle, 'rootfs'));
}

/**
 * Prepares the volume mounts of a container that has a user namespace. Each volume is mounted in two steps:
 * first onto a staging path on the host, with user IDs mapped, and from there into the container.
 *
 * This function creates the empty staging files and directories in `place`. It returns the mounts for the
 * second step, whose `source` is the staging path.
 */
async function mountPoints(mounts: readonly BindMount[], place: string): Promise<BindMount[]> {
  const points = mounts.map((mount, index) => ({ ...mount, source: join(place, `${index}`) }));
  for (const [index, { source: target }] of points.entries()) {
    const isDirectory = (await stat(mounts[index]!.source)).isDirectory();
    if (isDirectory) mkdirSync(target, { mode: 0o711 });
    else writeFileSync(target, '');
  }
  return points;
}

/** Mounts the container's root overlay. `image` holds the image's files or layers, idmapped if necessary. */
async function mountOverlay(
  { layers, digest }: Extract<ContainerRoot, { from: 'image' }>,
  image: string,
  { bundle, mounts, userRange, isVolatile }: RootfsOptions,
): Promise<string> {
  const [upper, work, merged] = [resolve(bundle, 'upper'), resolve(bundle, 'work'), resolve(mounts, 'root')];
  for (const directory of [upper, work, merged]) mkdirSync(directory, { recursive: true, mode: 0o755 });
  if (userRange) chownSync(upper, userRange.base, userRange.base);
  const lower = layers?.ids.map((id) => `${id}/rootfs`).reverse() ?? [resolve(image)];
  const options = `lowerdir=${lower.join(':')},upperdir=${upper},workdir=${work}${overlayAttributes}`;
  // Image garbage collection finds the images in use by their directories in the mount table.
  const name = layers ? `${imageDirectory('/', digest)}/layers` : 'overlay';
  // Without `volatile` (Linux 5.10), the unmount syncs the node's whole file system just before the layer is deleted.
  const data = isVolatile ? `${options},volatile` : options;
  if (await tryWorker('mount', 'overlay', name, merged, 0, data, resolve(image))) return merged;
  await runStartCommand('mount', ['-t', 'overlay', name, '-o', options, merged], {
    cwd: image,
    env: overlayEnvironment,
  });
  return merged;
}

const skeletonDirectories = ['usr', 'etc', 'proc', 'sys', 'dev', 'var', 'run', 'root', 'home'];
const mergedDirectories = ['bin', 'sbin', 'lib', 'lib32', 'lib64'];

/**
 * Creates the empty root directory tree for a container that has no image. The file system calls are
 * synchronous, because each one takes less time than a round trip through the Node.js thread pool.
 */
export function makeSkeleton(root: string): string {
  mkdirSync(root, { mode: 0o755 });
  for (const name of skeletonDirectories) mkdirSync(join(root, name), { mode: 0o755 });
  for (const name of ['tmp', 'var/tmp']) {
    mkdirSync(join(root, name));
    chmodSync(join(root, name), 0o1777);
  }
  for (const name of mergedDirectories) {
    if (lstatSync(`/usr/${name}`, { throwIfNoEntry: false })) symlinkSync(`usr/${name}`, join(root, name));
  }
  for (const [name, text] of Object.entries(defaultAccountFiles))
    writeFileSync(join(root, 'etc', name), text);
  return root;
}
