/**
 * Decides which task on reclaimed resources to evict when the tasks that reserved those resources need them
 * back. Pure functions.
 *
 * Memory must be freed in advance: free memory, minus the reserving tasks' expected growth during one
 * eviction, must stay above the reserve. CPU returns immediately through cgroup weights, so a task is evicted
 * only after prolonged starvation, to let it run elsewhere.
 *
 * Eviction order: the lowest priority band, then tasks above their request, then the task that frees enough
 * memory and loses the least work.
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
   * The memory usage of all tasks that do not run on reclaimed resources. `requestedBytes` is their total
   * request.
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
    guests,
    reserveBytes,
  }: { before?: MemoryView; guests: readonly OvercommitTask[]; reserveBytes: number },
): ReclaimEviction | undefined {
  const coming = guests.filter(({ isEnding }) => isEnding).reduce((sum, one) => sum + one.memoryBytes, 0);
  // Anticipate growth only up to the tasks' requests. Beyond that, only the reserve protects them.
  const owed = Math.max(0, now.requestedBytes - now.ownersBytes);
  const growing = Math.min(owed, growthOf(now, before) * endingSeconds);
  const lackBytes = reserveBytes + growing - now.leftBytes - coming;
  const [first] = lackBytes > 0 ? ranked(guests, lackBytes) : [];
  if (!first) return undefined;
  const left = formatMebibytes(Math.max(0, now.leftBytes));
  return {
    uid: first.uid,
    graceSeconds: now.leftBytes < reserveBytes / 2 ? 0 : endingSeconds,
    message: `the task ran on reclaimed memory, which the tasks that reserved it now need: ${left} was left on the node, and the task used ${formatMebibytes(first.memoryBytes)}`,
  };
}

/** Returns how fast the reserving tasks' memory usage is growing, in bytes per second. */
function growthOf(now: MemoryView, before: MemoryView | undefined): number {
  const seconds = before ? (now.atMs - before.atMs) / 1000 : 0;
  return before && seconds > 0 ? Math.max(0, now.ownersBytes - before.ownersBytes) / seconds : 0;
}

/** A task that uses less than this fraction of the shortfall is not worth evicting. */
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
  /** The allocatable CPU minus the usage of all tasks that do not run on reclaimed resources. */
  leftMilli: number;
  /** The total CPU request of the tasks on reclaimed resources. */
  requestedMilli: number;
}

/**
 * Tasks on reclaimed resources are starved when less than this fraction of their CPU request is available.
 */
const starvingShare = 0.1;
const starvingMs = 5 * 60_000;

/**
 * Returns the time since which tasks on reclaimed resources have been starved of CPU, or undefined if they
 * are not starved.
 */
export function starvingSince(now: CpuView, since: number | undefined): number | undefined {
  return now.leftMilli < now.requestedMilli * starvingShare ? (since ?? now.atMs) : undefined;
}

export function evictionForCpu(
  now: CpuView,
  { since, guests }: { since: number | undefined; guests: readonly OvercommitTask[] },
): ReclaimEviction | undefined {
  if (since === undefined || now.atMs - since < starvingMs) return undefined;
  const [first] = ranked(guests, 0);
  if (!first) return undefined;
  const left = formatMilliCpu(Math.max(0, Math.round(now.leftMilli)));
  const message = `the task ran on reclaimed CPU, which the tasks that reserved it are now using: almost none was available for ${starvingMs / 60_000} minutes (${left} now)`;
  return { uid: first.uid, graceSeconds: 30, message };
}
