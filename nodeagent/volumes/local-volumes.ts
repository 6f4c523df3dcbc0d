/**
 * Manages this node's local PersistentVolumes. This module mounts and expands them, reports their usage,
 * enforces their capacity, and removes the volumes that are being deleted.
 * PersistentVolumes are separate from a task's own volumes, so cleaning up a task
 * never touches them.
 *
 * Invariant: a volume's data is deleted only if the volume is being deleted and has reclaim policy Delete.
 * The volume's finalizer is removed only after the data has been deleted.
 */

import { PersistentVolume } from '../../api/kinds/resources.ts';
import { isProvisioned, localVolumeFinalizer } from '../../api/kinds/storage/volume-names.ts';
import { usedBytesAnnotation } from '../../api/kinds/storage/volume-size.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { Informer } from '../../client/informer.ts';
import { allDone } from '../../lib/all-done.ts';
import { systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { ClaimUsage } from '../stats/claim-usage.ts';
import type { DiskUsage } from '../stats/disk-usage.ts';
import { ElasticVolumes, type ElasticVolumesOptions } from './elastic-volumes.ts';
import { SizeReports } from './size-reports.ts';
import { enforceCapacity } from './volume-capacity.ts';

export interface LocalVolumesOptions extends Omit<ElasticVolumesOptions, 'clock'> {
  client: Client;
  logger: Logger;
}

/** The resync interval. A volume directory that goes missing or reappears is reported within this time. */
const resyncMs = 10_000;
const measureMs = 60_000;

export class LocalVolumes {
  readonly usage: ClaimUsage;
  readonly #options: LocalVolumesOptions;
  readonly #volumes: Informer<PersistentVolume>;
  readonly #loop: Loop;
  readonly #capacity: Loop;
  readonly #sizes: SizeReports;
  readonly #elastic: ElasticVolumes;
  /** The names of the volumes that the next measurement includes, although no task writes to them. */
  readonly #changed = new Set<string>();
  /** The last measurement of the volumes that are plain directories, by path. */
  #measured = new Map<string, DiskUsage>();
  #hasMountedImages = false;

  constructor(options: LocalVolumesOptions) {
    const { client, node, logger } = options;
    this.#options = options;
    const scope = { fieldSelector: `spec.nodeName=${node}` };
    this.#volumes = new Informer({ client, resource: PersistentVolume, scope, logger });
    this.#loop = new Loop({
      name: 'local-volumes',
      step: () => this.#sync(),
      intervalMs: resyncMs,
      logger,
      backoff: { baseMs: 500, maxMs: 30_000 },
    });
    const volumeAt = (path: string): PersistentVolume | undefined =>
      this.#volumes.cache.list().find((volume) => options.claims.ownPathOf(volume) === path);
    this.usage = new ClaimUsage({ records: options.records, volumeAt, clock: systemClock });
    this.#sizes = new SizeReports({ ...options, clock: systemClock });
    this.#elastic = new ElasticVolumes({ ...options, clock: systemClock });
    const step = async (signal: AbortSignal): Promise<void> => {
      const unmeasured = this.#volumes.cache
        .list()
        .filter(
          ({ metadata }) =>
            this.#changed.delete(metadata.name) || metadata.annotations?.[usedBytesAnnotation] === undefined,
        )
        .flatMap(({ spec }) => spec.local?.path ?? []);
      this.#measured = await enforceCapacity({ ...options, volumeAt, unmeasured, signal });
      if (this.#measured.size > 0) this.#loop.wake();
    };
    this.#capacity = new Loop({ name: 'volume-capacity', step, intervalMs: measureMs, logger });
  }

  start(): void {
    this.#volumes.onChange(() => this.#loop.wake());
    this.#volumes.start();
    this.#loop.start();
    this.#capacity.start();
  }

  async stop(): Promise<void> {
    this.usage.stop();
    await Promise.all([this.#volumes.stop(), this.#loop.stop(), this.#capacity.stop()]);
  }

  async #sync(): Promise<void> {
    const { claims, logger } = this.#options;
    if (!this.#hasMountedImages)
      await claims
        .mountImages()
        .catch((error: unknown) =>
          logger.warn({ error: messageOf(error) }, 'cannot mount the image of a volume'),
        );
    this.#hasMountedImages = true;
    const volumes = this.#volumes.cache.list();
    const deleted = volumes.filter(({ metadata }) => {
      const { deletionTimestamp, finalizers = [] } = metadata;
      // Clean up a deleted volume only when the agent's own finalizer is the last one left. Other finalizers,
      // such as the one that protects a bound volume, must be removed first.
      return deletionTimestamp !== undefined && finalizers.join() === localVolumeFinalizer;
    });
    await allDone([
      ...deleted.map((volume) => this.#remove(volume)),
      ...volumes.filter((volume) => !deleted.includes(volume)).map((volume) => this.#report(volume)),
    ]);
  }

  async #report(volume: PersistentVolume): Promise<void> {
    await this.#options.claims.note(volume);
    const shortage = await this.#elastic.sync(volume);
    if (this.#elastic.takeChange(volume)) {
      this.#changed.add(volume.metadata.name);
      this.#capacity.wake();
    }
    await this.#sizes.sync(volume, this.#measured.get(volume.spec.local?.path ?? '')?.usedBytes, shortage);
  }

  async #remove(volume: PersistentVolume): Promise<void> {
    const { client, claims, events, logger } = this.#options;
    const { name, resourceVersion } = volume.metadata;
    try {
      // If the volume has another path, a directory with its name holds other data, and must not be deleted.
      const path = claims.ownPathOf(volume);
      const isHere = volume.spec.local?.path === path;
      if (isHere && isProvisioned(volume) && volume.spec.persistentVolumeReclaimPolicy === 'Delete')
        await claims.remove(path);
      this.#sizes.forget(name);
      this.#elastic.forget(name);
    } catch (error) {
      const message = `failed to delete the volume's data: ${error instanceof Error ? error.message : error}`;
      events.record(volume, { type: 'Warning', reason: 'VolumeFailedDelete', message });
      throw error;
    }
    try {
      const body = { metadata: { finalizers: [], resourceVersion } };
      await client.patch(PersistentVolume, { name }, { type: 'merge', body });
      logger.info(
        { volume: name },
        'finished deleting a PersistentVolume; its data was kept unless the volume was dynamically provisioned and had reclaim policy Delete',
      );
    } catch (error) {
      // Ignore the error: the PersistentVolume was changed or deleted concurrently, and the resulting watch
      // event triggers another sync.
      if (!hasReason(error, 'NotFound', 'Conflict')) throw error;
    }
  }
}
