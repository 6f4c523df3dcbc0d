/**
 * Measures whether a container waits for CPU, to explain a probe that times out. The scheduler's statistics of each
 * thread serve with both versions of cgroups and without any, and also show the waits that a CPU limit causes.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { tryOrUndefined } from '../../lib/errors.ts';
import { readIfExists } from '../cgroup/cgroup-files.ts';

interface ThreadTimes {
  isRunnable: boolean;
  runningMs: number;
  waitingMs: number;
  timeSlices: number;
}

/** The reads are synchronous, so a container with very many threads must not stall the agent. */
const maxThreads = 128;

/**
 * Starts to measure a process, its descendants, and the members of its cgroup, which include the commands of probes.
 * The returned function takes the time since then, and reports whether a thread has waited for most of it.
 */
export function measureCpuWait(pid: number, cgroupDirectory?: string): (elapsedMs: number) => boolean {
  const members = cgroupDirectory ? pidsIn(join(cgroupDirectory, 'cgroup.procs')) : [];
  const before = threadsOf(new Set([`${pid}`, ...members])).map((path) => ({ path, first: timesOf(path) }));
  return (elapsedMs) =>
    before.some(({ path, first }) => waitedMs(first, timesOf(path), elapsedMs) > elapsedMs / 2);
}

function waitedMs(first: ThreadTimes, last: ThreadTimes, elapsedMs: number): number {
  // The kernel counts a wait only when it ends, so the counter misses that of a thread which got no turn at all.
  const hadNoTurn = first.isRunnable && last.isRunnable && first.timeSlices === last.timeSlices;
  return hadNoTurn ? elapsedMs - (last.runningMs - first.runningMs) : last.waitingMs - first.waitingMs;
}

function threadsOf(pids: Set<string>): string[] {
  const threads: string[] = [];
  for (const pid of pids)
    for (const path of threadsOfProcess(pid)) {
      if (threads.push(path) === maxThreads) return threads;
      for (const child of pidsIn(`${path}/children`)) pids.add(child);
    }
  return threads;
}

function threadsOfProcess(pid: string): string[] {
  return tryOrUndefined(() => readdirSync(`/proc/${pid}/task`))?.map((id) => `/proc/${pid}/task/${id}`) ?? [];
}

const pidsIn = (file: string): string[] => readIfExists(file).match(/\d+/g)?.slice(0, maxThreads) ?? [];

/** The numbers are NaN if the thread has exited, or if the kernel keeps no statistics. */
function timesOf(thread: string): ThreadTimes {
  const [, running, waiting, slices] =
    /^([1-9]\d*) (\d+) (\d+)/.exec(readIfExists(`${thread}/schedstat`)) ?? [];
  return {
    isRunnable: /^State:\tR/m.test(readIfExists(`${thread}/status`)),
    runningMs: Number(running) / 1e6,
    waitingMs: Number(waiting) / 1e6,
    timeSlices: Number(slices),
  };
}
