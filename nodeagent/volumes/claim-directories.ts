/**
 * Manages the directories of local PersistentVolumes, `<root>/persistent/<volume>`. A directory is created
 * when a task first mounts its volume. Where the node allows it, the directory is in a file system of its own,
 * which limits its size (volume-image.ts). An encrypted volume always has one (encrypted-image.ts).
 *
 * Invariant: a directory is never created twice. A directory can disappear, for example if a disk is
 * unmounted or the machine is replaced. The tasks that use it then wait instead of starting with empty data.
 * The fact that the directory was created is recorded on the PersistentVolume object, not on the node.
 */

import { chmod, lstat, mkdir, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { PersistentVolume } from '../../api/kinds/resources.ts';
import {
  cannotEncryptMessage,
  encryptedDirectory,
  isEncryptedPath,
  isEncryptedVolume,
  localVolumePath,
} from '../../api/kinds/storage/encrypted-volume.ts';
import { bytesOf } from '../../api/kinds/storage/local-volume.ts';
import {
  dataMissingAnnotation,
  hasData,
  hasDataAnnotation,
  isProvisioned,
  isUnconfirmed,
  mountErrorAnnotation,
  mountErrorOf,
  pathOfVolume,
  unconfirmedAnnotation,
} from '../../api/kinds/storage/volume-names.ts';
import { type SizeLimit, sizeLimitAnnotation } from '../../api/kinds/storage/volume-size.ts';
import type { HostPathType } from '../../api/kinds/tasks/volume-types/host-path.ts';
import type { Client } from '../../client/client.ts';
import { allDone } from '../../lib/all-done.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { KeyedQueue } from '../../lib/keyed-queue.ts';
import { succeeds } from '../../lib/succeeds.ts';
import { TokenBuckets } from '../../lib/token-buckets.ts';
import { withApiTimeout } from './api-timeout.ts';
import {
  createEncryptedImage,
  growEncryptedImage,
  growUnmounted,
  hasStoppedWriting,
  isGrowing,
  unlockImage,
} from './encrypted-image.ts';
import { checkImageSurplus } from './image-surplus.ts';
import type { MountProblem } from './mount-probes.ts';
import {
  discardedSuffix,
  forgetVolume,
  isEmpty,
  persistentDirectoryIn,
  recordVolume,
  volumePathsIn,
} from './stored-volumes.ts';
import { removeTaskDirectory } from './task-directory.ts';
import {
  createImage,
  dataOfImage,
  growImage,
  hasImage,
  hasShutDown,
  mountImage,
  removeImage,
} from './volume-image.ts';
import { KeyUnavailable, VolumeKeys } from './volume-keys.ts';

export interface ClaimDirectoriesOptions {
  rootDirectory: string;
  node: string;
  client: Pick<Client, 'get' | 'list' | 'create' | 'patch' | 'delete'>;
  clock: Clock;
  /** Whether the agent may mount file systems, which new volumes need for a hard size limit. */
  mountsImages?: boolean;
  /** Whether the node has what encrypted volumes need. */
  encrypts?: boolean;
}

/** Missing data does not count as a broken mount, because the container's open files may be its last copy. */
export const dataMissing: MountProblem = { isBroken: false, message: 'its data is missing from the node' };

/** How long a reported mount error stays. A message that differs at each attempt would otherwise cause endless updates. */
const replaceMountErrorAfterMs = 60_000;

export class ClaimDirectories {
  /** The parent directory of all local PersistentVolumes on this node. */
  readonly directory: string;
  readonly encrypts: boolean;
  readonly #options: ClaimDirectoriesOptions;
  readonly #keys: VolumeKeys;
  /** Runs one operation at a time on each volume's path. */
  readonly #operations = new KeyedQueue();
  /** Images are created and grown one at a time, so that each sees the disk space that the others have left. */
  readonly #allocations = new InFlightLimit(1);
  /** Why a new volume did not get the hard limit that it should have, by name. */
  readonly #fallbackReasons = new Map<string, string>();
  /** Limits how often each volume's mount error is replaced, by name. */
  readonly #mountErrorReports: TokenBuckets;
  /** The paths that have been neither opened nor emptied since `takeChange` was last called for them. */
  readonly #unchanged = new Set<string>();

  constructor(options: ClaimDirectoriesOptions) {
    this.directory = persistentDirectoryIn(options.rootDirectory);
    this.encrypts = options.encrypts ?? false;
    this.#options = options;
    this.#keys = new VolumeKeys(options);
    this.#mountErrorReports = new TokenBuckets({
      clock: options.clock,
      burst: 1,
      refillMs: replaceMountErrorAfterMs,
    });
  }

  /**
   * Returns the directory of a local volume, or undefined if `path` is not under this node's volume
   * directory. On first use, creates the directory and makes it world-writable. For a volume with an image,
   * returns the directory that `path` links to.
   *
   * A missing directory can also mean that the volume's data was lost. To rule that out, this method first
   * reads the PersistentVolume from the API server. It throws if the volume has already held data, or if the
   * read fails.
   */
  async open(path: string): Promise<string | undefined> {
    if (!this.isOwn(path)) return undefined;
    this.#unchanged.delete(path);
    const existing = await this.#operations.run(path, () => this.#findData(path));
    if (existing !== undefined) return existing;
    const { node, clock } = this.#options;
    const volumes = await this.#volumes();
    const volume = volumes.find((each) => pathOfVolume(each) === path);
    const directory = await this.#operations.run(path, async () => {
      // Another task may have created the directory in the meantime.
      const found = await this.#findData(path);
      if (found === undefined && volume && hasData(volume)) throw new Error(lossOf(volume, node));
      return found ?? this.#create(path, volume, volumes);
    });
    // Annotate the PersistentVolume to record that its directory exists. Ignore a failure, because the
    // background loop in LocalVolumes retries later.
    if (volume) await withApiTimeout(clock, this.note(volume)).catch(() => {});
    return directory;
  }

  async #create(
    path: string,
    volume: PersistentVolume | undefined,
    volumes: readonly PersistentVolume[],
  ): Promise<string> {
    // If the volume's image was lost and the user has let the volume start empty, the old link is still there.
    if ((await lstat(path).catch(() => undefined))?.isSymbolicLink()) await rm(path);
    await mkdir(dirname(path), { recursive: true, mode: 0o711 });
    if (isEncryptedPath(path)) return this.#createEncrypted(path, volume);
    if (volume && isProvisioned(volume) && volume.metadata.annotations?.[sizeLimitAnnotation] !== 'soft') {
      try {
        if (!this.#options.mountsImages) throw new Error('the agent is not permitted to mount file systems');
        await this.#allocations.run(async () => {
          await checkImageSurplus(bytesOf(volume), { directory: this.directory, volumes });
          await createImage(path, bytesOf(volume));
        });
        return dataOfImage(path);
      } catch (error) {
        if (await hasImage(path)) throw error;
        this.#fallbackReasons.set(volume.metadata.name, messageOf(error));
      }
    }
    await createDirectory(path);
    return path;
  }

  /** Unlike a plain volume, an encrypted one never falls back to a directory. */
  async #createEncrypted(path: string, volume: PersistentVolume | undefined): Promise<string> {
    const [{ node }, name] = [this.#options, basename(path)];
    if (!volume) throw new Error(`PersistentVolume ${name} is not on node ${node}`);
    try {
      if (!this.encrypts) throw new Error(cannotEncryptMessage(node));
      const key = await this.#keys.create(name);
      await this.#allocations.run(() => createEncryptedImage(path, bytesOf(volume), key));
    } catch (error) {
      throw new Error(`cannot create the encrypted volume ${name}: ${messageOf(error)}`);
    }
    return dataOfImage(path);
  }

  /** Returns the directory with a volume's data, or undefined if there is none. Mounts the volume's image. */
  async #findData(path: string): Promise<string | undefined> {
    const isEncrypted = isEncryptedPath(path);
    if (isEncrypted && (await lstat(path).catch(() => undefined))?.isDirectory())
      throw new Error(
        `${path} is a plain directory, but the volume must be encrypted; move the directory away`,
      );
    if (!(await hasImage(path))) return !isEncrypted && (await isThere(path)) ? path : undefined;
    await (isEncrypted ? unlockImage(path, () => this.#keys.read(basename(path))) : mountImage(path));
    return dataOfImage(path);
  }

  /** Returns why the volume was created without a hard size limit. Only the first call returns the reason. */
  takeFallbackReason(name: string): string | undefined {
    const reason = this.#fallbackReasons.get(name);
    this.#fallbackReasons.delete(name);
    return reason;
  }

  /** Returns how the volume's size is enforced, or undefined if its data is not on this node. */
  async limitOf({ spec }: PersistentVolume): Promise<SizeLimit | undefined> {
    const { path = '' } = spec.local ?? {};
    if (!this.isOwn(path) || !(await isThere(path))) return undefined;
    return (await hasImage(path)) ? 'hard' : 'soft';
  }

  /**
   * Grows the file system of a volume with a hard limit to the volume's capacity. Returns false if that must wait
   * until the volume `isUnused`, as it does for an encrypted volume on some nodes.
   */
  async grow(volume: PersistentVolume, isUnused: () => boolean): Promise<boolean> {
    const { path = '' } = volume.spec.local ?? {};
    const inTurn = <T>(work: (path: string, bytes: number) => Promise<T>): Promise<T> =>
      this.#operations.run(path, () => this.#allocations.run(() => work(path, bytesOf(volume))));
    if (!isEncryptedPath(path)) await inTurn(growImage);
    else if (!(await inTurn(growEncryptedImage))) await this.finishGrowth(path, isUnused);
    return !isGrowing(path);
  }

  /** Grows a file system that is waiting for that, if it `isUnused`. No task can open the volume meanwhile. */
  async finishGrowth(path: string, isUnused: () => boolean): Promise<void> {
    if (!this.isOwn(path) || !isEncryptedPath(path)) return;
    await this.#operations.run(path, async () => {
      if (isGrowing(path) && isUnused()) await growUnmounted(path, await this.#keys.read(basename(path)));
    });
  }

  /** Mounts every image on the node, so that retained data without a PersistentVolume is reachable too. */
  async mountImages(): Promise<void> {
    // The node gets the key of an encrypted image only while it has the PersistentVolume, so `note` mounts those.
    const paths = (await volumePathsIn(this.directory)).filter((path) => !isEncryptedPath(path));
    await allDone(
      paths.map(async (path) => void (await this.#operations.run(path, () => this.#findData(path)))),
    );
  }

  /** Returns the paths of the volumes on the node's disk, also of those without a PersistentVolume. Mounts nothing. */
  async heldPaths(): Promise<string[]> {
    const paths: string[] = [];
    for (const path of await volumePathsIn(this.directory))
      if ((await hasImage(path)) || (await isThere(path))) paths.push(path);
    return paths;
  }

  /**
   * Returns the hostPath type with which to mount a volume outside this node's volume directory. It asks the
   * API server only if the path is not a directory, so that most tasks can start without the control plane.
   */
  async typeOf(path: string): Promise<HostPathType> {
    if ((await stat(path).catch(() => undefined))?.isDirectory()) return 'Directory';
    const volume = (await this.#volumes()).find((each) => pathOfVolume(each) === path);
    const hostPath = volume?.spec.hostPath as { type?: HostPathType } | undefined;
    return hostPath ? (hostPath.type ?? '') : 'Directory';
  }

  /** Returns the path of one of this node's PersistentVolumes. Throws if the node has no such volume. */
  async pathOf(name: string): Promise<string> {
    const volume = (await this.#volumes()).find(({ metadata }) => metadata.name === name);
    const path = volume && pathOfVolume(volume);
    if (path !== undefined) return path;
    throw new Error(`PersistentVolume ${name} is not on node ${this.#options.node}`);
  }

  async #volumes(): Promise<PersistentVolume[]> {
    const { node, client, clock } = this.#options;
    const found = client.list(PersistentVolume, { fieldSelector: `spec.nodeName=${node}` });
    return (await withApiTimeout(clock, found)).items;
  }

  /**
   * Annotates the PersistentVolume when its directory is created, goes missing or reappears, and confirms a restored
   * volume. A provisioned volume outside this node's volume directory counts as missing, because it belongs to
   * another installation. Throws if the volume's image cannot be mounted.
   */
  async note(volume: PersistentVolume): Promise<void> {
    const { metadata, spec } = volume;
    const { path = '' } = spec.local ?? {};
    const isOwn = this.isOwn(path);
    if (!isOwn && !isProvisioned(volume)) return;
    const { rootDirectory, client } = this.#options;
    const [found] = await Promise.allSettled([
      isOwn ? this.#operations.run(path, () => this.#findData(path)) : undefined,
    ]);
    if (found.status === 'rejected' && found.reason instanceof KeyUnavailable) throw found.reason;
    const exists = found.status === 'fulfilled' && found.value !== undefined;
    const isMissing = (hasData(volume) || !isOwn) && !exists;
    const mountError = found.status === 'rejected' ? messageOf(found.reason).slice(0, 500) : undefined;
    const annotations = {
      ...(this.#shouldReport(volume, mountError) ? { [mountErrorAnnotation]: mountError ?? null } : {}),
      ...(isUnconfirmed(volume) ? { [unconfirmedAnnotation]: null } : {}),
      ...((exists || isMissing) && !hasData(volume) ? { [hasDataAnnotation]: 'true' } : {}),
      ...(isMissing === (metadata.annotations?.[dataMissingAnnotation] !== undefined)
        ? {}
        : { [dataMissingAnnotation]: isMissing ? 'true' : null }),
    };
    const change = { type: 'merge', body: { metadata: { annotations } } } as const;
    // Keep a copy of the volume's spec on the node's disk. Ignore a failure, such as a full disk, because the
    // patch below must still report on the PersistentVolume that its directory exists. The next call tries to
    // save the copy again.
    if (exists) await recordVolume(rootDirectory, volume).catch(() => {});
    if (Object.keys(annotations).length > 0)
      await client.patch(PersistentVolume, { name: metadata.name }, change);
    if (found.status === 'rejected') throw found.reason;
  }

  /** Returns whether to update the volume's mount error now. The start and the end of a failure are never delayed. */
  #shouldReport(volume: PersistentVolume, error: string | undefined): boolean {
    const reported = mountErrorOf(volume);
    if (error === reported) return false;
    return (
      error === undefined || this.#mountErrorReports.take(volume.metadata.name) || reported === undefined
    );
  }

  /** Returns what is wrong with a volume of this node that a container has mounted. */
  problemAt(path: string): Promise<MountProblem | undefined> {
    return this.#operations.run(path, async () => {
      if (await (isEncryptedPath(path) ? hasStoppedWriting : hasShutDown)(path))
        return { isBroken: true, message: 'its file system has shut down after an I/O error' };
      return (await this.#findData(path).catch(() => undefined)) === undefined ? dataMissing : undefined;
    });
  }

  /** Returns whether the volume's files may have changed since the previous call. */
  takeChange(path: string): boolean {
    const hasChanged = !this.#unchanged.has(path);
    this.#unchanged.add(path);
    return hasChanged;
  }

  /**
   * Deletes the files of a volume that is a directory, and returns whether it did. The files go all at once, because
   * half of a build cache would produce broken images. No task can open the volume after `isUnused` was asked.
   */
  empty(path: string, isUnused: () => boolean): Promise<boolean> {
    return this.#operations.run(path, async () => {
      if (!isUnused() || (await isEmpty(path, { ifMissing: true }))) return false;
      // Create nothing before the files are gone, because the disk may be full. If the agent is killed midway, the
      // claim is Lost, and the next build replaces it.
      await rename(path, `${path}${discardedSuffix}`);
      await removeTaskDirectory(`${path}${discardedSuffix}`);
      await createDirectory(path);
      this.#unchanged.delete(path);
      return true;
    });
  }

  /** Permanently deletes a volume's data, and then its key. */
  async remove(path: string): Promise<void> {
    const name = basename(path);
    await this.#operations.run(path, async () => {
      await removeImage(path);
      await removeTaskDirectory(path);
      await removeTaskDirectory(`${path}${discardedSuffix}`);
    });
    this.#unchanged.delete(path);
    if (isEncryptedPath(path)) await this.#keys.remove(name);
    await forgetVolume(this.#options.rootDirectory, name);
  }

  /** Returns whether the path is in this node's volume directory. */
  isOwn(path: string): boolean {
    return [this.directory, join(this.directory, encryptedDirectory)].includes(dirname(path));
  }

  /** Returns the path at which this node would have provisioned the volume. */
  ownPathOf(volume: PersistentVolume): string {
    return localVolumePath(this.directory, volume.metadata.name, isEncryptedVolume(volume));
  }
}

async function createDirectory(path: string): Promise<void> {
  await mkdir(path, { mode: 0o711 });
  await chmod(path, 0o777);
}

function lossOf({ metadata, spec }: PersistentVolume, node: string): string {
  const of = spec.claimRef ? ` of claim ${JSON.stringify(spec.claimRef.name)}` : '';
  return `the data of volume ${metadata.name}${of} is missing from node ${node}: restore its files, or let it start empty with 'gantry annotate pv ${metadata.name} ${hasDataAnnotation}-'`;
}

function isThere(path: string): Promise<boolean> {
  return succeeds(stat(path));
}
