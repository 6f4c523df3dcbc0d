/** Finds and stops the `ceph-fuse` processes that serve a node's mounts. The kernel is the only record of them. */
import { readdir, readFile, readlink, realpath } from 'node:fs/promises';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { poll } from '../../lib/poll.ts';
import { signalProcess } from '../runtime/process-id.ts';

export const cephFuse = 'ceph-fuse';
const pollMs = 100;

interface StopOptions {
  /** With SIGTERM, a process first writes what it has buffered. */
  signal: 'SIGTERM' | 'SIGKILL';
  timeoutMs: number;
  clock: Clock;
}

/** Stops the processes whose mount point is at or below a real path. Returns whether all have exited in time. */
export async function stopClients(path: string, { signal, timeoutMs, clock }: StopOptions): Promise<boolean> {
  let pids = await clientsAt(path, await readdir('/proc').catch(() => []));
  for (const pid of pids) signalProcess(Number(pid), signal.replace('SIG', ''));
  const haveExited = async (): Promise<boolean> => {
    pids = await clientsAt(path, pids);
    return pids.length === 0;
  };
  await poll(haveExited, { clock, intervalMs: pollMs, timeoutMs });
  return pids.length === 0;
}

/**
 * Makes all of a node's Ceph mounts fail. Once Ceph has stopped, a process with a file open on such a mount
 * cannot exit otherwise.
 */
export async function abortCephMounts(rootDirectory: string): Promise<void> {
  const root = await realpath(rootDirectory).catch(() => rootDirectory);
  await stopClients(root, { signal: 'SIGKILL', timeoutMs: 10_000, clock: systemClock });
}

async function clientsAt(path: string, pids: readonly string[]): Promise<string[]> {
  const found: string[] = [];
  for (const pid of pids.filter((name) => /^\d+$/.test(name))) {
    const mountPoint = await mountPointOf(pid).catch(() => undefined);
    if (`${mountPoint}/`.startsWith(`${path}/`)) found.push(pid);
  }
  return found;
}

async function mountPointOf(pid: string): Promise<string | undefined> {
  if ((await readFile(`/proc/${pid}/comm`, 'utf8')).trim() !== cephFuse) return undefined;
  // Ignore processes in other PID namespaces, because a container's process can give itself any name and arguments.
  if ((await readlink(`/proc/${pid}/ns/pid`)) !== (await readlink('/proc/self/ns/pid'))) return undefined;
  return (await readFile(`/proc/${pid}/cmdline`, 'utf8')).split('\0').findLast(Boolean);
}
