/**
 * Decides which pressure conditions a node has and which task to evict. Has no side effects: it takes
 * resource measurements and the previous state, and returns a decision and the next state.
 *
 * Tasks are ranked for eviction by these criteria, in order. The last three are the same as in the kubelet.
 * - Tasks on overcommitted capacity (requested by other tasks, but unused) come first.
 * - Then the lowest priority band: best-effort, batch, production, monitoring.
 * - Then tasks that use more than they request.
 * - Then the lowest priority.
 * - Then the task that exceeds its request the most.
 *
 * Unlike the kubelet, the agent does not evict a task for disk pressure if that would free almost nothing.
 *
 * Only one task is evicted at a time. The next eviction happens only if the pressure remains after that task
 * has exited. The exception is a hard eviction threshold: the agent then does not wait for terminating tasks,
 * and ranks them together with the others. If it picks a terminating task, that task loses its grace period.
 */
import { bandRank } from '../../api/kinds/scheduling/priority-bands.ts';
import { formatBytes } from '../../api/meta/quantity.ts';
import { amountOf, amountText, type Signal, type Threshold } from './thresholds.ts';

/** The available amount and the total capacity of the resource behind an eviction signal. */
export interface Observation {
  available: number;
  capacity: number;
}

export interface Candidate {
  uid: string;
  priority: number;
  requestedMemoryBytes: number;
  memoryBytes: number;
  requestedDiskBytes: number;
  diskBytes: number;
  inodes: number;
  processes: number;
  /** Whether the task is already terminating and within its grace period. */
  isEnding?: boolean;
  /** Whether the task runs on reclaimed resources, which other tasks have reserved but are not using. */
  usesReclaimed?: boolean;
  /** Positive for builders and deployers. When memory is short, the task with the highest value goes first. */
  expendability?: number;
}

/** The state carried from one eviction check to the next. */
export interface EvictionState {
  /**
   * For each eviction threshold that is currently crossed, the time at which it was first crossed. The key is
   * the threshold formatted as a string.
   */
  since: ReadonlyMap<string, number>;
  /** The time at which each pressure condition was last observed. */
  lastSeen: ReadonlyMap<Pressure, number>;
  /** Whether a task was evicted for the current disk pressure. Its replacement could fill the disk again. */
  hasEvictedForDisk?: boolean;
}

export type Pressure = 'MemoryPressure' | 'DiskPressure' | 'PIDPressure';

export interface EvictionOrder {
  uid: string;
  /**
   * The grace period for the evicted task: 0 for a hard threshold, or undefined to use the task's own grace
   * period.
   */
  graceSeconds: 0 | undefined;
  message: string;
}

export interface Decision {
  memory: EvictionState;
  /** The active pressure conditions, each with a human-readable message. */
  pressures: Map<Pressure, string>;
  /** Whether to try freeing disk space before evicting any task. */
  reclaimDisk: boolean;
  evict?: EvictionOrder;
}

export interface EvictionView {
  observations: Partial<Record<Signal, Observation>>;
  thresholds: readonly Threshold[];
  tasks: readonly Candidate[];
  /**
   * Set if the most recently evicted task has not exited yet. The value tells how that task is being stopped:
   * - `'at once'`: it is being killed without a grace period.
   * - `'in time'`: it is terminating gracefully.
   */
  leaving?: 'at once' | 'in time' | undefined;
  /**
   * Whether disk pressure may lead to an eviction now. The agent first tries to free disk space without
   * evicting, and then measures the tasks' disk usage again. This field is true for a short time after both
   * steps are done.
   */
  isDiskReclaimed: boolean;
  /** How long a pressure condition stays set after it was last observed, to prevent flapping. */
  transitionMs: number;
  nowMs: number;
}

export const initialEvictionState: EvictionState = { since: new Map(), lastSeen: new Map() };

const pressureOf: Record<Signal, Pressure> = {
  'memory.available': 'MemoryPressure',
  'nodefs.available': 'DiskPressure',
  'nodefs.inodesFree': 'DiskPressure',
  'imagefs.available': 'DiskPressure',
  'pid.available': 'PIDPressure',
};
/**
 * When several eviction thresholds are met at once, the agent handles their signals in this order. Regardless
 * of this order, it handles hard thresholds before soft ones.
 */
