/** Lists the machine's processes with their CPU and memory usage. */
// This module uses child_process instead of the execa library, so that execa does not have to be loaded at
// startup. Importing execa lazily is not possible here, because the import is asynchronous and this module
// runs its command synchronously.
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { procStatSync } from '../../lib/proc-stat.ts';
import { readIfExists } from '../cgroup/cgroup-files.ts';
import { toolEnvironment } from '../command.ts';

export interface ProcessRow {
  pid: number;
  parent: number;
  /** The process group ID. */
  group: number;
  /** The CPU time of the process and of its exited children. */
  cpuNanos: number;
  memoryBytes: number;
}

const nanosPerSecond = 1e9;
/** /proc reports CPU time in clock ticks. A tick is 10 ms on all supported Linux platforms. */
const nanosPerTick = nanosPerSecond / 100;

/**
 * Lists all processes, from /proc on Linux and from `ps` elsewhere. The call is synchronous, like the agent's
 * other reads of resource usage.
 */
export function processTable(): ProcessRow[] {
  if (process.platform === 'linux')
    return readdirSync('/proc').flatMap((name) => (/^\d+$/.test(name) ? fromProc(name) : []));
  const env = toolEnvironment;
  return psRows(execFileSync('ps', ['-A', '-o', 'pid=,ppid=,pgid=,rss=,time='], { encoding: 'utf8', env }));
}

/** Reads one process from /proc. Returns an empty list if it has exited. */
function fromProc(pid: string): ProcessRow[] {
  const stat = procStatSync(Number(pid));
  if (!stat) return [];
  const kilobytes = /^VmRSS:\s+(\d+)/m.exec(readIfExists(`/proc/${pid}/status`))?.[1];
  const memoryBytes = Number(kilobytes ?? 0) * 1024;
  const { parent, group, cpuTicks } = stat;
  return [{ pid: Number(pid), parent, group, cpuNanos: cpuTicks * nanosPerTick, memoryBytes }];
}

/** Parses `ps` output. macOS prints CPU time as `12:03.45`, preceded by days and hours if there are any. */
export function psRows(text: string): ProcessRow[] {
  return [...text.matchAll(/^ *(\d+) +(\d+) +(\d+) +(\d+) +([\d:.-]+)$/gm)].map(([, ...fields]) => {
    const [pid, parent, group, kilobytes] = fields.map(Number) as [number, number, number, number];
    const time = fields[4] ?? '';
    const [days, clock = ''] = time.includes('-') ? time.split('-') : ['0', time];
    const seconds = clock.split(':').reduce((sum, part) => sum * 60 + Number(part), 0);
    return {
      pid,
      parent,
      group,
      cpuNanos: Math.round((Number(days) * 86_400 + seconds) * nanosPerSecond),
      memoryBytes: kilobytes * 1024,
    };
  });
}
