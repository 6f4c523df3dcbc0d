/** Reads whole-machine resource usage from /proc. Reports zeros on systems without /proc. */
import { statfs } from 'node:fs/promises';
import { totalmem } from 'node:os';
import { readPolledFile } from '../../lib/polled-file.ts';
import type { GroupUsage } from '../cgroup/cgroups.ts';
import { findMemoryLimit } from './memory-limit.ts';

/** /proc/stat counts in ticks of 10 ms on all supported Linux platforms. */
const nanosPerTick = 10_000_000;

export interface FileSystemUsage {
  capacityBytes: number;
  availableBytes: number;
  inodes: number;
  inodesFree: number;
}

export async function machineUsage(): Promise<GroupUsage> {
  const [stat, meminfo, pids] = await Promise.all([
    read('/proc/stat'),
    read('/proc/meminfo'),
    processCount(),
  ]);
  const bytes = (field: string): number => meminfoBytes(meminfo, field) ?? 0;
  const memoryBytes = bytes('MemTotal') - bytes('MemFree');
  return {
    cpuNanos: busyTicks(stat) * nanosPerTick,
    throttledPeriods: 0,
    memoryBytes,
    workingSetBytes: Math.max(0, memoryBytes - bytes('Inactive(file)')),
    rssBytes: bytes('AnonPages'),
    pids,
    oomKills: 0,
  };
}

// The `gantry` command loads this module on every system.
const memoryLimit = process.platform === 'linux' ? findMemoryLimit() : undefined;

export function totalMemoryBytes(): number {
  return memoryLimit?.bytes ?? totalmem();
}

/**
 * Returns MemAvailable from /proc/meminfo in bytes, or less if the machine's memory limit leaves less. Returns
 * undefined if the system does not report it.
 */
export async function availableMemoryBytes(): Promise<number | undefined> {
  const bytes = meminfoBytes(await read('/proc/meminfo'), 'MemAvailable');
  return memoryLimit ? Math.min(memoryLimit.availableBytes(), bytes ?? Infinity) : bytes;
}

/** Returns the number of processes and threads on the machine. */
export async function processCount(): Promise<number> {
  return Number(/\/(\d+)/.exec(await read('/proc/loadavg'))?.[1] ?? 0);
}

/** The highest pid_max that a 64-bit Linux kernel allows. */
const mostProcesses = 2 ** 22;

/** Returns the maximum number of processes and threads (kernel.pid_max). */
export async function maxProcesses(): Promise<number> {
  return Number((await read('/proc/sys/kernel/pid_max')).trim()) || mostProcesses;
}

export async function fileSystemUsage(path: string): Promise<FileSystemUsage> {
  const { bsize, blocks, bavail, files, ffree } = await statfs(path);
  return {
    capacityBytes: blocks * bsize,
    availableBytes: bavail * bsize,
    inodes: files,
    inodesFree: ffree,
  };
}

/**
 * Sums the busy CPU ticks: user, nice, system, irq, softirq and steal. Guest time is already included in
 * user.
 */
function busyTicks(stat: string): number {
  const fields = /^cpu +(.*)$/m.exec(stat)?.[1]?.split(' ').map(Number) ?? [];
  return [0, 1, 2, 5, 6, 7].reduce((sum, field) => sum + (fields[field] ?? 0), 0);
}

function meminfoBytes(meminfo: string, field: string): number | undefined {
  const [, rest] = `\n${meminfo}`.split(`\n${field}:`);
  return rest === undefined ? undefined : Number.parseInt(rest, 10) * 1024;
}

function read(path: string): Promise<string> {
  return readPolledFile(path).catch(() => '');
}
