/**
 * Control groups of nodes and tasks, one interface over both versions of the kernel's. Containers' own
 * groups are the runtime's; it makes them below a task's.
 *
 * `path` is absolute inside the hierarchy: `/gantry/<cluster>/<node>/<task uid>`.
 */
import type { GroupLimits } from '../task/limits.ts';

export type { GroupLimits };

export interface GroupUsage {
  /** CPU time used so far. */
  cpuNanos: number;
  throttledPeriods: number;
  memoryBytes: number;
  /** Memory that cannot simply be dropped: without the inactive page cache. */
  workingSetBytes: number;
  /** Memory of the processes themselves, no page cache. */
  rssBytes: number;
  pids: number;
  /** Processes killed for want of memory, so far. */
  oomKills: number;
  /** Read from disks and written to them so far; absent where nobody counts. */
  diskBytes?: number;
  /** Through its own network so far, in and out together; no group knows that. */
  networkBytes?: number;
}

export interface Cgroups {
  readonly version: 1 | 2;
  /** The directory below which all its processes are listed, in files `cgroup.procs`. */
  directory(path: string): string;
  /** Makes the group and its parents, in all hierarchies that carry limits. Existing ones stay. */
  create(path: string): Promise<void>;
  /** Makes a group below one that `create` made. An existing one stays. */
  createBelow(path: string): Promise<void>;
  limit(path: string, limits: GroupLimits): Promise<void>;
  /** Bytes a second that the group may read from the disk (`254:0`), and may write. Throws what the kernel says. */
  limitDisk(path: string, disk: string, bytesPerSecond: number): Promise<void>;
  /** Cores its processes run on, `0-3`; undefined when it has none, or no cpuset controller. */
  cpus(path: string): string | undefined;
  setCpus(path: string, cpus: string): Promise<void>;
  /** Zeros when there is no such group. */
  usage(path: string): GroupUsage;
  /** Kills every process in the group and below it; resolves when none is left, throws when some cannot be killed. */
  killAll(path: string): Promise<void>;
  /** Removes the group and all below it from every hierarchy. It must be empty of processes. */
  remove(path: string): Promise<void>;
  /** Removes the group from the hierarchies where nothing is below it. */
  removeIfEmpty(path: string): Promise<void>;
}
