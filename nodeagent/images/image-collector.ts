/**
 * Image garbage collection, as in the kubelet: when disk usage exceeds the high threshold, unused images are
 * removed until it falls to the low threshold. Other code that needs disk space calls `freeSpace`.
 *
 * Each built commit brings a new image, so the earlier images from the cluster's registry are removed on any disk.
 */

import { statfs } from 'node:fs/promises';
import { formatMebibytes } from '../../api/meta/quantity.ts';
import type { Happening } from '../../client/event-recorder.ts';
import { Loop } from '../../lib/loop.ts';
import type { PartOptions } from '../part-options.ts';
import {
  collectImages,
  type ImageGcOptions,
  type ImageGcResult,
  supersededImages,
} from './image-collection.ts';
import { findImage, touchImage } from './image-store.ts';
import type { LayerCache } from './layer-cache.ts';

export interface CollectorOptions extends PartOptions {
  directory: string;
  /** Returns the image references (names or digests) that tasks on this node need. */
  references: () => string[];
  layerCache?: LayerCache | undefined;
  highPercent: number;
  lowPercent: number;
  minAgeMs: number;
  /** Records an event about the node. */
  onEvent: (event: Happening) => void;
}

type Selection = Omit<ImageGcOptions, 'inUse' | 'nowMs'>;

const intervalMs = 60_000;
/** How many versions of a stored image stay on the node, so that a rollback to a recent one needs no pull. */
const keptStoredVersions = 3;
/** A scheduled job may use an earlier version regularly. */
const minSupersededAgeMs = 24 * 3_600_000;

export class ImageCollector {
  readonly #options: CollectorOptions;
  readonly #loop: Loop;

  constructor(options: CollectorOptions) {
    this.#options = options;
    const { clock, logger } = options;
    this.#loop = new Loop({ name: 'image-gc', step: () => this.#check(), intervalMs, clock, logger });
  }

  start(): void {
    this.#loop.start();
  }

  async stop(): Promise<void> {
    await this.#loop.stop();
  }

  /**
   * Removes unused images, least recently used first, until about `bytes` have been freed. Removes all unused
   * images if `bytes` is unset. Keeps loaded images.
   */
  async freeSpace(bytes?: number): Promise<ImageGcResult> {
    const { minAgeMs } = this.#options;
    return this.#collect({ minAgeMs, ...(bytes === undefined ? {} : { bytes }) }, 'to free disk space');
  }

  /** Removes all unused images, regardless of their age and origin. */
  prune(): Promise<ImageGcResult> {
    return this.#collect({ minAgeMs: 0, removesLoaded: true }, "for 'gantry image prune'");
  }

  async #check(): Promise<void> {
    const { directory, highPercent, lowPercent } = this.#options;
    // Update the last-used time of the images that this node's tasks need, so that other agents that share
    // the image store do not remove them.
    for (const digest of await this.#inUse()) await touchImage(directory, digest, this.#options.clock.now());
    await this.#options.layerCache?.trim();
    await this.#removeSuperseded();
    const disk = await statfs(directory);
    const usedPercent = 100 * (1 - disk.bavail / disk.blocks);
    if (usedPercent < highPercent) return;
    await this.freeSpace(((usedPercent - lowPercent) / 100) * disk.blocks * disk.bsize);
  }

  async #removeSuperseded(): Promise<void> {
    const { directory, clock } = this.#options;
    const minAgeMs = Math.max(this.#options.minAgeMs, minSupersededAgeMs);
    const candidates = await supersededImages(directory, keptStoredVersions, clock.now() - minAgeMs);
    if (candidates.length > 0)
      await this.#remove({ minAgeMs, candidates }, 'that newer versions have replaced');
  }

  /** Empties the layer cache, and then removes images. */
  async #collect(how: Selection, purpose: string): Promise<ImageGcResult> {
    const cachedBytes = (await this.#options.layerCache?.trim(0)) ?? 0;
    const collected = await this.#remove({ ...how, bytes: how.bytes && how.bytes - cachedBytes }, purpose);
    // The blobs of a removed image free no space while the cache links to them.
    await this.#options.layerCache?.trim(0);
    return { ...collected, freedBytes: collected.freedBytes + cachedBytes };
  }

  async #remove(how: Selection, purpose: string): Promise<ImageGcResult> {
    const { directory, onEvent, clock, logger } = this.#options;
    const inUse = (): Promise<Set<string>> => this.#inUse();
    const collected = await collectImages(directory, { ...how, inUse, nowMs: clock.now() });
    for (const { names, digest, sizeBytes } of collected.removed)
      logger.info({ names, digest, sizeBytes }, 'removed an unused image');
    const images = collected.removed.map(({ names, digest }) => shortestOf(names) ?? digest);
    if (images.length > 0) {
      const message = `removed unused images (${formatMebibytes(collected.freedBytes)}) ${purpose}: ${images.join(', ')}`;
      onEvent({ type: 'Normal', reason: 'ImagesRemoved', message });
    }
    return collected;
  }

  async #inUse(): Promise<Set<string>> {
    const { directory, references } = this.#options;
    const found = await Promise.all([...new Set(references())].map((each) => findImage(directory, each)));
    return new Set(found.flatMap((image) => image?.digest ?? []));
  }
}

/** A pulled image also has names with digests, and the shortest name is the one that a user wrote. */
function shortestOf(names: readonly string[]): string | undefined {
  return [...names].sort((left, right) => left.length - right.length)[0];
}
