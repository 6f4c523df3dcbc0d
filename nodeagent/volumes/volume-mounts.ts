/**
 * Mounts the volumes that are not a path on this node alone, each with the mounter of its type. All work runs in
 * the background, so an unresponsive server delays only the tasks that need it.
 *
 *   read the PersistentVolume ──▶ save the use ──▶ mount ──▶ (task runs) ──▶ unmount ──▶ forget the use
 *
 * Invariant: a use is on disk for as long as anything may be mounted for it.
 */

import { PersistentVolume } from '../../api/kinds/resources.ts';
import { accessModeOf, volumeTypeOf } from '../../api/kinds/storage/volume-access.ts';
import { nodeThatMounts } from '../../api/kinds/storage/volume-names.ts';
import type { Task } from '../../api/kinds/tasks/task.ts';
import { claimSourceOf } from '../../api/kinds/tasks/task-claims.ts';
import type { Volume } from '../../api/kinds/tasks/task-volumes.ts';
import { referenceOf } from '../../api/kinds/tasks/volume-references.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { KeyedQueue } from '../../lib/keyed-queue.ts';
import { LinkedAbort } from '../../lib/linked-abort.ts';
import { tryCommand } from '../command.ts';
import { withApiTimeout } from './api-timeout.ts';
import { MountProbes } from './mount-probes.ts';
import type { Mounted, Mounter, VolumeUse } from './mounter.ts';
import { applyFsGroup } from './volume-group.ts';
import {
  createMountPoint,
  forgetUse,
  loadUses,
  mountPointOf,
  removeMountPoint,
  saveUse,
} from './volume-uses.ts';

export interface VolumeMountsOptions {
  rootDirectory: string;
  client: Pick<Client, 'get'>;
  clock: Clock;
  mounters: readonly Mounter[];
}

export interface MountedVolume extends Mounted {
  readOnly: boolean;
}

/** A task's volume that refers to a PersistentVolume, or an inline volume whose source is given in `inline`. */
export interface VolumeToMount extends Volume {
  inline?: Partial<PersistentVolume['spec']> & Pick<PersistentVolume['spec'], 'accessModes'>;
}

const responseSeconds = 30;

export class VolumeMounts {
  readonly probes: MountProbes;
  readonly #options: VolumeMountsOptions;
  readonly #uses: Set<VolumeUse>;
  /** The uses whose files have already been changed to the task's fsGroup. */
  readonly #grouped = new WeakSet<VolumeUse>();
  /** Runs one call at a time for each mount point. */
  readonly #queue = new KeyedQueue();
  /** Limits fsGroup changes to half of Node.js's four threads, because they access volumes in this process. */
  readonly #groupSlots = new InFlightLimit(2);
  readonly #calls = new Set<LinkedAbort>();
  #isStopped = false;

  static async open(options: VolumeMountsOptions): Promise<VolumeMounts> {
    return new VolumeMounts(options, await loadUses(options.rootDirectory));
  }

  private constructor(options: VolumeMountsOptions, uses: readonly VolumeUse[]) {
    this.#options = options;
    this.#uses = new Set(uses);
    this.probes = new MountProbes(options.clock);
  }

  /** The volume types that the node can mount now. */
  get types(): string[] {
    return this.#options.mounters.flatMap((mounter) => mounter.types()).sort();
  }

  /** The volumes that are mounted, or may be. */
  get uses(): readonly VolumeUse[] {
    return [...this.#uses];
  }

  /** Aborts the calls in progress. Mounted volumes stay mounted. */
  stop(): void {
    this.#isStopped = true;
    this.probes.stop();
    for (const call of this.#calls) call.abort();
  }

  /**
   * Mounts one of a task's volumes, and checks that it responds. Resolves with undefined if the volume turns out
   * to be a path on one node. The caller must not mount the same volume of the task twice at once.
   */
  async mount(task: Task, source: VolumeToMount, signal: AbortSignal): Promise<MountedVolume | undefined> {
    const known = this.uses.find((use) => use.task.uid === task.metadata.uid && use.name === source.name);
    const use = known ?? (await this.#newUse(task, source));
    if (!use) return undefined;
    const mounted = await this.#inTurn(use, signal, async (either) => {
      const mounter = this.#mounterOf(use);
      if (!this.#uses.has(use)) await saveUse(this.#options.rootDirectory, use);
      this.#uses.add(use);
      await createMountPoint(use.mountPoint);
      return mounter.mount(use, either);
    });
    await checkResponse(mounted, signal);
    const { fsGroup, fsGroupChangePolicy } = task.spec.securityContext ?? {};
    if (mounted.appliesFsGroup && fsGroup !== undefined && !use.readOnly && !this.#grouped.has(use)) {
      await this.#groupSlots.run(() => applyFsGroup(mounted.path, fsGroup, fsGroupChangePolicy));
      this.#grouped.add(use);
    }
    return { ...mounted, readOnly: use.readOnly || mounted.readOnly === true };
  }

  /** Unmounts the volumes of a task whose containers are gone. A volume stays mounted for its other users. */
  async unmount(uid: string): Promise<void> {
    for (const use of this.uses.filter(({ task }) => task.uid === uid))
      await this.#inTurn(use, undefined, (signal) => this.#unmount(use, signal)).catch((error: unknown) => {
        throw new Error(`cannot unmount volume ${use.name}: ${messageOf(error)}`, { cause: error });
      });
  }

