/**
 * Looks after the volumes of claims on this node: removes them when they are deleted, and sees to their size. Beside the volumes
 * of tasks: nothing that ends with a task touches them.
 *
 * Invariant: only a volume that is being deleted, with reclaim policy Delete, loses what is in it; it goes when
 * that is done.
 */
import { join } from 'node:path';
import { PersistentVolume } from '../../api/kinds/resources.ts';
import { isProvisioned, localVolumeFinalizer } from '../../api/kinds/storage/volume-names.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { EventRecorder } from '../../client/event-recorder.ts';
import { Informer } from '../../client/informer.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { allDone } from '../task/all-done.ts';
import type { ClaimDirectories } from './claim-directories.ts';
import { enforceCapacity, type MountedVolumes } from './volume-capacity.ts';

export interface LocalVolumesOptions extends Pick<MountedVolumes, 'records' | 'evict'> {
  client: Client;
  node: string;
  claims: ClaimDirectories;
  events: Pick<EventRecorder, 'record'>;
  logger: Logger;
}

/** A directory that goes missing, or comes back, is reported within this time. */
const lookAgainMs = 10_000;
const measureMs = 60_000;

export class LocalVolumes {
  readonly #options: LocalVolumesOptions;
  readonly #volumes: Informer<PersistentVolume>;
  readonly #loop: Loop;
  readonly #capacity: Loop;

  constructor(options: LocalVolumesOptions) {
    const { client, node, logger } = options;
    this.#options = options;
    const scope = { fieldSelector: `spec.nodeName=${node}` };
    this.#volumes = new Informer({ client, resource: PersistentVolume, scope, logger });
    this.#loop = new Loop({
      name: 'local-volumes',
      step: () => this.#look(),
      intervalMs: lookAgainMs,
      logger,
      backoff: { baseMs: 500, maxMs: 30_000 },
    });
    const volumeAt = (path: string): PersistentVolume | undefined =>
      this.#volumes.cache
        .list()
        .find(({ metadata }) => join(options.claims.directory, metadata.name) === path);
    const step = (signal: AbortSignal) => enforceCapacity({ ...options, volumeAt, signal });
    this.#capacity = new Loop({ name: 'volume-capacity', step, intervalMs: measureMs, logger });
  }

  start(): void {
    this.#volumes.onChange(() => this.#loop.wake());
    this.#volumes.start();
    this.#loop.start();
    this.#capacity.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#volumes.stop(), this.#loop.stop(), this.#capacity.stop()]);
  }

  async #look(): Promise<void> {
    const volumes = this.#volumes.cache.list();
    const deleted = volumes.filter(({ metadata }) => {
      const { deletionTimestamp, finalizers = [] } = metadata;
      // Whoever is bound to it comes first.
      return deletionTimestamp !== undefined && finalizers.join() === localVolumeFinalizer;
    });
    await allDone([
      ...deleted.map((volume) => this.#remove(volume)),
      ...volumes
        .filter((volume) => !deleted.includes(volume))
        .map((volume) => this.#options.claims.note(volume)),
    ]);
  }

  async #remove(volume: PersistentVolume): Promise<void> {
    const { client, claims, events, logger } = this.#options;
    const { name, resourceVersion } = volume.metadata;
    try {
      if (isProvisioned(volume) && volume.spec.persistentVolumeReclaimPolicy === 'Delete')
        await claims.remove(name);
    } catch (error) {
      const message = `what is in it cannot be removed: ${error instanceof Error ? error.message : error}`;
      events.record(volume, { type: 'Warning', reason: 'VolumeFailedDelete', message });
      throw error;
    }
    try {
      const body = { metadata: { finalizers: [], resourceVersion } };
      await client.patch(PersistentVolume, { name }, { type: 'merge', body });
      logger.info({ volume: name }, 'removed a volume');
    } catch (error) {
      // Somebody was faster; its event brings the volume back here.
      if (!hasReason(error, 'NotFound', 'Conflict')) throw error;
    }
  }
}
