/** Measures the load of an API server's processes, and decides how many it needs (design 0123). */
import { ownCpuMs } from '../../../lib/idle-collector.ts';

/** A process's load during the last interval. */
export interface Load {
  /** The share of the time in which the event loop was not idle. It includes waiting for a core. */
  busy: number;
  cores: number;
}

export interface Machine {
  cores: number;
  freeBytes: number;
  /** The memory of the primary process. A worker needs about as much, because it has its own watch cache. */
  processBytes: number;
}

export const reportEveryMs = 1000;
const saturated = 0.7;
const underused = 0.3;
/** The number of consecutive reports after which a worker starts or retires. */
const reportsBefore = { start: 5, retirement: 600 };
/** The cores that are left to etcd, the scheduler and the controllers. */
const reservedCores = 2;
/** Each process applies every write to its own cache, so further ones add more work than capacity. */
const maxProcesses = 8;

/** Returns a function that reports this process's load since the previous call. */
export function loadMeter(): () => Load {
  let [loop, cpuMs] = [performance.eventLoopUtilization(), ownCpuMs()];
  let load: Load = { busy: 0, cores: 0 };
  return () => {
    const { utilization, active, idle } = performance.eventLoopUtilization(loop);
    // Calls can come in quick succession, and a short interval says little.
    if (active + idle < reportEveryMs / 2) return load;
    load = { busy: utilization, cores: (ownCpuMs() - cpuMs) / (active + idle) };
    [loop, cpuMs] = [performance.eventLoopUtilization(), ownCpuMs()];
    return load;
  };
}

/** Returns whether a process should hand some of its clients to the others. `all` includes `own`. */
export function isOverloaded(own: Load, all: readonly Load[]): boolean {
  return (
    own.busy > saturated && own.cores * all.length > 1.2 * all.reduce((sum, { cores }) => sum + cores, 0)
  );
}

export function processLimit(cores: number): number {
  return Math.max(1, Math.min(maxProcesses, cores - reservedCores));
}

export class ProcessCount {
  #saturatedReports = 0;
  #underusedReports = 0;

  /** Takes one report of each process, and returns how many processes there should be. */
  next(loads: readonly Load[], { cores, freeBytes, processBytes }: Machine): number {
    const count = loads.length;
    // A process that is busy but gets little CPU time lacks a core, and another process would not help.
    const total = loads.reduce((sum, load) => sum + Math.min(load.busy, load.cores), 0);
    this.#saturatedReports = total > saturated * count ? this.#saturatedReports + 1 : 0;
    this.#underusedReports = total < underused * (count - 1) ? this.#underusedReports + 1 : 0;
    const hasRoom = count < processLimit(cores) && freeBytes > 2 * processBytes + 2 ** 30;
    const grows = hasRoom && this.#saturatedReports >= reportsBefore.start;
    if (!grows && this.#underusedReports < reportsBefore.retirement) return count;
    this.#saturatedReports = this.#underusedReports = 0;
    return grows ? count + 1 : count - 1;
  }
}
