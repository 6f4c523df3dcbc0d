/** Turns the measurements of one phase of the scale benchmark into tables. */
import type { ChildProcess } from 'node:child_process';
import { cpuSeconds, peakResidentBytes } from '../process-usage.ts';
import { percentile, type Table } from '../table.ts';
import type { Activity } from './agent-process.ts';
import type { CallStats } from './user-load.ts';

export function latencyTable(
  phase: string,
  calls: ReadonlyMap<string, CallStats>,
  agents: readonly Activity[],
): Table {
  const row = (name: string, durationsMs: number[], failed: number | ''): Table['rows'][number] => {
    const sloMs = name.startsWith('LIST') ? 30_000 : 1000;
    const p99 = percentile(durationsMs, 0.99);
    return [
      name,
      durationsMs.length,
      failed,
      percentile(durationsMs, 0.5),
      p99,
      sloMs,
      p99 <= sloMs && !failed ? 'yes' : 'no',
    ];
  };
  return {
    title: `${phase}: latency at the client`,
    columns: ['', 'calls', 'failed', 'p50, ms', 'p99, ms', 'SLO, ms', 'met'],
    rows: [
      row(
        'PUT Lease, by agents',
        agents.flatMap(({ renewalsMs }) => renewalsMs),
        '',
      ),
      ...[...calls].map(([name, { durationsMs, failed }]) => row(name, durationsMs, failed)),
    ],
  };
}

export function trafficTable(phase: string, agents: readonly Activity[]): Table {
  const titles = {
    requests: 'requests',
    connections: 'connection attempts',
    lists: 'relists',
    probes: 'liveness probes',
    statuses: 'status writes of nodes and tasks',
    summaries: 'usage summaries served',
    sliceChanges: 'EndpointSlice changes received',
  };
  const rows = Object.entries(titles).map(([field, title]) => {
    const bySecond = new Map<number, number>();
    for (const each of agents)
      bySecond.set(each.second, (bySecond.get(each.second) ?? 0) + each[field as keyof typeof titles]);
    const total = [...bySecond.values()].reduce((sum, count) => sum + count, 0);
    return [title, total, total / bySecond.size, Math.max(...bySecond.values())];
  });
  return {
    title: `${phase}: traffic of all agents`,
    columns: ['', 'total', 'per second', 'in the busiest second'],
    rows,
  };
}

/** Starts to measure the processes' CPU use. The returned function ends the measurement. */
export function meterProcesses(
  phase: string,
  processes: readonly (readonly [string, ChildProcess])[],
): () => Table {
  const endOf = ({ exitCode, signalCode }: ChildProcess): string | number | null => exitCode ?? signalCode;
  const startMs = performance.now();
  const before = processes.map(([, child]) => (endOf(child) === null ? cpuSeconds(child.pid) : 0));
  return () => ({
    title: `${phase}: processes`,
    columns: ['', 'cores used', 'peak resident memory so far, MiB', 'heap limit, MiB'],
    rows: processes.map(([name, child], at) => {
      if (endOf(child) !== null) return [name, `exited (${endOf(child)})`, '', ''];
      const cores = (1000 * (cpuSeconds(child.pid) - before[at]!)) / (performance.now() - startMs);
      const limit = Number(/--max-old-space-size=(\d+)/.exec(child.spawnargs.join(' '))?.[1]);
      return [name, cores, peakResidentBytes(child.pid) / 1024 ** 2, limit || ''];
    }),
  });
}
