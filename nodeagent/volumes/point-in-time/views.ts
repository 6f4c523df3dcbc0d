/**
 * Manages this node's point-in-time views: the crash-consistent, read-only copies of volumes that data tasks ask
 * for with `persistentVolume.pointInTime` (docs/design/0066). A view is made in the background before the task's
 * container starts.
 *
 * Invariant: a view exists only as long as its task. Views that a crash left behind are found on the disk.
 */

import { dirname } from 'node:path';
import { PersistentVolume } from '../../../api/kinds/resources.ts';
import { isEncryptedVolume } from '../../../api/kinds/storage/encrypted-volume.ts';
import { nodeOfVolume } from '../../../api/kinds/storage/volume-names.ts';
import type { Client } from '../../../client/client.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import type { Eviction, TaskRecord } from '../../task/task-record.ts';
import { withApiTimeout } from '../api-timeout.ts';
import { spaceOf, spareBytes } from '../disk-reserve.ts';
import { removeTaskDirectory } from '../task-directory.ts';
import { PauseTooLong } from './freezer.ts';
import { makeView } from './make-view.ts';
import { storedViews } from './view-places.ts';
import { isNearlyFull } from './view-space.ts';
import { WriterPauses, type WriterPausesOptions } from './writer-pauses.ts';

export interface ViewsOptions extends WriterPausesOptions {
  node: string;
  rootDirectory: string;
  bootId: string;
  client: Pick<Client, 'get'>;
  evict: (uid: string, eviction: Eviction) => void;
  logger: Logger;
}

export interface ViewRequest {
  record: TaskRecord;
  /** The name of the volume in the task. */
  name: string;
  /** The name of the PersistentVolume. */
  volume: string;
  /** Mounts the volume, and returns the directory of its current files. */
  open: () => Promise<string>;
  /** Called when the view is ready, or has failed. */
  wake: () => void;
  onEvent: (type: 'Normal' | 'Warning', reason: string, message: string) => void;
}

export interface View {
  /** Unset if the volume can have no view, so that the task sees its current files. */
  directory?: string;
}

interface Making {
  abort: AbortController;
  done: Promise<void>;
  outcome?: View | Error;
}

const sweepMs = 60_000;
const spaceCheckMs = 250;

export class Views {
  readonly pauses: WriterPauses;
  readonly #options: ViewsOptions;
  /** The views by task UID and volume name. */
  readonly #tasks = new Map<string, Map<string, Making>>();
  readonly #loop: Loop;

  constructor(options: ViewsOptions) {
    const { clock, logger } = options;
    this.#options = options;
    this.pauses = new WriterPauses(options);
    this.#loop = new Loop({
      name: 'volume-views',
      step: () => this.#sweep(),
      intervalMs: sweepMs,
      clock,
      logger,
    });
  }

  start(): void {
    this.pauses.thawAll().catch((err: unknown) => this.#options.logger.error({ err }, 'cannot thaw a task'));
    this.#loop.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), ...[...this.#tasks.keys()].map((uid) => this.#abandon(uid))]);
  }

  /** Returns the view, or undefined while it is being made. Throws a failure once; the next call starts again. */
  request(request: ViewRequest): View | undefined {
    const { record, name } = request;
    const views = this.#tasks.get(record.uid) ?? new Map<string, Making>();
    const making = views.get(name) ?? this.#begin(request);
    this.#tasks.set(record.uid, views.set(name, making));
    if (!(making.outcome instanceof Error)) return making.outcome;
    views.delete(name);
    throw making.outcome;
  }

  /** Deletes the views of a task that has ended. */
  async remove({ uid, task }: TaskRecord): Promise<void> {
    if (!task.spec.volumes?.some(({ persistentVolume }) => persistentVolume?.pointInTime)) return;
    await this.#abandon(uid);
    for (const stored of await storedViews(this.#options.rootDirectory))
      if (stored.uid === uid) await removeTaskDirectory(stored.directory);
  }

  async #abandon(uid: string): Promise<void> {
    const all = [...(this.#tasks.get(uid)?.values() ?? [])];
    this.#tasks.delete(uid);
    for (const { abort } of all) abort.abort();
    await Promise.all(all.map(({ done }) => done));
  }

  #begin(request: ViewRequest): Making {
    const abort = new AbortController();
    this.#loop.wake();
    const making: Making = {
      abort,
      done: this.#make(request, abort.signal)
        .catch((error: unknown) => new Error(messageOf(error), { cause: error }))
        .then((outcome) => {
          making.outcome = outcome;
          this.#loop.wake();
          request.wake();
        }),
    };
    return making;
  }

  async #make(
    { record: { uid }, name, open, onEvent, ...request }: ViewRequest,
    signal: AbortSignal,
  ): Promise<View> {
    const { node, rootDirectory, bootId, client, clock, evict } = this.#options;
    const volume = await withApiTimeout(clock, client.get(PersistentVolume, { name: request.volume }));
    if (nodeOfVolume(volume) !== node) {
      const message = `other nodes can write to volume ${request.volume}, so this task sees its current files instead of a point-in-time view`;
      onEvent('Warning', 'NotPointInTime', message);
      return {};
    }
    const source = await open();
    let hasPaused = false;
    const paused = (work: (thawed: AbortSignal) => Promise<void>) =>
      this.pauses.run(volume, (thawed) => {
        hasPaused = true;
        return work(thawed);
      });
    try {
      // Put the boot ID in the name. Views are not synced to disk, so a view from before a reboot may be incomplete.
      const order = { rootDirectory, source, uid, name: `${name}.${bootId}`, paused, signal };
      return { directory: await makeView({ ...order, isEncrypted: isEncryptedVolume(volume) }) };
    } catch (error) {
      // Evict the task instead of retrying, which would pause the writers again. Its controller decides whether to
      // retry.
      if ((hasPaused || error instanceof PauseTooLong) && !signal.aborted) {
        const message = `no point-in-time view of volume ${request.volume}: ${messageOf(error)}`;
        evict(uid, { reason: 'Evicted', message });
      }
      throw error;
    }
  }

  /** Deletes stray views, and ends each task whose view is about to fill its volume or the node's disk. */
  async #sweep(): Promise<number | undefined> {
    const { rootDirectory, records, evict } = this.#options;
    const isMaking = (uid: string): boolean =>
      [...(this.#tasks.get(uid)?.values() ?? [])].some(({ outcome }) => !outcome);
    let isWatching = [...this.#tasks.keys()].some(isMaking);
    for (const { uid, directory, isInImage } of await storedViews(rootDirectory)) {
      if (!records().some((record) => record.uid === uid && !record.cleaned))
        await removeTaskDirectory(directory);
      else if (isInImage || isMaking(uid)) {
        isWatching = true;
        const space = await spaceOf(dirname(directory));
        const message = `the point-in-time view was given up, because ${isInImage ? 'the volume' : "the node's disk"} is nearly full`;
        if (isInImage ? isNearlyFull(space) : spareBytes(space) === 0)
          evict(uid, { reason: 'Evicted', message });
      }
    }
    return isWatching ? spaceCheckMs : undefined;
  }
}
