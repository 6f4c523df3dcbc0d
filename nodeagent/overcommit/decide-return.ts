/**
 * Which lent task has to end, when the owners of its room want it. Pure.
 *
 * Memory has to be free before an owner needs it: what is left, less what the owners will have taken by the time a
 * task has ended, must not fall below the reserve. CPU comes back at once, by the weights of the groups: a task ends
 * only when it has had next to none for long, so that it can go on elsewhere.
 *
 * First goes the lowest band, in it who has more than it asked for, then whose end costs the least work and is enough.
 */
import { bandRank } from '../../api/kinds/scheduling/priority-bands.ts';
import { formatMebibytes, formatMilliCpu } from '../../api/meta/quantity.ts';

export interface Guest {
  uid: string;
  priority: number;
  requestedMemoryBytes: number;
  memoryBytes: number;
  /** CPU time it has used: what is lost with it. */
  workNanos: number;
  isEnding: boolean;
}

export interface MemoryView {
  atMs: number;
  /** Of the node, for all tasks. */
  leftBytes: number;
  /** What all tasks but the lent ones use, and request. */
  ownersBytes: number;
  requestedBytes: number;
}

export interface Return {
  uid: string;
  graceSeconds: number;
  message: string;
}

/** So long it takes until a task that is told to end has given back its memory. */
const endingSeconds = 5;

export function returnMemory(
  now: MemoryView,
  { before, guests, reserveBytes }: { before?: MemoryView; guests: readonly Guest[]; reserveBytes: number },
): Return | undefined {
  const coming = guests.filter(({ isEnding }) => isEnding).reduce((sum, one) => sum + one.memoryBytes, 0);
  // Beyond what they request nothing is kept for them but the reserve.
  const owed = Math.max(0, now.requestedBytes - now.ownersBytes);
  const growing = Math.min(owed, growthOf(now, before) * endingSeconds);
  const lackBytes = reserveBytes + growing - now.leftBytes - coming;
  const [first] = lackBytes > 0 ? ranked(guests, lackBytes) : [];
  if (!first) return undefined;
  const left = formatMebibytes(Math.max(0, now.leftBytes));
  return {
    uid: first.uid,
    graceSeconds: now.leftBytes < reserveBytes / 2 ? 0 : endingSeconds,
    message: `it ran on memory that other tasks reserve, and they want it back: ${left} was left on the node, and the task used ${formatMebibytes(first.memoryBytes)}`,
  };
}

/** Bytes a second. */
function growthOf(now: MemoryView, before: MemoryView | undefined): number {
  const seconds = before ? (now.atMs - before.atMs) / 1000 : 0;
  return before && seconds > 0 ? Math.max(0, now.ownersBytes - before.ownersBytes) / seconds : 0;
}

/** Who has less than this part of what is lacking would end for nothing. */
const worthwhile = 0.02;

function ranked(guests: readonly Guest[], lackBytes: number): Guest[] {
  const isOver = ({ memoryBytes, requestedMemoryBytes }: Guest): boolean =>
    memoryBytes > requestedMemoryBytes;
  const isEnough = ({ memoryBytes }: Guest): boolean => memoryBytes >= lackBytes;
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
  /** What tasks may have, less what all but the lent ones use. */
  leftMilli: number;
  /** What the lent ones request. */
  requestedMilli: number;
}

/** Less than this part of what they request is next to none. */
const starvingShare = 0.1;
const starvingMs = 5 * 60_000;

/** Since when lent tasks have had next to no cpu; undefined: they have some. */
export function starvingSince(now: CpuView, since: number | undefined): number | undefined {
  return now.leftMilli < now.requestedMilli * starvingShare ? (since ?? now.atMs) : undefined;
}

export function returnCpu(
  now: CpuView,
  { since, guests }: { since: number | undefined; guests: readonly Guest[] },
): Return | undefined {
  if (since === undefined || now.atMs - since < starvingMs) return undefined;
  const [first] = ranked(guests, 0);
  if (!first) return undefined;
  const left = formatMilliCpu(Math.max(0, Math.round(now.leftMilli)));
  const message = `it ran on cpu that other tasks reserve, and they use it: for ${starvingMs / 60_000} minutes there was next to none for it (${left} now)`;
  return { uid: first.uid, graceSeconds: 30, message };
}
