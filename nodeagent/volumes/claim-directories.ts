/**
 * Manages the directories of local PersistentVolumes, `<root>/persistent/<volume>`. A directory is created
 * when a task first mounts its volume.
 *
 * Invariant: a directory is never created twice. A directory can disappear, for example if a disk is
 * unmounted or the machine is replaced. The tasks that use it then wait instead of starting with empty data.
 * The fact that the directory was created is recorded on the PersistentVolume object, not on the node.
 */
import { chmod, mkdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { PersistentVolume } from '../../api/kinds/resources.ts';
import {
  dataMissingAnnotation,
  hasData,
  hasDataAnnotation,
  pathOfVolume,
} from '../../api/kinds/storage/volume-names.ts';
import type { HostPathType } from '../../api/kinds/tasks/task-volumes.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { withApiTimeout } from './api-timeout.ts';
import { forgetVolume, persistentDirectoryIn, recordVolume } from './stored-volumes.ts';
import { removeTaskDirectory } from './task-directory.ts';

export interface ClaimDirectoriesOptions {
  rootDirectory: string;
  node: string;
  client: Pick<Client, 'list' | 'patch'>;
  clock: Clock;
}

export class ClaimDirectories {
  /** The parent directory of all local PersistentVolumes on this node. */
  readonly directory: string;
  readonly #options: ClaimDirectoriesOptions;

  constructor(options: ClaimDirectoriesOptions) {
    this.directory = persistentDirectoryIn(options.rootDirectory);
    this.#options = options;
  }

  /**
   * Returns the directory of a local volume, or undefined if `path` is not under this node's volume
   * directory. On first use, creates the directory and makes it world-writable.
   *
   * A missing directory can also mean that the volume's data was lost. To rule that out, this method first
   * reads the PersistentVolume from the API server. It throws if the volume has already held data, or if the
   * read fails.
   */
  async open(path: string): Promise<string | undefined> {
    if (!this.#isOwn(path)) return undefined;
    if (await isThere(path)) return path;
    const { node, clock } = this.#options;
    const volume = await this.#volumeAt(path);
    if (volume && hasData(volume)) throw new Error(lossOf(volume, node));
    const made = await mkdir(path, { recursive: true, mode: 0o711 });
    // Set the directory's permissions only if it was just created, because tasks may change them later.
    if (made !== undefined) await chmod(path, 0o777);
    // Annotate the PersistentVolume to record that its directory exists. Ignore a failure, because the
    // background loop in LocalVolumes retries later.
    if (volume) await withApiTimeout(clock, this.note(volume)).catch(() => {});
    return path;
  }

  /**
   * Returns the hostPath type with which to mount a volume outside this node's volume directory. It asks the
   * API server only if the path is not a directory, so that most tasks can start without the control plane.
   */
  async typeOf(path: string): Promise<HostPathType> {
    if ((await stat(path).catch(() => undefined))?.isDirectory()) return 'Directory';
    const hostPath = (await this.#volumeAt(path))?.spec.hostPath as { type?: HostPathType } | undefined;
    return hostPath ? (hostPath.type ?? '') : 'Directory';
  }

  /** Returns the path of one of this node's PersistentVolumes. Throws if the node has no such volume. */
  async pathOf(name: string): Promise<string> {
    const volume = (await this.#volumes()).find(({ metadata }) => metadata.name === name);
    const path = volume && pathOfVolume(volume);
    if (path !== undefined) return path;
    throw new Error(`PersistentVolume ${name} is not on node ${this.#options.node}`);
  }

  async #volumeAt(path: string): Promise<PersistentVolume | undefined> {
    return (await this.#volumes()).find((volume) => pathOfVolume(volume) === path);
  }

  async #volumes(): Promise<PersistentVolume[]> {
    const { node, client, clock } = this.#options;
    const found = client.list(PersistentVolume, { fieldSelector: `spec.nodeName=${node}` });
    return (await withApiTimeout(clock, found)).items;
  }

  /** Annotates the PersistentVolume when its directory is created, goes missing or reappears. */
  async note(volume: PersistentVolume): Promise<void> {
    const { metadata, spec } = volume;
    const { path = '' } = spec.local ?? {};
    if (!this.#isOwn(path)) return;
    const { rootDirectory, client } = this.#options;
    const exists = await isThere(path);
    const isMissing = hasData(volume) && !exists;
    const annotations = {
      ...(exists && !hasData(volume) ? { [hasDataAnnotation]: 'true' } : {}),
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
  }

  /** Permanently deletes a volume's data. */
  async remove(name: string): Promise<void> {
    await removeTaskDirectory(join(this.directory, name));
    await forgetVolume(this.#options.rootDirectory, name);
  }

  #isOwn(path: string): boolean {
    return dirname(path) === this.directory;
  }
}

function lossOf({ metadata, spec }: PersistentVolume, node: string): string {
  const of = spec.claimRef ? ` of claim ${JSON.stringify(spec.claimRef.name)}` : '';
  return `the data of volume ${metadata.name}${of} is missing from node ${node}: restore its files, or let it start empty with 'gantry annotate pv ${metadata.name} ${hasDataAnnotation}-'`;
}

function isThere(path: string): Promise<boolean> {
  return stat(path).then(
    () => true,
    () => false,
  );
}
