/**
 * Collects the garbage of an idle process. V8 does not collect a heap that is below its floor
 * (`--initial-old-space-size`), so lease renewals alone would slowly fill it with garbage (design 0092).
 *
 * Invariant: a busy process is never paused, and one with many live objects at most once after each busy period.
 */
import { getHeapSpaceStatistics } from 'node:v8';
import { backgroundClock, type Clock } from './clock.ts';
import { Loop } from './loop.ts';
import { stderrLogger } from './stderr-logger.ts';

export interface CollectedProcess {
  /** Returns the CPU time that the process has used so far. */
  cpuMs(): number;
  /** Returns the size of the objects in V8's old space, including garbage. */
  oldSpaceBytes(): number;
  youngBytes(): number;
  collect(): void;
  /** Collects only the young generation, which then reuses its first pages. */
  scavenge(): void;
  /** Compacts the heap, and returns its free pages to the system. This takes longer than `collect`. */
  shrink(): void;
}

const intervalMs = 10_000;
/** A process is idle if it used less than this fraction of a core during the last interval. */
const idleCpuShare = 0.05;
/** The idle time before a collection. Collecting in a short lull would slow down the next burst of requests. */
const minIdleMs = 5 * 60_000;
/** Work within this time belongs to the start of the process. Its garbage is collected if the process is then idle. */
const startupMs = 35_000;
const minGrowthBytes = 4 * 2 ** 20;
/** V8 would let garbage fill the API server's young generation, which has a floor of twice 16 MiB. */
const maxYoungBytes = 2 ** 20;
/** Above the highest heap floor, V8 collects the garbage without help. */
const maxHeapBytes = 160 * 2 ** 20;
/** A collection pauses the process for a time that grows with the live objects. */
const maxLiveBytes = 64 * 2 ** 20;

/** Returns the loop that collects the garbage of `target`. The caller starts it. */
export function idleCollector(target: CollectedProcess, clock: Clock): Loop {
  let lastCpuMs = 0;
  const startedAtMs = clock.monotonicMs() + startupMs;
  let idleFromMs = startedAtMs;
  let liveBytes = 0;
  const step = async (): Promise<void> => {
    const [cpuMs, bytes] = [target.cpuMs(), target.oldSpaceBytes()];
    const [nowMs, isBusy] = [clock.monotonicMs(), cpuMs - lastCpuMs >= idleCpuShare * intervalMs];
    // After a busy period, the live size is unknown, and V8 may hold free pages although the heap has not grown.
    if (isBusy && nowMs >= startedAtMs) [idleFromMs, liveBytes] = [nowMs + minIdleMs, 0];
    lastCpuMs = cpuMs;
    liveBytes = Math.min(liveBytes, bytes);
    if (nowMs < idleFromMs || bytes > maxHeapBytes || liveBytes > maxLiveBytes) return;
    if (bytes - liveBytes < minGrowthBytes) {
      if (target.youngBytes() >= maxYoungBytes) target.scavenge();
      return;
    }
    target.collect();
    // Shrink only once in an idle period, because that also discards the compiled code of the periodic work.
    if (liveBytes === 0 && target.oldSpaceBytes() <= maxLiveBytes) target.shrink();
    [liveBytes, lastCpuMs] = [target.oldSpaceBytes(), target.cpuMs()];
  };
  return new Loop({ name: 'idle-collector', step, intervalMs, clock, logger: stderrLogger });
}

/** Runs the collector until this process exits. Does nothing unless Node.js was started with `--expose-gc`. */
export function collectWhenIdle(): void {
  const { gc } = globalThis;
  if (!gc) return;
  // V8 keeps the pages that an ordinary collection frees.
  const shrink = (): void => gc({ type: 'major', execution: 'sync', flavor: 'last-resort' });
  const target: CollectedProcess = {
    cpuMs: ownCpuMs,
    oldSpaceBytes: () => usedBytes('old_space'),
    youngBytes: () => usedBytes('new_space'),
    collect: () => gc(),
    scavenge: () => gc({ type: 'minor', execution: 'sync' }),
    shrink,
  };
  idleCollector(target, backgroundClock).start();
}

export function ownCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

function usedBytes(name: string): number {
  return getHeapSpaceStatistics().find((space) => space.space_name === name)?.space_used_size ?? 0;
}
