/** Decides whether and when to restart a container that has exited. Pure functions. */
import type { TaskSpec } from '../../api/kinds/tasks/task.ts';
import { exponentialDelayMs } from '../../lib/loop.ts';
import type { ContainerRecord, Termination } from './task-record.ts';

const baseMs = 10_000;
export const longestDelayMs = 300_000;
/** The restart backoff is reset after a container has run for this long. */
const goodRunMs = 600_000;

export type RestartPolicy = NonNullable<TaskSpec['restartPolicy']>;

/**
 * Returns a container's effective restart policy. An init container is not restarted once it has succeeded. A
 * sidecar is always restarted. An ephemeral container is never restarted.
 */
export function restartPolicyOf(
  { restartPolicy = 'Always' }: Pick<TaskSpec, 'restartPolicy'>,
  { role }: Pick<ContainerRecord, 'role'>,
): RestartPolicy {
  if (role === 'ephemeral') return 'Never';
  if (role === 'sidecar') return 'Always';
  return role === 'init' && restartPolicy === 'Always' ? 'OnFailure' : restartPolicy;
}

export type RestartDecision = { restart: false } | { restart: true; failures: number; delayMs: number };

/**
 * Decides whether and when to restart a container. The first restart is immediate. Later restarts wait 10 s,
 * doubling up to 5 minutes, like the kubelet's CrashLoopBackOff. If the node caused the container to stop,
 * the exit does not count as a failure and adds no delay.
 */
export function decideRestart(
  restartPolicy: RestartPolicy,
  { failures: before }: Pick<ContainerRecord, 'failures'>,
  {
    exitCode,
    startedAtMs,
    finishedAtMs,
    isInterruption,
  }: Pick<Termination, 'exitCode' | 'startedAtMs' | 'finishedAtMs' | 'isInterruption'>,
): RestartDecision {
  const isWanted = restartPolicy === 'Always' || (restartPolicy === 'OnFailure' && exitCode !== 0);
  if (!isWanted) return { restart: false };
  if (isInterruption) return { restart: true, failures: before, delayMs: 0 };
  const wasGood = startedAtMs !== undefined && finishedAtMs - startedAtMs >= goodRunMs;
  const failures = wasGood ? 1 : before + 1;
  return { restart: true, failures, delayMs: failures === 1 ? 0 : retryDelayMs(failures - 1) };
}

/** Returns the backoff delay after this many consecutive failures. */
export function retryDelayMs(failures: number): number {
  return exponentialDelayMs({ baseMs, maxMs: longestDelayMs }, failures);
}

/**
 * Returns the retry delay when a container cannot be created, for example because a port is in use. It is
 * shorter than the crash backoff.
 */
export function preparationDelayMs(failures: number): number {
  return exponentialDelayMs({ baseMs: 1000, maxMs: 30_000 }, failures);
}
