/**
 * Measures the resource usage of tasks that run as plain processes, without cgroups. The results are grouped
 * like the cgroup hierarchy: one parent group for all tasks, a group for each task, and a group for each
 * container.
 *
 * Invariant: a group's CPU time never decreases, even when processes and containers exit.
 */
import { type Clock, systemClock } from '../../lib/clock.ts';
import { sumBy } from '../../lib/sum.ts';
import type { Cgroups, GroupUsage } from '../cgroup/cgroups.ts';
import { taskCgroup } from '../hooks/cgroup.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { type ProcessRow, processTable } from './process-table.ts';

export interface ProcessUsageOptions {
  /**
   * The path under which the combined usage of all tasks is reported. It takes the place of the tasks' parent
   * cgroup, because these tasks run without cgroups.
   */
  parent: string;
  records: () => readonly TaskRecord[];
  table?: () => ProcessRow[];
  clock?: Clock;
}

/**
 * How long one read of the process table is reused. The usage sampler queries all tasks and containers in
 * quick succession, so those queries can share a single read.
 */
const sampleReuseMs = 500;
const nothing: GroupUsage = {
  cpuNanos: 0,
  throttledPeriods: 0,
  memoryBytes: 0,
  workingSetBytes: 0,
  rssBytes: 0,
  pids: 0,
  oomKills: 0,
};

export class ProcessUsage implements Pick<Cgroups, 'usage'> {
  readonly #options: Required<ProcessUsageOptions>;
  #groups = new Map<string, GroupUsage>();
  /** Each container's CPU time at the previous sample. */
  #before = new Map<string, number>();
  #queriedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: ProcessUsageOptions) {
    this.#options = { table: processTable, clock: systemClock, ...options };
  }

  usage(path: string): GroupUsage {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#queriedAtMs >= sampleReuseMs) this.#sample();
    this.#queriedAtMs = nowMs;
    return this.#groups.get(path) ?? nothing;
  }

  #sample(): void {
    const { parent, records, table } = this.#options;
    const rows = table();
    const groups = new Map<string, GroupUsage>();
    const before = new Map<string, number>();
    const add = (path: string, { cpuNanos, memoryBytes, pids }: Counted): void => {
      // The CPU total of a node, task or container is cumulative. Start from its total in the previous
      // sample, so that the total still includes processes that have exited.
      const known = groups.get(path) ?? { ...nothing, cpuNanos: this.#groups.get(path)?.cpuNanos ?? 0 };
      const bytes = known.memoryBytes + memoryBytes;
      const memory = { memoryBytes: bytes, workingSetBytes: bytes, rssBytes: bytes };
      groups.set(path, { ...known, ...memory, cpuNanos: known.cpuNanos + cpuNanos, pids: known.pids + pids });
    };
    add(parent, { cpuNanos: 0, memoryBytes: 0, pids: 0 });
    for (const record of records())
      for (const { life } of record.containers) {
        if (life.state !== 'running') continue;
        const { cpuNanos, ...counted } = sumOf(familyOf(life.pid, rows));
        const grown = Math.max(0, cpuNanos - (this.#before.get(life.cid) ?? 0));
        before.set(life.cid, Math.max(cpuNanos, this.#before.get(life.cid) ?? 0));
        const group = taskCgroup({ cgroupParent: parent }, record);
        for (const path of [parent, group, `${group}/${life.cid}`])
          add(path, { ...counted, cpuNanos: grown });
      }
    [this.#groups, this.#before] = [groups, before];
  }
}

interface Counted {
  cpuNanos: number;
  memoryBytes: number;
  pids: number;
}

/** Returns the members of a process group and all their descendants, which may be in other process groups. */
function familyOf(leader: number, rows: readonly ProcessRow[]): ProcessRow[] {
  const family = new Set(rows.filter(({ group }) => group === leader));
  const pids = new Set([...family].map(({ pid }) => pid));
  for (let before = -1; before < family.size;) {
    before = family.size;
    for (const row of rows)
      if (pids.has(row.parent)) {
        family.add(row);
        pids.add(row.pid);
      }
  }
  return [...family];
}

function sumOf(rows: readonly ProcessRow[]): Counted {
  // Report at least 1 ns of CPU time for a running process, because the usage sampler takes zero to mean that
  // the cgroup was deleted.
  const cpuNanos = (rows.length > 0 ? 1 : 0) + sumBy(rows, (row) => row.cpuNanos);
  return { cpuNanos, memoryBytes: sumBy(rows, (row) => row.memoryBytes), pids: rows.length };
}