  /** Runs `call` between the mounter's calls for the same volume, unless the use has ended by then. */
  whileInUse(use: VolumeUse, call: () => Promise<void>): Promise<void> {
    return this.#inTurn(use, undefined, async () => (this.#uses.has(use) ? call() : undefined));
  }

  async #unmount(use: VolumeUse, signal: AbortSignal): Promise<void> {
    if (!this.#uses.has(use)) return;
    const isLast = !this.uses.some((other) => other !== use && other.mountPoint === use.mountPoint);
    await this.#mounterOf(use).unmount?.(use, { isLast, signal });
    if (isLast) await removeMountPoint(use.mountPoint);
    await forgetUse(this.#options.rootDirectory, use);
    this.#uses.delete(use);
  }

  async #newUse(task: Task, source: VolumeToMount): Promise<VolumeUse | undefined> {
    const { client, clock, rootDirectory } = this.#options;
    const { metadata, spec } = task;
    const [claim, direct] = [claimSourceOf(task, source), referenceOf(source, 'PersistentVolume')];
    const bound = claim && spec.claimVolumes?.[claim.claimName];
    const name = bound?.volumeName ?? direct?.name ?? '';
    const volume =
      inlineVolume(task, source) ?? (await withApiTimeout(clock, client.get(PersistentVolume, { name })));
    if (nodeThatMounts(volume) !== undefined) return undefined;
    const accessMode = bound?.accessMode ?? accessModeOf(volume);
    // A task can list a claim twice. Both of its volumes then share one mount, which must suit either.
    const aliases = claim
      ? (spec.volumes ?? [])
          .map((each) => claimSourceOf(task, each))
          .filter((each) => each?.claimName === claim.claimName)
      : [direct];
    const { uid = '', namespace = '' } = metadata;
    const { serviceAccountName, securityContext: { fsGroup } = {} } = spec;
    return {
      task: {
        uid,
        namespace,
        name: metadata.name,
        ...(serviceAccountName === undefined ? {} : { serviceAccountName }),
        ...(fsGroup === undefined ? {} : { fsGroup }),
      },
      name: source.name,
      volume,
      ...(source.inline ? { isInline: true } : {}),
      accessMode,
      readOnly: aliases.every((each) => each?.readOnly) || bound?.accessMode === 'ReadOnlyMany',
      mountPoint: mountPointOf(rootDirectory, volume.metadata.name),
    };
  }

  #mounterOf(use: VolumeUse): Mounter {
    const { mounters } = this.#options;
    const type = volumeTypeOf(use.volume);
    const mounter =
      mounters.find((each) => each.types().includes(type)) ??
      mounters.find((each) => each.isResponsibleFor?.(use));
    if (mounter) return mounter;
    throw new Error(
      `this node does not support the volume type ${type}; it supports ${this.types.join(', ')}`,
    );
  }

  /** Runs `call` after the earlier calls for the same volume. Rejects instead if it is aborted by then. */
  #inTurn<T>(
    { mountPoint }: VolumeUse,
    signal: AbortSignal | undefined,
    call: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const abort = new LinkedAbort(signal);
    if (this.#isStopped) abort.abort();
    this.#calls.add(abort);
    return this.#queue.run(mountPoint, async () => {
      try {
        abort.signal.throwIfAborted();
        return await call(abort.signal);
      } finally {
        abort.release();
        this.#calls.delete(abort);
      }
    });
  }
}

/** Wraps a source from the task's spec in a PersistentVolume, with a name that no stored one can have. */
function inlineVolume({ metadata }: Task, { name, inline }: VolumeToMount): PersistentVolume | undefined {
  if (!inline) return undefined;
  return {
    apiVersion: PersistentVolume.apiVersion,
    kind: PersistentVolume.kind,
    metadata: { name: `${metadata.uid}_${name}` },
    spec: {
      ...inline,
      capacity: {},
      persistentVolumeReclaimPolicy: 'Retain',
      volumeMode: 'Filesystem',
    },
    status: { phase: 'Bound' },
  };
}

/**
 * Asks the file system for its size, which no client caches, in a child process. Starting a container accesses
 * the volume in the agent's process, which must not happen while the server is unresponsive.
 */
async function checkResponse({ path, hostPathType }: Mounted, signal: AbortSignal): Promise<void> {
  const options = { timeoutMs: responseSeconds * 1000, signal };
  const { exitCode, stderr } = await tryCommand('stat', ['-f', '--', path], options);
  if (exitCode === undefined) throw new Error(`its file system did not respond within ${responseSeconds} s`);
  // A missing host path is created or reported when the agent opens it.
  if (exitCode !== 0 && hostPathType === undefined) throw new Error(stderr.trim());
}
