/**
 * Manages one task's volumes. Each volume is created on first use, in `<volumes>/<uid>/volumes/<name>`. A
 * subPath is not mounted into the container directly. It is first bind-mounted to
 * `<volumes>/<uid>/mounts/<cid>/<n>`, a location that only the agent controls. A whole hostPath is mounted
 * directly, with its submounts (docs/design/0057). PersistentVolumes are managed by local-volumes.ts.
 *
 * Invariant: every operation is safe to interrupt and repeat. Removing the task's directory cleans up
 * everything.
 */

import { chmod, chown, type FileHandle, mkdir, readlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { rootCertificates } from '../../api/kinds/names.ts';
import { parseConfigPins } from '../../api/kinds/tasks/config-pins.ts';
import { claimSourceOf } from '../../api/kinds/tasks/task-claims.ts';
import type { VolumeMount } from '../../api/kinds/tasks/task-volume-mounts.ts';
import type { Volume } from '../../api/kinds/tasks/task-volumes.ts';
import { resourceAmounts } from '../../api/meta/quantity.ts';
import { imageAt } from '../images/image-store.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import { isAtOrBelow } from '../runtime/oci/node-files.ts';
import type { BindMount, Propagation } from '../runtime/runtime.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { apiAccessVolume, hasApiAccess } from './api-access.ts';
import { type ConfigData, type ConfigKind, type ConfigSource, formatConfigRef } from './config-source.ts';
import type { HostPathRequest } from './host-path.ts';
import { kubeletPath, openNodePath } from './host-root.ts';
import { checkPropagation, propagationOf, recursionOf, shareDirectory } from './mount-modes.ts';
import { currentVersion, type ProjectedFile, writeProjected } from './projected-files.ts';
import { bindHandle, handlePath, openBelow } from './safe-path.ts';
import { hasCode } from './system-errors.ts';
import {
  bindMountPlace,
  containerDirectory,
  mountTmpfs,
  removeTaskDirectory,
  taskDirectory,
  taskVolumeDirectory,
} from './task-directory.ts';
import { TaskMounts } from './task-mounts.ts';
import { TaskUploads } from './task-uploads.ts';
import {
  type FileSources,
  holdsSecrets,
  isOptional,
  isWrittenByAgent,
  missingFile,
  volumeFiles,
} from './volume-files.ts';
import { applyFsGroup } from './volume-group.ts';

/** The tmpfs size for a Secret volume. A Secret is at most 1 MiB, and two versions exist during an update. */
const maxSecretBytes = 8 * 1024 ** 2;

interface MountSource extends Pick<BindMount, 'source' | 'volume'> {
  /** The path of the files on the node. It differs from `source` if the agent has bind-mounted them there. */
  origin: string;
}

/** Where and how the agent bind-mounts a part of a volume for one container. */
interface BindTarget {
  place: string;
  propagation: Propagation | undefined;
}

export class TaskVolumes {
  /** The volumes that need a mounter. They must be ready before a container's `mount`. */
  readonly mounts: TaskMounts;
  /** The `upload` volumes. They too must be ready before a container's `mount`. */
  readonly uploads: TaskUploads;
  readonly #node: NodeFacts;
  readonly #record: TaskRecord;
  readonly #directory: string;
  readonly #configs: Pick<ConfigSource, 'read'>;
  /** The last data read from each ConfigMap and Secret, used when the API server is unreachable. */
  readonly #known = new Map<string, ConfigData>();
  /**
   * The update of the volumes' files that is currently in progress, if any. It runs in the background, so
   * that the task's sync loop does not wait for the API server.
   */
  #refreshing: Promise<void> | undefined;
  /**
   * The promise of each volume's setup, by volume name. Containers that start concurrently wait for the same
   * promise.
   */
  readonly #setups = new Map<string, Promise<string>>();

  constructor(node: NodeFacts, record: TaskRecord, configs: Pick<ConfigSource, 'read'>) {
    this.#node = node;
    this.mounts = new TaskMounts(node.mounts, record);
    this.#configs = configs;
    this.#record = record;
    this.#directory = taskDirectory(node, record.uid);
    const { namespace } = record.task.metadata;
    this.uploads = new TaskUploads({ source: node.uploads, namespace, taskDirectory: this.#directory });
  }

  /**
   * Sets up a container's volumes and returns its bind mounts. Throws if a volume cannot be set up. Calls
   * `warn` if the node cannot propagate mounts to the container.
   */
  async mount(
    cid: string,
    mounts: readonly VolumeMount[],
    warn: (message: string) => void = () => {},
  ): Promise<BindMount[]> {
    // An earlier attempt to start this container may have mounted volumes before it was postponed. Remove
    // those mounts first.
    await this.release(cid);
    const bound: BindMount[] = [];
    for (const [index, mount] of mounts.entries()) {
      const { origin, ...source } = await this.#source(mount, bindMountPlace(this.#directory, cid, index));
      const volume = this.#volume(mount.name);
      const readOnly =
        mount.readOnly ||
        isWrittenByAgent(volume) ||
        volume.image !== undefined ||
        this.mounts.get(mount.name)?.readOnly ||
        ((volume.persistentVolumeClaim ?? volume.persistentVolume)?.readOnly ?? false);
      const propagation = await checkPropagation(mount, origin, warn);
      bound.push({
        ...source,
        destination: mount.mountPath,
        readOnly,
        ...(propagation ? { propagation } : {}),
        ...(recursionOf(mount) ? { recursiveReadOnly: true } : {}),
      });
    }
    // Sort by path, so that nested mounts come after their parents.
    return bound.sort((a, b) => (a.destination < b.destination ? -1 : 1));
  }

  /** Removes the bind mounts of a deleted container. */
  async release(cid: string): Promise<void> {
    await removeTaskDirectory(containerDirectory(this.#directory, cid));
  }

  async #source(mount: VolumeMount, place: string): Promise<MountSource> {
    const { name, subPath } = mount;
    const mounted = this.mounts.get(name);
    const readOnly = mount.readOnly || mounted?.readOnly === true;
    const volume = this.#volume(name);
    if (volume.foreign) throw new Error(`volume ${name}: volume type ${volume.foreign} is not supported`);
    const target = { place, propagation: propagationOf(mount) };
    // The API server admits a hostPath volume only in a privileged namespace, but a claim in any namespace.
    const allowsAny = volume.hostPath !== undefined && this.#node.allowsAnyHostPath === true;
    const fromNode = (request: Pick<HostPathRequest, 'path' | 'type'>): Promise<FileHandle> =>
      openNodePath({ ...request, subPath, readOnly }, this.#node, { allowsAny });
    if (volume.hostPath) {
      const handle = await fromNode(volume.hostPath);
      const source = subPath ? bindOpened(handle, target) : this.#wholeHostPath(handle, target.propagation);
      return { ...(await source), volume: 'hostPath' };
    }
    if (volume.image) return bindOpened(await this.#openImage(name, subPath), target);
    if (mounted?.hostPathType !== undefined)
      return bindOpened(await fromNode({ path: mounted.path, type: mounted.hostPathType }), target);
    if (mounted) {
      const handle = await openBelow(mounted.path, subPath ?? '', { create: !mounted.readOnly });
      return { ...(await bindOpened(handle, target)), ...(mounted.readOnly ? {} : { volume: 'directory' }) };
    }
    const path = await this.#persistentPath(volume);
    const own = path === undefined ? undefined : await this.#node.claims?.open(path);
    if (path !== undefined && own === undefined)
      return bindOpened(
        await fromNode({ path, type: (await this.#node.claims?.typeOf(path)) ?? 'Directory' }),
        target,
      );
    const directory = await this.#make(volume, own);
    if (target.propagation && path === undefined && this.#node.cgroups) await shareDirectory(directory);
    const isProjected = isWrittenByAgent(volume);
    if (!subPath)
      return { source: directory, origin: directory, volume: isProjected ? 'projected' : 'directory' };
    const source = isProjected
      ? bindProjected(volume, { directory, subPath, target })
      : bindOpened(await openBelow(directory, subPath, { create: true }), target);
    return { ...(await source), volume: 'directory' };
  }

  async #openImage(volume: string, subPath = ''): Promise<FileHandle> {
    const digest = this.#record.volumeImages?.[volume];
    const image = digest === undefined ? undefined : await imageAt(this.#node.imageDirectory, digest);
    if (!image) throw new Error(`volume ${volume}: its image is no longer on the node`);
    return openBelow(image.rootfs, subPath);
  }

  /** Returns the real path of an open hostPath, and closes the handle. */
  async #wholeHostPath(handle: FileHandle, propagation: Propagation | undefined): Promise<MountSource> {
    const source = await readlink(handlePath(handle)).finally(() => handle.close());
    // The agent changes the propagation only of its own directories, whose mounts it removes with the node.
    const isOwn = this.#node.ownDirectories?.some((directory) => isAtOrBelow(dirname(source), directory));
    if (propagation && isOwn) {
      // CSI drivers mount different parts of this directory, and a parent cannot be shared after its child.
      const kubelet = join(this.#node.hostRoot ?? '/', kubeletPath);
      if (isAtOrBelow(source, kubelet)) await shareDirectory(kubelet);
      await shareDirectory(source);
    }
    return { source, origin: source };
  }

  /** Returns the path on the node of a persistent volume, or undefined for a volume that the task owns. */
  async #persistentPath(volume: Volume): Promise<string | undefined> {
    const claim = claimSourceOf(this.#record.task, volume);
    if (claim) return this.#claimPath(claim.claimName);
    const { persistentVolume } = volume;
    if (!persistentVolume) return undefined;
    if (!this.#node.claims) throw new Error('this node does not support persistent volumes');
    return this.#node.claims.pathOf(persistentVolume.name);
  }

  #claimPath(claim: string): string {
    const path = this.#record.task.spec.claimPaths?.[claim];
    if (path !== undefined) return path;
    throw new Error(
      `cannot mount PersistentVolumeClaim ${JSON.stringify(claim)}: the API server did not record the volume's path in spec.claimPaths when it bound the task to this node`,
    );
  }

  #volume(name: string): Volume {
    if (name === apiAccessVolume.name) return apiAccessVolume;
    const volume = this.#record.task.spec.volumes?.find((each) => each.name === name);
    if (volume) return volume;
    throw new Error(`the task has no volume named ${name}`);
  }

  /**
   * Updates ConfigMap, Secret, downward API and projected volumes in the background. A volume whose source
   * cannot be read is left unchanged.
   */
  refresh(): void {
    const { volumes = [] } = this.#record.task.spec;
    const access = hasApiAccess(this.#node, this.#record.task.spec) ? [apiAccessVolume] : [];
    const projected = [...volumes.filter(isWrittenByAgent), ...access];
    if (projected.length === 0 || this.#refreshing) return;
    this.#refreshing = Promise.allSettled(projected.map((volume) => this.#make(volume))).then(() => {
      this.#refreshing = undefined;
    });
  }

  /** Resolves when any refresh in progress has finished. */
  async settled(): Promise<void> {
    await this.#refreshing;
  }

  /** Returns the data of a ConfigMap or Secret. Throws if it does not exist and is not optional. */
  async config(kind: ConfigKind, name: string, optional = false): Promise<ConfigData> {
    const { apiAccess } = this.#node;
    if (kind === 'configMap' && name === rootCertificates && apiAccess) return apiAccess.rootCertificates;
    const { metadata } = this.#record.task;
    const { namespace = '' } = metadata;
    const pin = parseConfigPins(metadata).get(`${kind.toLowerCase()}/${name}`);
    const id = `${kind}/${name}@${pin?.revision ?? ''}`;
    const known = this.#known.get(id);
    // If the task is pinned to a past revision of the ConfigMap or Secret, use the cached data. That revision
    // never changes, and historical reads are expensive for the API server.
    if (known && pin) return known;
    try {
      const data = await this.#configs.read(kind, { namespace, name }, pin?.revision);
      if (data) this.#known.set(id, data);
      if (data) return data;
    } catch (error) {
      if (known) return known;
      throw error;
    }
    if (optional) return new Map();
    throw new Error(`${formatConfigRef(kind, name)} not found`);
  }

  /**
   * Sets up a volume and returns its directory. If the volume refers to a PersistentVolumeClaim, the `own`
   * argument is the directory of the bound PersistentVolume.
   */
  #make(volume: Volume, own?: string): Promise<string> {
    const known = this.#setups.get(volume.name);
    if (known) return known;
    const making =
      own !== undefined
        ? this.#prepareClaimVolume(volume, own)
        : (volume.emptyDir ?? volume.upload)
          ? this.#makeEmpty(volume)
          : this.#makeProjected(volume);
    const made = making.catch((error: unknown) => {
      this.#setups.delete(volume.name);
      throw error;
    });
    this.#setups.set(volume.name, made);
    return made;
  }

  async #makeProjected(volume: Volume): Promise<string> {
    const { name } = volume;
    const directory = taskVolumeDirectory(this.#directory, name);
    const config: FileSources['config'] = (kind, of, optional) => this.config(kind, of, optional);
    const sources = { node: this.#node, record: this.#record, config };
    const files = await volumeFiles(volume, sources).catch(async (error: unknown) => {
      // The volume's source could not be read. If the volume already has files from an earlier write, keep
      // those files until the source can be read again.
      if ((await currentVersion(directory)) === undefined) throw error;
    });
    if (files) await this.#write(directory, volume, files);
    // Each volume's setup promise is cached, so that concurrent callers share one write. Remove this volume's
    // promise now that the write is done. Its ConfigMaps, Secrets or tokens can change, so the next request
    // for the volume must write the files again.
    this.#setups.delete(name);
    return directory;
  }

  async #write(directory: string, volume: Volume, files: readonly ProjectedFile[]): Promise<void> {
    await mkdir(directory, { recursive: true, mode: 0o755 });
    if (holdsSecrets(volume)) await mountTmpfs(directory, ['mode=0755', `size=${maxSecretBytes}`]);
    const group = this.#group;
    await writeProjected(directory, group === undefined ? files : files.map((file) => ({ ...file, group })));
  }

  async #makeEmpty({ name, emptyDir }: Volume): Promise<string> {
    const directory = taskVolumeDirectory(this.#directory, name);
    await mkdir(directory, { recursive: true, mode: 0o711 });
    if (emptyDir?.medium === 'Memory') {
      const bytes = resourceAmounts({ memory: emptyDir.sizeLimit ?? '0' })['memory'] ?? 0;
      await mountTmpfs(directory, bytes > 0 ? [`size=${bytes}`] : []);
    }
    await openTo(directory, this.#group);
    return directory;
  }

  /**
   * Applies the task's fsGroup to the volume of a PersistentVolumeClaim. The volume's existing files may
   * belong to another group, such as the fsGroup of an earlier task.
   */
  async #prepareClaimVolume({ persistentVolumeClaim: claim }: Volume, directory: string): Promise<string> {
    const { fsGroup, fsGroupChangePolicy } = this.#record.task.spec.securityContext ?? {};
    if (fsGroup !== undefined && !claim?.readOnly)
      await applyFsGroup(directory, fsGroup, fsGroupChangePolicy);
    return directory;
  }

  get #group(): number | undefined {
    return this.#record.task.spec.securityContext?.fsGroup;
  }
}

/** Makes a directory world-writable. With an `fsGroup`, new files in it inherit that group. */
async function openTo(directory: string, group: number | undefined): Promise<void> {
  if (group !== undefined) await chown(directory, 0, group);
  await chmod(directory, group === undefined ? 0o777 : 0o2777);
}

/**
 * Bind-mounts a subPath of a ConfigMap, Secret or projected volume. If the file is missing and the volume is
 * optional, an empty directory is mounted instead, as in Kubernetes.
 */
async function bindProjected(
  volume: Volume,
  { directory, subPath, target }: { directory: string; subPath: string; target: BindTarget },
): Promise<MountSource> {
  const version = (await currentVersion(directory)) ?? '';
  try {
    return await bindOpened(await openBelow(join(directory, version), subPath), target);
  } catch (error) {
    if (!hasCode(error, 'ENOENT')) throw error;
    if (!isOptional(volume)) throw new Error(missingFile(volume, subPath), { cause: error });
    await mkdir(target.place, { recursive: true, mode: 0o755 });
    return { source: target.place, origin: target.place };
  }
}

/** Bind-mounts an open file or directory, and closes the handle. */
async function bindOpened(handle: FileHandle, { place, propagation }: BindTarget): Promise<MountSource> {
  try {
    await bindHandle(handle, place, propagation);
    return { source: place, origin: await readlink(handlePath(handle)) };
  } finally {
    await handle.close();
  }
}
