/**
 * Expands this node's local volumes to their capacity, and reports their kind of limit, size and usage in
 * annotations of their PersistentVolumes. The claim size controller passes these on to the claims.
 */

import { PersistentVolume } from '../../api/kinds/resources.ts';
import { bytesOf } from '../../api/kinds/storage/local-volume.ts';
import { isProvisioned } from '../../api/kinds/storage/volume-names.ts';
import {
  annotatedBytes,
  fileSystemSizeAnnotation,
  resizeErrorAnnotation,
  sizeLimitAnnotation,
  usedBytesAnnotation,
  usedInodesAnnotation,
} from '../../api/kinds/storage/volume-size.ts';
import { formatBytes } from '../../api/meta/quantity.ts';
import type { Client } from '../../client/client.ts';
import type { EventRecorder } from '../../client/event-recorder.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { imageUsage } from '../stats/claim-usage.ts';
import { type FileSystemUsage, fileSystemUsage } from '../stats/machine-usage.ts';
import type { TaskRecord } from '../task/task-record.ts';
import type { ClaimDirectories } from './claim-directories.ts';
import { usersOfPath } from './claim-users.ts';

export interface SizeReportsOptions {
  client: Pick<Client, 'patch'>;
  claims: ClaimDirectories;
  events: Pick<EventRecorder, 'record'>;
  records: () => readonly TaskRecord[];
  clock: Clock;
}

type Annotations = Record<string, string | undefined>;

/** How long the agent waits before it retries an expansion that failed. */
const retryMs = 30_000;

export class SizeReports {
  readonly #options: SizeReportsOptions;
  /** When this process last reported each volume's usage. */
  readonly #reportedMs = new Map<string, number>();
  /** When each volume's expansion last failed. */
  readonly #failedMs = new Map<string, number>();

  constructor(options: SizeReportsOptions) {
    this.#options = options;
  }

  /**
   * `directoryBytes` is the measured usage of a volume that is a plain directory, if it is known.
   * `diskShortage` says why an elastic volume cannot grow.
   */
  async sync(
    volume: PersistentVolume,
    directoryBytes: number | undefined,
    diskShortage?: string,
  ): Promise<void> {
    const { claims, client, clock } = this.#options;
    const { name, annotations: before = {} } = volume.metadata;
    const limit = isProvisioned(volume) ? await claims.limitOf(volume) : undefined;
    if (limit === undefined) return;
    const wanted: Annotations = {
      [sizeLimitAnnotation]: limit,
      ...(limit === 'hard' ? await this.#syncImage(volume) : this.#ofDirectory(volume, directoryBytes)),
      ...(diskShortage && { [resizeErrorAnnotation]: diskShortage }),
    };
    const changes = Object.entries(wanted).filter(([key, value]) => before[key] !== value);
    if (changes.length === 0) return;
    const annotations = Object.fromEntries(changes.map(([key, value]) => [key, value ?? null]));
    await client.patch(PersistentVolume, { name }, { type: 'merge', body: { metadata: { annotations } } });
    if (usedBytesAnnotation in annotations) this.#reportedMs.set(name, clock.monotonicMs());
    if (sizeLimitAnnotation in annotations) this.#warnOfFallback(volume);
  }

  forget(name: string): void {
    this.#reportedMs.delete(name);
    this.#failedMs.delete(name);
  }

  async #syncImage(volume: PersistentVolume): Promise<Annotations> {
    const { claims, clock, records } = this.#options;
    const [{ name }, path] = [volume.metadata, volume.spec.local?.path ?? ''];
    let size = annotatedBytes(volume, fileSystemSizeAnnotation);
    const annotations: Annotations = {};
    const isDue = clock.monotonicMs() - (this.#failedMs.get(name) ?? Number.NEGATIVE_INFINITY) >= retryMs;
    if ((size ?? 0) >= bytesOf(volume)) annotations[resizeErrorAnnotation] = undefined;
    else if (isDue) {
      try {
        const hasGrown = await claims.grow(volume, () => usersOfPath(path, records()).length === 0);
        annotations[resizeErrorAnnotation] = undefined;
        if (hasGrown) {
          size = bytesOf(volume);
          annotations[fileSystemSizeAnnotation] = formatBytes(size);
          this.#announceGrowth(volume);
        }
      } catch (error) {
        this.#failedMs.set(name, clock.monotonicMs());
        annotations[resizeErrorAnnotation] = messageOf(error);
      }
    }
    const fileSystem = await fileSystemUsage(path);
    const { usedBytes } = imageUsage(fileSystem, size ?? bytesOf(volume));
    const inodes = inodesToReport(fileSystem, volume.metadata.annotations?.[usedInodesAnnotation]);
    return { ...annotations, ...this.#usage(volume, usedBytes), [usedInodesAnnotation]: inodes };
  }

  #announceGrowth(volume: PersistentVolume): void {
    if (volume.metadata.annotations?.[fileSystemSizeAnnotation] === undefined) return;
    const message = `the file system now holds ${formatBytes(bytesOf(volume))}`;
    tellClaim(this.#options.events, volume, {
      type: 'Normal',
      reason: 'FileSystemResizeSuccessful',
      message,
    });
  }

