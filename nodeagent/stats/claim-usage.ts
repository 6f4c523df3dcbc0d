/**
 * Measures the volumes of the PersistentVolumeClaims that tasks mount, for the kubelet's
 * `kubelet_volume_stats_*` metrics. Only a scrape starts a measurement, at most once a minute.
 *
 * Invariant: at most one measurement runs at a time, so a slow or hung file system delays no scrape for long.
 */
import type { PersistentVolume } from '../../api/kinds/resources.ts';
import { bytesOf } from '../../api/kinds/storage/local-volume.ts';
import { isProvisioned } from '../../api/kinds/storage/volume-names.ts';
import { annotatedBytes, fileSystemSizeAnnotation } from '../../api/kinds/storage/volume-size.ts';
import { type Clock, waitAtMost } from '../../lib/clock.ts';
import { joinMetrics, metric } from '../../lib/prometheus-text.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { hasImage } from '../volumes/volume-image.ts';
import { type DiskUsage, diskUsage } from './disk-usage.ts';
import { type FileSystemUsage, fileSystemUsage } from './machine-usage.ts';

export interface ClaimStats extends FileSystemUsage, MountedClaim {
  usedBytes: number;
  inodesUsed: number;
}

interface MountedClaim {
  namespace: string;
  claim: string;
  path: string;
}

export interface ClaimUsageOptions {
  records: () => readonly TaskRecord[];
  /** Returns the PersistentVolume whose directory has this path on the node. */
  volumeAt: (path: string) => PersistentVolume | undefined;
  clock: Clock;
}

const freshMs = 60_000;
/** How long a scrape waits for a measurement before it reports the previous one. */
const waitMs = 2000;

export class ClaimUsage {
  readonly #options: ClaimUsageOptions;
  readonly #stopped = new AbortController();
  #stats: readonly ClaimStats[] = [];
  #measuring: Promise<void> | undefined;
  #measuredMs = Number.NEGATIVE_INFINITY;

  constructor(options: ClaimUsageOptions) {
    this.#options = options;
  }

  async stats(): Promise<ClaimStats[]> {
    const { clock, records } = this.#options;
    const mounted = mountedClaims(records());
    if (mounted.size > 0 && !this.#measuring && clock.monotonicMs() - this.#measuredMs >= freshMs) {
      this.#measuredMs = clock.monotonicMs();
      this.#measuring = this.#measure([...mounted.values()])
        // `du` was stopped or could not start. The next measurement replaces the previous results.
        .catch(() => {})
        .finally(() => {
          this.#measuring = undefined;
        });
      await waitAtMost(clock, waitMs, this.#measuring);
    }
    return this.#stats.filter((stats) => mounted.get(keyOf(stats))?.path === stats.path);
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #measure(claims: readonly MountedClaim[]): Promise<void> {
    const [capacities, images] = [new Map<string, number>(), new Map<string, number>()];
    for (const { path } of claims) {
      const volume = this.#options.volumeAt(path);
      if (!volume || !isProvisioned(volume)) continue;
      if (await hasImage(path))
        images.set(path, annotatedBytes(volume, fileSystemSizeAnnotation) ?? bytesOf(volume));
      else capacities.set(path, bytesOf(volume));
    }
    const directories = await diskUsage([...capacities.keys()], this.#stopped.signal);
    const stats: ClaimStats[] = [];
    for (const claim of claims) {
      const fileSystem = await fileSystemUsage(claim.path).catch(() => undefined);
      const [capacityBytes, used] = [capacities.get(claim.path), directories.get(claim.path)];
      const imageBytes = images.get(claim.path);
      if (fileSystem && imageBytes !== undefined)
        stats.push({ ...claim, ...imageUsage(fileSystem, imageBytes) });
      else if (fileSystem && capacityBytes === undefined)
        stats.push({ ...claim, ...ofFileSystem(fileSystem) });
      else if (fileSystem && capacityBytes !== undefined && used)
        stats.push({ ...claim, ...ofDirectory(fileSystem, capacityBytes, used) });
    }
    this.#stats = stats;
  }
}

type Amounts = Omit<ClaimStats, keyof MountedClaim>;

/** A volume that Gantry did not provision has no limit but that of its file system. */
function ofFileSystem(fileSystem: FileSystemUsage): Amounts {
  const { capacityBytes, availableBytes, inodes, inodesFree } = fileSystem;
  return { ...fileSystem, usedBytes: capacityBytes - availableBytes, inodesUsed: inodes - inodesFree };
}

/** Returns the usage of a volume in a disk image. The file system's own overhead does not count as capacity. */
export function imageUsage(fileSystem: FileSystemUsage, capacityBytes: number): Amounts {
  const availableBytes = Math.min(fileSystem.availableBytes, capacityBytes);
  return ofFileSystem({ ...fileSystem, capacityBytes, availableBytes });
}

/** A directory is full at its own capacity, or earlier if the file system that it shares is full. */
function ofDirectory(fileSystem: FileSystemUsage, capacityBytes: number, used: DiskUsage): Amounts {
  const { usedBytes, inodes: inodesUsed } = used;
  const availableBytes = Math.min(fileSystem.availableBytes, Math.max(0, capacityBytes - usedBytes));
  return { ...fileSystem, capacityBytes, availableBytes, usedBytes, inodesUsed };
}

function keyOf({ namespace, claim }: MountedClaim): string {
  return `${namespace}/${claim}`;
}

/** Returns the claims of the tasks that have a running container. Tasks can share a claim. */
function mountedClaims(records: readonly TaskRecord[]): Map<string, MountedClaim> {
  const claims = records
    .filter(({ containers }) => containers.some(({ life }) => life.state === 'running'))
    .flatMap(({ task: { metadata, spec } }) =>
      Object.entries(spec.claimPaths ?? {}).map(([claim, path]) => ({
        namespace: metadata.namespace ?? '',
        claim,
        path,
      })),
    );
  return new Map(claims.map((claim) => [keyOf(claim), claim]));
}

const families: readonly [name: string, field: keyof Amounts, help: string][] = [
  ['capacity_bytes', 'capacityBytes', 'Capacity of the volume in bytes.'],
  ['available_bytes', 'availableBytes', 'Number of bytes that are available in the volume.'],
  ['used_bytes', 'usedBytes', 'Number of bytes that are used in the volume.'],
  ['inodes', 'inodes', 'Number of inodes of the file system that holds the volume.'],
  ['inodes_free', 'inodesFree', 'Number of free inodes of the file system that holds the volume.'],
  ['inodes_used', 'inodesUsed', 'Number of inodes that are used in the volume.'],
];

export function claimMetrics(claims: readonly ClaimStats[]): string {
  return joinMetrics(
    ...families.map(([name, field, help]) =>
      metric(
        `kubelet_volume_stats_${name}`,
        'gauge',
        claims.map((stats) => [
          { namespace: stats.namespace, persistentvolumeclaim: stats.claim },
          stats[field],
        ]),
        help,
      ),
    ),
  );
}
