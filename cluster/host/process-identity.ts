/**
 * Identifies a process by PID and start time, because PIDs are reused. This module never signals a process by
 * name, or without first checking its start time.
 */
// Use node:child_process instead of the execa library, because this module must run its command
// synchronously. execa is loaded lazily, and a lazy import is asynchronous.
import { execFileSync } from 'node:child_process';
import type { Clock } from '../../lib/clock.ts';
import { pollPause } from '../../lib/poll-pause.ts';
import { procStatSync } from '../../lib/proc-stat.ts';

export interface ProcessIdentity {
  pid: number;
  /** The process start time, as an opaque string. It distinguishes processes that had the same PID. */
  startTime: string;
}

/** Returns the identity of the process with this PID, or undefined if it does not exist or is a zombie. */
export function identify(pid: number): ProcessIdentity | undefined {
  const startTime = process.platform === 'linux' ? linuxStartTime(pid) : psStartTime(pid);
  return startTime === undefined ? undefined : { pid, startTime };
}

function linuxStartTime(pid: number): string | undefined {
  const stat = procStatSync(pid);
  return stat?.state === 'Z' || stat?.state === 'X' ? undefined : stat?.startTicks;
}

/**
 * Returns whether the process is suspended, for example by SIGSTOP. Always false on systems other than Linux.
 */
export function isFrozen({ pid }: ProcessIdentity): boolean {
  return procStatSync(pid)?.state === 'T';
}

function psStartTime(pid: number): string | undefined {
  try {
    return execFileSync('ps', ['-o', 'lstart=', '-p', String(pid)], { encoding: 'utf8' }).trim() || undefined;
  } catch {
    return undefined;
  }
}

export function isAlive(identity: ProcessIdentity): boolean {
  return identify(identity.pid)?.startTime === identity.startTime;
}

/** Sends a signal if the process is still alive. Returns whether the signal was sent. */
export function signal(identity: ProcessIdentity, name: NodeJS.Signals): boolean {
  if (!isAlive(identity)) return false;
  try {
    return process.kill(identity.pid, name);
  } catch {
    return false;
  }
}

/** Sends SIGTERM, then SIGKILL after `graceMs`, and waits for the process to exit. */
export async function terminate(identity: ProcessIdentity, graceMs: number, clock: Clock): Promise<void> {
  signal(identity, 'SIGTERM');
  if (await waitUntilGone(identity, graceMs, clock)) return;
  signal(identity, 'SIGKILL');
  await waitUntilGone(identity, 5000, clock);
}

async function waitUntilGone(identity: ProcessIdentity, timeoutMs: number, clock: Clock): Promise<boolean> {
  const deadline = clock.monotonicMs() + timeoutMs;
  const pause = pollPause(clock, 20);
  while (isAlive(identity)) {
    if (clock.monotonicMs() > deadline) return false;
    await pause();
  }
  return true;
}
