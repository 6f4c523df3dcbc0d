/**
 * Manages one task's volumes, each through the plugin of its type (plugins/). A volume's own directory is
 * `<volumes>/<uid>/volumes/<name>`. A subPath is not mounted into the container directly. It is first
 * bind-mounted to `<volumes>/<uid>/mounts/<cid>/<n>`, a location that only the agent controls.
 *
 * Invariant: every operation is safe to interrupt and repeat. Removing the task's directory cleans up
 * everything.
 */

import { rootCertificates } from '../../api/kinds/names.ts';
import { parseConfigPins } from '../../api/kinds/tasks/config-pins.ts';
import type { VolumeMount } from '../../api/kinds/tasks/task-volume-mounts.ts';
import type { Volume } from '../../api/kinds/tasks/task-volumes.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import type { BindMount } from '../runtime/runtime.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { apiAccessVolume, hasApiAccess } from './api-access.ts';
import { type ConfigData, type ConfigKind, type ConfigSource, formatConfigRef } from './config-source.ts';
import { checkPropagation, propagationOf, recursionOf } from './mount-modes.ts';
import type { InlinePlugin, TaskVolume } from './plugins/volume-plugin.ts';
import { findPlugin } from './plugins/volume-plugins.ts';
import {
  bindMountPlace,
  containerDirectory,
  removeScratchDirectory,
  taskDirectory,
  taskVolumeDirectory,
} from './task-directory.ts';
import { TaskMounts } from './task-mounts.ts';
import { VolumeFills } from './volume-fills.ts';

/** A volume with the plugin of its type. */
export interface PluginVolume extends TaskVolume {
  plugin: InlinePlugin;
}

export class TaskVolumes {
  /** The volumes that need a mounter. They must be ready before a container's `mount`. */
  readonly mounts: TaskMounts;
  /** The work with which plugins prepare volumes. It too must be done before a container's `mount`. */
  readonly fills = new VolumeFills();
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
  readonly #setups = new Map<string, Promise<void>>();

  constructor(node: NodeFacts, record: TaskRecord, configs: Pick<ConfigSource, 'read'>) {
    this.#node = node;
    this.mounts = new TaskMounts(node.mounts, record);
    this.#configs = configs;
    this.#record = record;
    this.#directory = taskDirectory(node, record.uid);
  }

  /** Returns the volumes of the task's spec that the mounts name, except those of an unknown type. */
  mountedBy(mounts: readonly VolumeMount[] = []): PluginVolume[] {
    const { volumes = [] } = this.#record.task.spec;
    return volumes
      .filter(({ name }) => mounts.some((mount) => mount.name === name))
      .flatMap((spec) => this.#withPlugin(spec) ?? []);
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
      const volume = this.#volume(mount.name);
      const { origin, readOnly, ...source } = await volume.plugin.open(volume, {
        subPath: mount.subPath,
        readOnly: mount.readOnly,
        propagation: propagationOf(mount),
        place: bindMountPlace(this.#directory, cid, index),
      });
      const propagation = await checkPropagation(mount, origin, warn);
      bound.push({
        ...source,
        destination: mount.mountPath,
        readOnly: mount.readOnly || readOnly === true,
        ...(mount.readOnly && !readOnly && this.#hasWriter(mount.name) ? { hasWriter: true } : {}),
        ...(propagation ? { propagation } : {}),
        ...(recursionOf(mount) ? { recursiveReadOnly: true } : {}),
      });
    }
    // Sort by path, so that nested mounts come after their parents.
    return bound.sort((a, b) => (a.destination < b.destination ? -1 : 1));
  }

  #hasWriter(volume: string): boolean {
    const { containers, initContainers = [] } = this.#record.task.spec;
    return [...initContainers, ...containers].some(({ volumeMounts = [] }) =>
      volumeMounts.some(({ name, readOnly }) => name === volume && !readOnly),
    );
  }

  /** Removes the bind mounts of a deleted container. */
  async release(cid: string): Promise<void> {
    await removeScratchDirectory(containerDirectory(this.#directory, cid));
  }

  #volume(name: string): PluginVolume {
    const spec =
      name === apiAccessVolume.name
        ? apiAccessVolume
        : this.#record.task.spec.volumes?.find((each) => each.name === name);
    if (!spec) throw new Error(`the task has no volume named ${name}`);
    const volume = this.#withPlugin(spec);
    if (!volume)
      throw new Error(`volume ${name}: this node's agent does not know its type; upgrade the node`);
    return volume;
  }

  #withPlugin(spec: Volume): PluginVolume | undefined {
    const { name } = spec;
    const found = findPlugin(spec);
    if (!found) return undefined;
    return {
      name,
      spec,
      source: found.source,
      plugin: found.plugin,
      node: this.#node,
      record: this.#record,
      directory: taskVolumeDirectory(this.#directory, name),
      mounted: this.mounts.get(name),
      config: (kind, object, optional) => this.config(kind, object, optional),
      setUp: (work, options) => this.#setUp(name, work, options?.repeats),
    };
  }

  #setUp(name: string, work: () => Promise<void>, repeats = false): Promise<void> {
    const known = this.#setups.get(name);
    if (known) return known;
    const setup = work().then(
      () => {
        if (repeats) this.#setups.delete(name);
      },
      (error: unknown) => {
        this.#setups.delete(name);
        throw error;
      },
    );
    this.#setups.set(name, setup);
    return setup;
  }

  /**
   * Updates the volumes whose files can change, such as those of ConfigMaps, in the background. A volume whose
   * source cannot be read is left unchanged.
   */
  refresh(): void {
    if (this.#refreshing) return;
    const { volumes = [] } = this.#record.task.spec;
    const access = hasApiAccess(this.#node, this.#record.task.spec) ? [apiAccessVolume] : [];
    const updates = [...volumes, ...access].flatMap((spec) => {
      const volume = this.#withPlugin(spec);
      return volume?.plugin.refresh?.(volume) ?? [];
    });
    if (updates.length === 0) return;
    this.#refreshing = Promise.allSettled(updates).then(() => {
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
}
