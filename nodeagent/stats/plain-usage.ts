/**
 * What tasks use that are plain processes, which no control group counts. It answers as if there were groups: of all
 * tasks, below that one for each task, and below these one for each container.
 *
 * Invariant: CPU time never goes back, though processes and containers end.
 */
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Cgroups, GroupUsage } from '../cgroup/cgroups.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { type ProcessRow, processTable } from './process-table.ts';

export interface PlainUsageOptions {
  /** What stands for the group of all tasks. */
  parent: string;
  records: () => readonly TaskRecord[];
  table?: () => ProcessRow[];
  clock?: Clock;
}

/** All groups are asked about at once. */
const sameLookMs = 500;
const nothing: GroupUsage = {
  cpuNanos: 0,
  throttledPeriods: 0,
  memoryBytes: 0,
  workingSetBytes: 0,
  rssBytes: 0,
  pids: 0,
  oomKills: 0,
};

export class PlainUsage implements Pick<Cgroups, 'usage'> {
  readonly #options: Required<PlainUsageOptions>;
  #groups = new Map<string, GroupUsage>();
  /** CPU time of containers when last looked at. */
  #before = new Map<string, number>();
  #lookedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: PlainUsageOptions) {
    this.#options = { table: processTable, clock: systemClock, ...options };
  }

  usage(path: string): GroupUsage {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#lookedAtMs >= sameLookMs) this.#look();
    this.#lookedAtMs = nowMs;
    return this.#groups.get(path) ?? nothing;
  }

  #look(): void {
    const { parent, records, table } = this.#options;
    const rows = table();
    const groups = new Map<string, GroupUsage>();
    const before = new Map<string, number>();
    const add = (path: string, { cpuNanos, memoryBytes, pids }: Counted): void => {
      // What has ended has used its time all the same.
      const known = groups.get(path) ?? { ...nothing, cpuNanos: this.#groups.get(path)?.cpuNanos ?? 0 };
      const bytes = known.memoryBytes + memoryBytes;
      const memory = { memoryBytes: bytes, workingSetBytes: bytes, rssBytes: bytes };
      groups.set(path, { ...known, ...memory, cpuNanos: known.cpuNanos + cpuNanos, pids: known.pids + pids });
    };
    add(parent, { cpuNanos: 0, memoryBytes: 0, pids: 0 });
    for (const { uid, containers } of records())
      for (const { life } of containers) {
        if (life.state !== 'running') continue;
        const { cpuNanos, ...counted } = sumOf(familyOf(life.pid, rows));
        const grown = Math.max(0, cpuNanos - (this.#before.get(life.cid) ?? 0));
        before.set(life.cid, Math.max(cpuNanos, this.#before.get(life.cid) ?? 0));
        for (const path of [parent, `${parent}/${uid}`, `${parent}/${uid}/${life.cid}`])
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

/** Its group, and whatever comes from those who are in it: a container's processes have groups of their own. */
function familyOf(leader: number, rows: readonly ProcessRow[]): ProcessRow[] {
  const family = new Set(rows.filter(({ group }) => group === leader));
  const pids = new Set([...family].map(({ pid }) => pid));
  for (let before = -1; before < family.size; ) {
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
  // Who runs has used some, if less than the kernel's clock can tell: with nothing it would be taken for gone.
  const sum = { cpuNanos: rows.length > 0 ? 1 : 0, memoryBytes: 0, pids: rows.length };
  for (const { cpuNanos, memoryBytes } of rows) {
    sum.cpuNanos += cpuNanos;
    sum.memoryBytes += memoryBytes;
  }
  return sum;
}
