/** Processes told apart for certain: a pid alone may be somebody else's by now, pid and start time may not. */
import { procStatSync } from '../../lib/proc-stat.ts';

export interface ProcessId {
  pid: number;
  /** Field 22 of /proc/<pid>/stat, clock ticks since boot; absent where there is no /proc. */
  startTicks?: string;
}

export function identify(pid: number): ProcessId {
  const startTicks = startTicksOf(pid);
  return { pid, ...(startTicks === undefined ? {} : { startTicks }) };
}

/** True while this very process lives; a zombie does not. */
export function isRunning({ pid, startTicks }: ProcessId): boolean {
  if (startTicks !== undefined) return startTicksOf(pid) === startTicks;
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

/** `TERM` or `37`; nothing when it is gone. A negative pid: the whole group it leads. */
export function signalProcess(pid: number, signal: string): void {
  try {
    if (pid !== 0) process.kill(pid, /^\d+$/.test(signal) ? Number(signal) : `SIG${signal}`);
  } catch {
    // It is over.
  }
}

function startTicksOf(pid: number): string | undefined {
  const stat = procStatSync(pid);
  return stat?.state === 'Z' ? undefined : stat?.startTicks;
}