const urgency: readonly Signal[] = [
  'memory.available',
  'nodefs.available',
  'imagefs.available',
  'nodefs.inodesFree',
  'pid.available',
];

export function decideEviction(view: EvictionView, before: EvictionState): Decision {
  const { thresholds, nowMs, transitionMs } = view;
  const met = thresholds.filter((threshold) => isMet(threshold, view, before));
  const since = new Map(
    met.map((threshold) => [keyOf(threshold), before.since.get(keyOf(threshold)) ?? nowMs]),
  );
  const due = met.filter(({ graceMs = 0, ...rest }) => nowMs - (since.get(keyOf(rest)) ?? nowMs) >= graceMs);
  const lastSeen = new Map(before.lastSeen);
  for (const { signal } of due) lastSeen.set(pressureOf[signal], nowMs);
  for (const [pressure, seenMs] of lastSeen) if (nowMs - seenMs > transitionMs) lastSeen.delete(pressure);
  if (!before.hasEvictedForDisk && hasAmpleDisk(view, met)) lastSeen.delete('DiskPressure');
  const pressures = new Map(
    [...lastSeen.keys()].map((pressure) => [pressure, reasonFor(pressure, due, view)]),
  );
  const { evictedFor, ...chosen } = action(due, view);
  const hasEvictedForDisk =
    lastSeen.has('DiskPressure') && (before.hasEvictedForDisk || evictedFor === 'DiskPressure');
  return { memory: { since, lastSeen, hasEvictedForDisk }, pressures, ...chosen };
}

const isDisk = ({ signal }: Threshold): boolean => pressureOf[signal] === 'DiskPressure';

/** Reports whether the disk is so far above its thresholds that its condition will not flap. */
function hasAmpleDisk({ thresholds, observations }: EvictionView, met: readonly Threshold[]): boolean {
  const isAmple = ({ signal, less }: Threshold): boolean => {
    const observed = observations[signal];
    return !observed || observed.available >= 1.5 * amountOf(less, observed.capacity);
  };
  return !met.some(isDisk) && thresholds.filter(isDisk).every(isAmple);
}

/**
 * Returns whether available resources are below an eviction threshold. A threshold that was already crossed
 * stays crossed until the available amount reaches the threshold plus its minimum reclaim amount.
 */
function isMet(threshold: Threshold, { observations }: EvictionView, before: EvictionState): boolean {
  const observed = observations[threshold.signal];
  if (!observed) return false;
  const wasMet = before.since.has(keyOf(threshold));
  const more = wasMet && threshold.minReclaim ? amountOf(threshold.minReclaim, observed.capacity) : 0;
  return observed.available < amountOf(threshold.less, observed.capacity) + more;
}

function action(
  due: readonly Threshold[],
  view: EvictionView,
): Pick<Decision, 'reclaimDisk' | 'evict'> & { evictedFor?: Pressure } {
  const reclaimDisk = due.some(isDisk) && !view.isDiskReclaimed;
  const ready = due.filter((threshold) => !(isDisk(threshold) && reclaimDisk));
  const byUrgency = [...ready].sort(
    (a, b) =>
      Number(a.graceMs !== undefined) - Number(b.graceMs !== undefined) ||
      urgency.indexOf(a.signal) - urgency.indexOf(b.signal),
  );
  // A full disk that no task can relieve must not hide a shortage of another resource.
  const worst = byUrgency.find((threshold) => worthEvicting(threshold, view).length > 0);
  if (!worst) return { reclaimDisk };
  const isHard = worst.graceMs === undefined;
  const mustWait = isHard ? view.leaving === 'at once' : view.leaving !== undefined;
  const tasks = worthEvicting(worst, view).filter(({ isEnding }) => isHard || !isEnding);
  const victim = mustWait ? undefined : rank(tasks, worst.signal)[0];
  if (!victim) return { reclaimDisk };
  const graceSeconds = isHard ? 0 : undefined;
  const message = `${shortageMessage(worst, view)}; the task used ${usedText(victim, worst.signal)}`;
  return {
    reclaimDisk,
    evict: { uid: victim.uid, graceSeconds, message },
    evictedFor: pressureOf[worst.signal],
  };
}

