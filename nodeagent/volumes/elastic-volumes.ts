/**
 * Keeps Gantry's own volumes, which have no hard limit, from filling the node's disk (design 0127). It empties a build
 * cache if the disk is nearly full, or if the cache's claim does not grow after it. For the registry it only reports the
 * shortage, and the API servers then refuse pushes.
 *
 * Invariant: only a cache is emptied, and never while a task uses it.
 */

import type { PersistentVolume } from '../../api/kinds/resources.ts';
import { isCache, isElastic } from '../../api/kinds/storage/elastic-volume.ts';
import { bytesOf } from '../../api/kinds/storage/local-volume.ts';
import { annotatedBytes, usedBytesAnnotation } from '../../api/kinds/storage/volume-size.ts';
import { formatMebibytes } from '../../api/meta/quantity.ts';
import type { EventRecorder } from '../../client/event-recorder.ts';
import type { Clock } from '../../lib/clock.ts';
import { amountOf, type Threshold } from '../eviction/thresholds.ts';
import type { TaskRecord } from '../task/task-record.ts';
import type { ClaimDirectories } from './claim-directories.ts';
import { usersOfPath } from './claim-users.ts';
import { spaceOf } from './disk-reserve.ts';
import { tellClaim } from './size-reports.ts';
import type { MountedVolumes } from './volume-capacity.ts';

export interface ElasticVolumesOptions extends Pick<MountedVolumes, 'records' | 'evict'> {
  node: string;
  claims: ClaimDirectories;
  events: Pick<EventRecorder, 'record'>;
  /** The node's eviction thresholds. Elastic volumes stop growing before they cause disk pressure. */
  thresholds?: readonly Threshold[];
  clock: Clock;
}

/** How long a claim has to catch up with the reported usage of its cache. */
const growthTimeoutMs = 120_000;
/** What stays free above the eviction threshold: this share of the disk, up to `maxBytes`. */
const margin = { share: 0.05, maxBytes: 2 * 1024 ** 3 };

export class ElasticVolumes {
  readonly #options: ElasticVolumesOptions;
  /** The usage with which each cache first exceeded its capacity, by the volume's name. */
  readonly #excesses = new Map<string, { usedBytes: number; sinceMs: number }>();

  constructor(options: ElasticVolumesOptions) {
    this.#options = options;
  }

  /** Returns why the disk has no more room for the volume. Does nothing for a volume that is not elastic. */
  async sync(volume: PersistentVolume): Promise<string | undefined> {
    if (!isElastic(volume) || (await this.#options.claims.limitOf(volume)) !== 'soft') return undefined;
    const shortage = await this.#diskShortage(volume);
    const reason = isCache(volume) && (shortage ?? this.#lastingExcess(volume));
    if (reason) await this.#empty(volume, reason);
    return shortage;
  }

  /** Returns true once after the last user of a cache has ended. Most builds end between two regular measurements. */
  takeChange(volume: PersistentVolume): boolean {
    return (
      isCache(volume) && this.#usersOf(volume).length === 0 && this.#options.claims.takeChange(pathOf(volume))
    );
  }

  forget(name: string): void {
    this.#excesses.delete(name);
  }

  async #diskShortage(volume: PersistentVolume): Promise<string | undefined> {
    const { node, thresholds = [] } = this.#options;
    const { sizeBytes, freeBytes } = await spaceOf(pathOf(volume));
    const limits = thresholds
      .filter(({ signal }) => signal === 'nodefs.available')
      .map(({ less }) => amountOf(less, sizeBytes));
    const keptBytes = Math.max(0, ...limits) + Math.min(sizeBytes * margin.share, margin.maxBytes);
    return freeBytes < keptBytes
      ? `the disk of node ${node} has less than ${formatMebibytes(keptBytes)} free`
      : undefined;
  }

  #lastingExcess(volume: PersistentVolume): string | undefined {
    const { name } = volume.metadata;
    const [usedBytes, nowMs] = [
      annotatedBytes(volume, usedBytesAnnotation) ?? 0,
      this.#options.clock.monotonicMs(),
    ];
    if (usedBytes <= bytesOf(volume)) return void this.forget(name);
    const first = this.#excesses.get(name);
    if (!first || first.usedBytes <= bytesOf(volume))
      return void this.#excesses.set(name, { usedBytes, sinceMs: nowMs });
    if (nowMs - first.sinceMs < growthTimeoutMs) return undefined;
    return `it holds ${formatMebibytes(usedBytes)}, and a quota, the claim's maximum or the node's other volumes limit it to ${formatMebibytes(bytesOf(volume))}`;
  }

  async #empty(volume: PersistentVolume, reason: string): Promise<void> {
    const { claims, evict, events } = this.#options;
    const message = `the build cache has no more room: ${reason}`;
    for (const { uid } of this.#usersOf(volume)) evict(uid, { reason: 'Evicted', message, isOwnFault: true });
    if (!(await claims.empty(pathOf(volume), () => this.#usersOf(volume).length === 0))) return;
    this.forget(volume.metadata.name);
    tellClaim(events, volume, { type: 'Normal', reason: 'CacheEmptied', message });
  }

  #usersOf(volume: PersistentVolume): TaskRecord[] {
    return usersOfPath(pathOf(volume), this.#options.records());
  }
}

const pathOf = ({ spec }: PersistentVolume): string => spec.local?.path ?? '';
