/**
 * Connects one task's sync loop to the node's `VolumeMounts`. No method waits: the loop asks for the state of the
 * work, and is woken when that work has finished.
 */
import { messageOf } from '../../lib/errors.ts';
import type { TaskRecord } from '../task/task-record.ts';
import type { MountedVolume, VolumeMounts, VolumeToMount } from './volume-mounts.ts';

/** Background work whose outcome is reported once. */
interface Work {
  isDone: boolean;
  error?: Error;
}

export class TaskMounts {
  readonly #node: VolumeMounts | undefined;
  readonly #record: TaskRecord;
  readonly #mounted = new Map<string, MountedVolume | undefined>();
  /** The mounts in progress by volume name. Containers that start concurrently share them. */
  readonly #mounting = new Map<string, Promise<void>>();
  /** The work for each container that waits to start, by the container's name. */
  readonly #starts = new Map<string, Work>();
  readonly #ended = new AbortController();
  #unmounting: Work | undefined;

  constructor(node: VolumeMounts | undefined, record: TaskRecord) {
    this.#node = node;
    this.#record = record;
  }

  /**
   * Returns a volume that `mount` has reported as ready. Returns undefined for a path on one node, which needs no
   * mount.
   */
  get(name: string): MountedVolume | undefined {
    return this.#mounted.get(name);
  }

  /** Returns whether the container's volumes are ready, or else starts to mount them. Throws if that failed. */
  mount(container: string, volumes: readonly VolumeToMount[], wake: () => void): boolean {
    if (volumes.length === 0) return true;
    const work =
      this.#starts.get(container) ?? begin(Promise.all(volumes.map((each) => this.#mountOne(each))), wake);
    if (work.isDone) this.#starts.delete(container);
    else this.#starts.set(container, work);
    if (work.error) throw work.error;
    return work.isDone;
  }

  /**
   * Returns whether all of the task's volumes are unmounted, or else starts to unmount them. Throws if that
   * failed; the next call tries again.
   */
  unmount(wake: () => void): boolean {
    this.#ended.abort();
    const { uid } = this.#record;
    const node = this.#node;
    if (!node || (this.#mounting.size === 0 && !node.uses.some(({ task }) => task.uid === uid))) return true;
    this.#unmounting ??= begin(
      Promise.allSettled(this.#mounting.values()).then(() => node.unmount(uid)),
      wake,
    );
    const { isDone, error } = this.#unmounting;
    if (isDone) this.#unmounting = undefined;
    if (error) throw error;
    return isDone;
  }

  #mountOne(volume: VolumeToMount): Promise<void> {
    const { name } = volume;
    const mounting =
      this.#mounting.get(name) ??
      (this.#node?.mount(this.#record.task, volume, this.#ended.signal) ?? Promise.reject(unsupported()))
        .then((mounted) => void this.#mounted.set(name, mounted))
        .catch((error: unknown) => {
          throw new Error(`cannot mount volume ${name}: ${messageOf(error)}`, { cause: error });
        })
        .finally(() => this.#mounting.delete(name));
    this.#mounting.set(name, mounting);
    return mounting;
  }
}

function unsupported(): Error {
  return new Error('this node does not support persistent volumes');
}

function begin(promise: Promise<unknown>, wake: () => void): Work {
  const work: Work = { isDone: false };
  void promise
    .catch((error: Error) => {
      work.error = error;
    })
    .then(() => {
      work.isDone = true;
      wake();
    });
  return work;
}