  #ofDirectory(volume: PersistentVolume, usedBytes: number | undefined): Annotations {
    return {
      [fileSystemSizeAnnotation]: undefined,
      [resizeErrorAnnotation]: undefined,
      [usedInodesAnnotation]: undefined,
      ...(usedBytes === undefined ? {} : this.#usage(volume, usedBytes)),
    };
  }

  #usage(volume: PersistentVolume, usedBytes: number): Annotations {
    const reportedMs = this.#reportedMs.get(volume.metadata.name) ?? Number.NEGATIVE_INFINITY;
    const isDue = isWorthReporting({
      usedBytes,
      reportedBytes: annotatedBytes(volume, usedBytesAnnotation),
      capacityBytes: bytesOf(volume),
      ageMs: this.#options.clock.monotonicMs() - reportedMs,
    });
    return isDue ? { [usedBytesAnnotation]: String(usedBytes) } : {};
  }

  #warnOfFallback(volume: PersistentVolume): void {
    const reason = this.#options.claims.takeFallbackReason(volume.metadata.name);
    if (reason === undefined) return;
    const message = `the volume is a plain directory, and tasks that overfill it are evicted, because the node cannot give it its own file system: ${reason}`;
    tellClaim(this.#options.events, volume, { type: 'Warning', reason: 'NoHardSizeLimit', message });
  }
}

/** Records an event on the volume's claim, because tenants cannot read PersistentVolumes. */
export function tellClaim(
  events: SizeReportsOptions['events'],
  { spec: { claimRef } }: PersistentVolume,
  event: Parameters<EventRecorder['record']>[1],
): void {
  const { namespace, name, uid } = claimRef ?? {};
  if (namespace === undefined || name === undefined || uid === undefined) return;
  const claim = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { namespace, name, uid } };
  events.record(claim, event);
}

/** Returns the value of `usedInodesAnnotation`. A volume that has plenty of inodes causes no write for them. */
export function inodesToReport(
  { inodes, inodesFree }: Pick<FileSystemUsage, 'inodes' | 'inodesFree'>,
  reported: string | undefined,
): string | undefined {
  const percent = inodes > 0 ? Math.floor((100 * (inodes - inodesFree)) / inodes) : 0;
  // A number of files that wavers around a percent would otherwise cause a write at every measurement.
  if (percent === Number(reported) - 1) return reported;
  return percent >= 70 ? String(percent) : undefined;
}

export interface UsageChange {
  usedBytes: number;
  reportedBytes: number | undefined;
  capacityBytes: number;
  /** The age of the last report. */
  ageMs: number;
}

/** Each report is a write to the store, so the smaller a change is, the longer it waits. */
export function isWorthReporting({ usedBytes, reportedBytes, capacityBytes, ageMs }: UsageChange): boolean {
  if (reportedBytes === undefined) return true;
  const change = Math.abs(usedBytes - reportedBytes);
  const isNotable = change >= capacityBytes * 0.01;
  const hasDoubled = usedBytes - reportedBytes >= Math.max(reportedBytes, 2 ** 20);
  const isFillingUp = isNotable && usedBytes > reportedBytes && usedBytes >= capacityBytes * 0.75;
  if (change >= capacityBytes * 0.05 || hasDoubled || isFillingUp) return true;
  return isNotable ? ageMs >= 60_000 : change >= 2 ** 20 && ageMs >= 600_000;
}
