/** Reads a process's CPU and memory usage from /proc. */

import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';

const ticksPerSecond = 100;

/** Returns the user and system CPU time of all the process's threads, in seconds. */
export function cpuSeconds(pid: number | undefined): number {
  return userAndSystemSeconds(pid, 11);
}

/** Returns the CPU time of the children that have exited and that the process has waited for, in seconds. */
export function childCpuSeconds(pid: number): number {
  return userAndSystemSeconds(pid, 13);
}

function userAndSystemSeconds(pid: number | undefined, index: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  // The command name, in parentheses, may contain any character. `index` counts the fields after it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[index]) + Number(fields[index + 1])) / ticksPerSecond;
}

/** Returns CPU time with nanosecond precision, for short intervals. Counts only threads that still exist. */
export function exactCpuSeconds(pid: number | undefined): number {
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + threadSeconds(pid, thread), 0);
}

export function mainThreadSeconds(pid: number): number {
  return threadSeconds(pid, String(pid));
}

function threadSeconds(pid: number | undefined, thread: string): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10) / 1e9;
}

export function childrenOf(pid: number): number[] {
  const { stdout } = spawnSync('pgrep', ['-P', String(pid)], { encoding: 'utf8' });
  return stdout.split('\n').filter(Boolean).map(Number);
}

/** Returns the CPU time of a process and of its children, such as an API server's workers. */
export function familyCpuSeconds(pid: number): number {
  return [pid, ...childrenOf(pid)].reduce((sum, each) => sum + cpuSeconds(each), childCpuSeconds(pid));
}

/** Returns the process's resident memory, in bytes. */
export function residentBytes(pid: number | undefined): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1]) * 1024;
}

/** Returns the resident memory, with each shared page divided among the processes that use it (PSS). */
export function proportionalBytes(pid: number): number {
  return Number(/^Pss:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1]) * 1024;
}

/** Returns the highest resident memory that the process has had, in bytes. */
export function peakResidentBytes(pid: number | undefined): number {
  return Number(/VmHWM:\s+(\d+) kB/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024;
}
