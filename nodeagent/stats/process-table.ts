/** The processes of the machine, as far as they are needed to tell what a group of them uses. */
// Not execa: the call is synchronous, so execa could not be loaded on first use.
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { procStatSync } from '../../lib/proc-stat.ts';
import { readIfThere } from '../cgroup/group-files.ts';
import { toolEnvironment } from '../command.ts';

export interface ProcessRow {
  pid: number;
  parent: number;
  /** Pid of the leader of its process group. */
  group: number;
  /** Its own, and that of its children that have ended. */
  cpuNanos: number;
  memoryBytes: number;
}

const nanosPerSecond = 1e9;
/** /proc counts in hundredths of a second wherever Linux runs on what we support. */
const nanosPerTick = nanosPerSecond / 100;

/** Synchronous, as all reading of counters is. */
export function processTable(): ProcessRow[] {
  if (process.platform === 'linux')
    return readdirSync('/proc').flatMap((name) => (/^\d+$/.test(name) ? fromProc(name) : []));
  const env = toolEnvironment;
  return psRows(execFileSync('ps', ['-A', '-o', 'pid=,ppid=,pgid=,rss=,time='], { encoding: 'utf8', env }));
}

/** Nothing for one that is gone by now. */
function fromProc(pid: string): ProcessRow[] {
  const stat = procStatSync(Number(pid));
  if (!stat) return [];
  const kilobytes = /^VmRSS:\s+(\d+)/m.exec(readIfThere(`/proc/${pid}/status`))?.[1];
  const memoryBytes = Number(kilobytes ?? 0) * 1024;
  const { parent, group, cpuTicks } = stat;
  return [{ pid: Number(pid), parent, group, cpuNanos: cpuTicks * nanosPerTick, memoryBytes }];
}

/** macOS tells the time as `12:03.45`, hours and days in front where there are any. */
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
