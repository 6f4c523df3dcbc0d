/**
 * Decides which overcommitted task to evict. An overcommitted task uses capacity that regular tasks have
 * requested but are not using. It is evicted when the regular tasks need that capacity. Pure functions.
 *
 * Memory must be freed in advance, because an eviction takes time. The agent estimates how much more memory
 * the regular tasks will use by the time an eviction finishes. If free memory would then fall below a
 * configured minimum, the agent evicts a task.
 *
 * CPU need not be freed in advance, because cgroup weights favor the regular tasks. An overcommitted task is
 * evicted only if it has been starved of CPU for a long time. The eviction lets it run on another node.
 *
 * Tasks in the lowest priority band are evicted first. Within a band, tasks that exceed their request come
 * first. Among those, the agent prefers the task that frees enough memory and loses the least work.
 */
import { bandRank } from '../../api/kinds/scheduling/priority-bands.ts';
import { formatMebibytes, formatMilliCpu } from '../../api/meta/quantity.ts';

export interface OvercommitTask {
  uid: string;
  priority: number;
  requestedMemoryBytes: number;
  memoryBytes: number;
  /** The CPU time that the task has used, as a measure of the work that eviction would lose. */
  workNanos: number;
  isEnding: boolean;
}

export interface MemoryView {
  atMs: number;
  /** The free memory available to tasks on the node. */
  leftBytes: number;
  /**
   * `ownersBytes` is the total memory usage of the node's regular tasks, and `requestedBytes` is their total
   * memory request. Neither includes overcommitted tasks, which run on capacity that regular tasks request
   * but do not use.
   */
  ownersBytes: number;
  requestedBytes: number;
}

export interface ReclaimEviction {
  uid: string;
  graceSeconds: number;
  message: string;
}

/** The expected time for an evicted task to exit and release its memory. */
const endingSeconds = 5;

export function evictionForMemory(
  now: MemoryView,
  {
    before,
    overcommitted,
    reserveBytes,
  }: { before?: MemoryView; overcommitted: readonly OvercommitTask[]; reserveBytes: number },
): ReclaimEviction | undefined {
  const coming = overcommitted
    .filter(({ isEnding }) => isEnding)
    .reduce((sum, one) => sum + one.memoryBytes, 0);
  // Estimate how much more memory the regular (not overcommitted) tasks will need before an eviction can
  // finish. The estimate is capped at what they have requested but not yet used. If they exceed their
  // requests, the excess has to fit in `reserveBytes`, the memory that the node keeps free.
  const owed = Math.max(0, now.requestedBytes - now.ownersBytes);
  const growing = Math.min(owed, growthOf(now, before) * endingSeconds);
  const lackBytes = reserveBytes + growing - now.leftBytes - coming;
  const [first] = lackBytes > 0 ? ranked(overcommitted, lackBytes) : [];
  if (!first) return undefined;
  const left = formatMebibytes(Math.max(0, now.leftBytes));
  return {
    uid: first.uid,
    graceSeconds: now.leftBytes < reserveBytes / 2 ? 0 : endingSeconds,
    message: `the task was evicted because it ran on memory that other tasks had reserved but were not using, and they now need it; the node had ${left} of memory left, and the task used ${formatMebibytes(first.memoryBytes)}`,
  };
}

/**
 * Returns how fast the memory usage of the regular (not overcommitted) tasks is growing, in bytes per second.
 */
function growthOf(now: MemoryView, before: MemoryView | undefined): number {
  const seconds = before ? (now.atMs - before.atMs) / 1000 : 0;
  return before && seconds > 0 ? Math.max(0, now.ownersBytes - before.ownersBytes) / seconds : 0;
}

/** A task is not worth evicting if it uses less than this fraction of the memory that must be freed. */
const worthwhile = 0.02;

function ranked(guests: readonly OvercommitTask[], lackBytes: number): OvercommitTask[] {
  const isOver = ({ memoryBytes, requestedMemoryBytes }: OvercommitTask): boolean =>
    memoryBytes > requestedMemoryBytes;
  const isEnough = ({ memoryBytes }: OvercommitTask): boolean => memoryBytes >= lackBytes;
  return guests
    .filter(({ isEnding, memoryBytes }) => !isEnding && memoryBytes >= lackBytes * worthwhile)
    .sort(
      (a, b) =>
        bandRank(b.priority) - bandRank(a.priority) ||
        Number(isOver(b)) - Number(isOver(a)) ||
        Number(isEnough(b)) - Number(isEnough(a)) ||
        (isEnough(a) ? a.workNanos - b.workNanos : b.memoryBytes - a.memoryBytes) ||
        (a.uid < b.uid ? -1 : 1),
    );
}

export interface CpuView {
  atMs: number;
  /** The node's allocatable CPU minus the usage of the regular (not overcommitted) tasks. */
  leftMilli: number;
  /** The total CPU request of the tasks that run on overcommitted capacity. */
  requestedMilli: number;
}

/**
 * Tasks that run on overcommitted capacity count as starved when less than this fraction of their CPU request
 * is available.
 */
const starvingShare = 0.1;
const starvingMs = 5 * 60_000;

/**
 * Returns the time at which the tasks that run on overcommitted capacity began to be starved of CPU. Returns
 * undefined if they are not starved.
 */
export function starvingSince(now: CpuView, since: number | undefined): number | undefined {
  return now.leftMilli < now.requestedMilli * starvingShare ? (since ?? now.atMs) : undefined;
}

export function evictionForCpu(
  now: CpuView,
  { since, overcommitted }: { since: number | undefined; overcommitted: readonly OvercommitTask[] },
): ReclaimEviction | undefined {
  if (since === undefined || now.atMs - since < starvingMs) return undefined;
  const [first] = ranked(overcommitted, 0);
  if (!first) return undefined;
  const left = formatMilliCpu(Math.max(0, Math.round(now.leftMilli)));
  const message = `the task ran on CPU that other tasks had reserved but were not using, and those tasks now need it; almost no spare CPU was available for ${starvingMs / 60_000} minutes (currently ${left})`;
  return { uid: first.uid, graceSeconds: 30, message };
}
