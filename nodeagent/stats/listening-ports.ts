/**
 * Finds the TCP ports on which a task listens, by reading /proc. `gantry why` compares them with the ports of
 * Services and probes. The result is complete or absent, because a partial list would blame a correct port.
 */
import { readdir, readlink } from 'node:fs/promises';
import type { TaskStatus } from '../../api/kinds/tasks/task.ts';
import { socketsIn } from './socket-table.ts';

interface Listener {
  port: number;
  isLoopback: boolean;
  inode: string;
}

const maxPorts = 32;
/** Limits on the open files and listening sockets to examine, which bound the work that a task can cause. */
const maxDescriptors = 2000;
const maxListeners = 5000;
/** 127.0.0.0/8, its IPv4-mapped form and ::1, in the little-endian words that the kernel prints. */
const loopback = /^((0{16}FFFF0000)?[0-9A-F]{6}7F|0{24}01000000)$/;

/** Returns the task's listening ports. With `hostNetwork`, only the sockets that the processes `pids` hold count. */
export async function listeningPortsOf(
  pids: readonly number[],
  { hostNetwork }: { hostNetwork: boolean },
): Promise<TaskStatus['listeningPorts']> {
  const own = hostNetwork ? await socketInodes(pids) : undefined;
  if (pids.length === 0 || own?.size === 0) return undefined;
  const all = (
    await Promise.all(['tcp', 'tcp6'].map((file) => listenersIn(`/proc/${pids[0]}/net/${file}`)))
  ).flat();
  const byPort = Map.groupBy(
    all.filter(({ inode }) => own?.has(inode) ?? true),
    ({ port }) => port,
  );
  if (byPort.size === 0 || byPort.size > maxPorts || all.length >= maxListeners) return undefined;
  return [...byPort]
    .sort(([left], [right]) => left - right)
    .map(([port, sockets]) =>
      sockets.every(({ isLoopback }) => isLoopback) ? { port, loopbackOnly: true } : { port },
    );
}

/** Returns an empty set if the processes have too many open files. */
async function socketInodes(pids: readonly number[]): Promise<Set<string>> {
  const paths: string[] = [];
  for (const pid of pids) {
    const names = await readdir(`/proc/${pid}/fd`).catch(() => []);
    if (paths.length + names.length > maxDescriptors) return new Set();
    paths.push(...names.map((name) => `/proc/${pid}/fd/${name}`));
  }
  const targets = await Promise.all(paths.map((path) => readlink(path).catch(() => '')));
  return new Set(targets.flatMap((target) => /^socket:\[(\d+)\]$/.exec(target)?.[1] ?? []));
}

async function listenersIn(file: string): Promise<Listener[]> {
  const listeners: Listener[] = [];
  for await (const { isListening, local, inode } of socketsIn(file)) {
    // The kernel lists listening sockets first, so the connections of a busy node need not be read.
    if (!isListening || listeners.length >= maxListeners) break;
    listeners.push({ port: local.port, isLoopback: loopback.test(local.hex), inode });
  }
  return listeners;
}
