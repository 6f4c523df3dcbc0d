/**
 * Collects the garbage of an idle process. V8 does not collect a heap that is below its floor
 * (`--initial-old-space-size`), so lease renewals alone would slowly fill it with garbage (design 0092).
 *
 * Invariant: a busy process, or one with a large heap, is never paused.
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
  collect(): void;
}

const intervalMs = 30_000;
/** A process is idle if it used less than this fraction of a core during the last interval. */
const idleCpuShare = 0.05;
/** The idle time before a collection. Collecting in a short lull would slow down the next burst of requests. */
const minIdleMs = 5 * 60_000;
const minGrowthBytes = 4 * 2 ** 20;
/** Larger heaps are not collected, because a collection pauses the process for a time that grows with the heap. */
const maxHeapBytes = 64 * 2 ** 20;

/** Returns the loop that collects the garbage of `target`. The caller starts it. */
export function idleCollector(target: CollectedProcess, clock: Clock): Loop {
  let lastCpuMs = 0;
  let idleSinceMs = clock.monotonicMs();
  let liveBytes = 0;
  const step = async (): Promise<void> => {
    const [cpuMs, bytes] = [target.cpuMs(), target.oldSpaceBytes()];
    if (cpuMs - lastCpuMs >= idleCpuShare * intervalMs) idleSinceMs = clock.monotonicMs();
    const isIdle = clock.monotonicMs() - idleSinceMs >= minIdleMs;
    lastCpuMs = cpuMs;
    liveBytes = Math.min(liveBytes, bytes);
    if (!isIdle || bytes > maxHeapBytes || bytes - liveBytes < minGrowthBytes) return;
    target.collect();
    liveBytes = target.oldSpaceBytes();
  };
  return new Loop({ name: 'idle-collector', step, intervalMs, clock, logger: stderrLogger });
}

/** Runs the collector until this process exits. Does nothing unless Node.js was started with `--expose-gc`. */
export function collectWhenIdle(): void {
  const { gc } = globalThis;
  if (gc) idleCollector({ cpuMs: ownCpuMs, oldSpaceBytes, collect: () => gc() }, backgroundClock).start();
}

export function ownCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

function oldSpaceBytes(): number {
  return getHeapSpaceStatistics().find((space) => space.space_name === 'old_space')?.space_used_size ?? 0;
}