/** A task that uses this much of the disk is worth evicting, however large the disk is. */
const significantDiskBytes = 100 * 1024 ** 2;

/**
 * Returns the tasks whose eviction would relieve the shortage. For the disk, a task must use 1% of the threshold's
 * amount. Persistent volumes do not count, because they stay on the node.
 */
function worthEvicting(threshold: Threshold, { tasks, observations }: EvictionView): readonly Candidate[] {
  if (!isDisk(threshold)) return tasks;
  const { signal, less } = threshold;
  const [used] = measures[signal];
  const least = Math.min(amountOf(less, observations[signal]?.capacity ?? 0) / 100, significantDiskBytes);
  return tasks.filter((task) => used(task) >= least);
}

/** Sorts tasks in eviction order, with the first victim first. */
export function rank(tasks: readonly Candidate[], signal: Signal): Candidate[] {
  const [used, requested] = measures[signal];
  const over = (task: Candidate): number => used(task) - requested(task);
  return [...tasks].sort(
    (a, b) =>
      Number(b.usesReclaimed ?? false) - Number(a.usesReclaimed ?? false) ||
      (signal === 'memory.available' ? (b.expendability ?? 0) - (a.expendability ?? 0) : 0) ||
      bandRank(b.priority) - bandRank(a.priority) ||
      Number(over(b) > 0) - Number(over(a) > 0) ||
      a.priority - b.priority ||
      over(b) - over(a) ||
      (a.uid < b.uid ? -1 : 1),
  );
}

type Measure = (task: Candidate) => number;
const disk: [Measure, Measure] = [
  ({ diskBytes }) => diskBytes,
  ({ requestedDiskBytes }) => requestedDiskBytes,
];
/**
 * Maps each eviction signal to two functions. The first returns how much of the signal's resource a task
 * uses. The second returns how much the task requested.
 */
const measures: Record<Signal, [Measure, Measure]> = {
  'memory.available': [({ memoryBytes }) => memoryBytes, ({ requestedMemoryBytes }) => requestedMemoryBytes],
  'nodefs.available': disk,
  'imagefs.available': disk,
  'nodefs.inodesFree': [({ inodes }) => inodes, () => 0],
  'pid.available': [({ processes }) => processes, () => 0],
};

function reasonFor(pressure: Pressure, due: readonly Threshold[], view: EvictionView): string {
  const now = due.find(({ signal }) => pressureOf[signal] === pressure);
  return now
    ? shortageMessage(now, view)
    : "an eviction threshold for this resource was met recently; the condition clears once no threshold has been met for the agent's --eviction-pressure-transition-seconds";
}

/**
 * Describes a crossed eviction threshold, with its signal, the available amount and the threshold's value.
 */
function shortageMessage({ signal, less }: Threshold, { observations }: EvictionView): string {
  const available = observations[signal]?.available ?? 0;
  const limit = 'units' in less ? inUnits(signal, less.units) : amountText(less);
  return `the node was low on ${signal}: ${inUnits(signal, available)} is left, less than the eviction threshold of ${limit}`;
}

function usedText(task: Candidate, signal: Signal): string {
  const [used, requested] = measures[signal];
  return `${inUnits(signal, used(task))} and had requested ${inUnits(signal, requested(task))}`;
}

const kibibyte = 1024;

function inUnits(signal: Signal, amount: number): string {
  if (signal === 'pid.available' || signal === 'nodefs.inodesFree') return `${Math.floor(amount)}`;
  return formatBytes(Math.floor(amount / kibibyte) * kibibyte);
}

function keyOf({ signal, less }: Pick<Threshold, 'signal' | 'less'>): string {
  return `${signal}<${amountText(less)}`;
}
