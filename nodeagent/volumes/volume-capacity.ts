/**
 * Enforces the capacity of the local PersistentVolumes that are plain directories, and so have no hard limit. The
 * agent measures their usage once a minute. If a volume exceeds its capacity, the agent evicts the tasks that can
 * write to it. An emptyDir that exceeds its `sizeLimit` is handled in the same way. The volume's data is
 * retained, and a restarted task has until the next measurement to free space. Elastic volumes are only
 * measured here (elastic-volumes.ts).
 */
import type { PersistentVolume } from '../../api/kinds/resources.ts';
import { isElastic } from '../../api/kinds/storage/elastic-volume.ts';
import { isProvisioned } from '../../api/kinds/storage/volume-names.ts';
import { formatBytes, resourceAmounts } from '../../api/meta/quantity.ts';
import { type DiskUsage, diskUsage } from '../stats/disk-usage.ts';
import { type Eviction, liveCid, type TaskRecord } from '../task/task-record.ts';
import { writtenClaims } from './claim-users.ts';
import { hasImage } from './volume-image.ts';

export interface MountedVolumes {
  /** Returns the PersistentVolume whose directory has this path on the node. */
  volumeAt: (path: string) => PersistentVolume | undefined;
  records: () => readonly TaskRecord[];
  evict: (uid: string, eviction: Eviction) => void;
  /** The paths of further volumes to measure, although no task writes to them. */
  unmeasured?: readonly string[];
  signal: AbortSignal;
}

/** Returns the usage of the directories that it measured, by path. */
export async function enforceCapacity({
  volumeAt,
  records,
  evict,
  unmeasured = [],
  signal,
}: MountedVolumes): Promise<Map<string, DiskUsage>> {
  const written = records().flatMap(writtenVolumes);
  const directories: string[] = [];
  for (const path of new Set([...written.map(({ path }) => path), ...unmeasured])) {
    const volume = volumeAt(path);
    if (volume && isProvisioned(volume) && !(await hasImage(path))) directories.push(path);
  }
  const usage = await diskUsage(directories, signal);
  for (const { uid, claim, path } of written) {
    const volume = volumeAt(path);
    if (!volume || isElastic(volume)) continue;
    const { storage = '0' } = volume.spec.capacity;
    const [used, capacity] = [
      usage.get(path)?.usedBytes ?? 0,
      resourceAmounts({ memory: storage })['memory'] ?? 0,
    ];
    if (used <= capacity) continue;
    const message = `Usage of the volume of claim "${claim}" exceeds its capacity "${storage}": ${formatBytes(used)}`;
    evict(uid, { reason: 'Evicted', message, isOwnFault: true });
  }
  return usage;
}

/**
 * Returns the task's writable volumes that come from PersistentVolumeClaims. Returns an empty list if the
 * task has no live containers.
 */
function writtenVolumes({
  uid,
  task,
  containers,
}: TaskRecord): { uid: string; claim: string; path: string }[] {
  if (!containers.some((container) => liveCid(container) !== undefined)) return [];
  return writtenClaims({ task }).map(([claim, path]) => ({ uid, claim, path }));
}
