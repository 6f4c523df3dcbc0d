/** Derives the health of one container from its status. Pure functions. */
import type { NextDeadline } from '../../../lib/next-deadline.ts';
import { conditionOf } from '../../meta/conditions.ts';
import { type Health, health } from '../../meta/health.ts';
import { unhealthyAfterAnnotation } from './compose-annotations.ts';
import { volumeUnavailableReason } from './task-phase.ts';
import { effectiveLimit } from './task-resources.ts';
import type { ContainerState, ContainerStatus, Task } from './task-schema.ts';
import type { Container } from './task-spec.ts';

type Termination = NonNullable<ContainerState['terminated']>;

/** The number of restarts that counts as a crash loop. A single crash may be a one-off. */
const minRestarts = 2;
/** The bounds on how long a container must run to end a crash loop. The agent resets its backoff after `most`. */
export const stableRunMs = { least: 60_000, most: 600_000 };
/** How long a new container may fail its readiness probe, after the probe's initial delay. */
const readinessGraceMs = 30_000;
/** How long a new task may wait for a node, volume or port. These often arrive just after the task. */
const startGraceMs = 10_000;

const startingReasons = ['ContainerCreating', 'TaskInitializing', 'PodInitializing'];
const transientReasons = [
  'FailedMount',
  'ClaimInUse',
  'PortInUse',
  'NetworkNotReady',
  'WaitingForLease',
  'CpusTaken',
];
const interruptions = ['StoppedWithCluster', 'StoppedWithMachine', 'SandboxChanged', 'ContainerNotStarted'];

export function containerStatusesOf({ status }: Pick<Task, 'status'>): ContainerStatus[] {
  return [...(status.initContainerStatuses ?? []), ...(status.containerStatuses ?? [])];
}

export function isStartGraceOver({ metadata }: Task, time: NextDeadline, graceMs = startGraceMs): boolean {
  return time.isGraceOver(Date.parse(metadata.creationTimestamp ?? ''), graceMs);
}

/** Returns undefined if the container works, has succeeded, or is starting and has nothing to report. */
export function containerHealth(
  task: Task,
  container: ContainerStatus,
  time: NextDeadline,
): Health | undefined {
  const { waiting, running, terminated } = container.state;
  if (terminated) return terminated.exitCode === 0 ? undefined : exitHealth(task, container, terminated);
  const crash = lastCrashOf(container);
  const { reason = 'ContainerCreating', message } = waiting ?? {};
  const isRestarting = reason === 'CrashLoopBackOff' || reason === container.lastState?.terminated?.reason;
  if (!isRestarting && !startingReasons.includes(reason)) {
    const isEarly = transientReasons.includes(reason) && !isStartGraceOver(task, time);
    return health(isEarly ? 'Progressing' : 'Unavailable', reason, message);
  }
  const loop = crashLoopOf(task, container, time);
  if (loop) return loop;
  if (container.ready) return undefined;
  const ready = conditionOf(task.status.conditions, 'Ready');
  if (running && ready?.reason === volumeUnavailableReason)
    return health('Unavailable', ready.reason, ready.message);
  const probe = running && probeHealth(task, container, time);
  if (crash && probe?.state !== 'Unavailable') return exitHealth(task, container, crash);
  return probe ?? (message ? health('Progressing', 'Starting', message) : undefined);
}

function lastCrashOf({ lastState }: ContainerStatus): Termination | undefined {
  const end = lastState?.terminated;
  return end && !isInterruption(end) ? end : undefined;
}

/** Reports whether the node ended the container, so that the termination says nothing about its program. */
export function isInterruption(end: Termination | undefined): boolean {
  return interruptions.includes(end?.reason ?? '');
}

/** Returns the last termination of a container that has crashed more than once. */
export function repeatedCrashOf(container: ContainerStatus): Termination | undefined {
  return container.restartCount >= minRestarts ? lastCrashOf(container) : undefined;
}

/**
 * Returns the health of a container that crashes repeatedly. The loop ends only when the container has run
 * twice as long as the last time, so it does not look healthy between two crashes.
 */
export function crashLoopOf(task: Task, container: ContainerStatus, time: NextDeadline): Health | undefined {
  const { state, restartCount, ready } = container;
  const isBackingOff = state.waiting?.reason === 'CrashLoopBackOff';
  const crash = isBackingOff ? lastCrashOf(container) : repeatedCrashOf(container);
  if (!crash)
    return isBackingOff ? health('Unavailable', 'CrashLoopBackOff', state.waiting?.message) : undefined;
  const lastRunMs = Date.parse(crash.finishedAt ?? '') - Date.parse(crash.startedAt ?? '') || 0;
  if (state.terminated) return undefined;
  const isLoop = lastRunMs < stableRunMs.most;
  const stableMs = Math.min(stableRunMs.most, Math.max(stableRunMs.least, isLoop ? 2 * lastRunMs : 0));
  const startedMs = Date.parse(state.running?.startedAt ?? crash.finishedAt ?? '') || 0;
  if (state.running && time.hasPassed(startedMs + stableMs)) return undefined;
  const { reason, message } = exitHealth(task, container, crash);
  return health(
    ready ? 'Degraded' : 'Unavailable',
    reason !== 'Error' ? reason : isLoop ? 'CrashLoopBackOff' : 'Restarted',
    `${message}; restarted ${restartCount === 1 ? 'once' : `${restartCount} times`}`,
  );
}

/**
 * Explains why a container terminated. The container's own termination message is left out, because it can
 * hold log lines, and health is sent to alert receivers.
 */
export function exitHealth(task: Task, { name, failedProbe }: ContainerStatus, end: Termination): Health {
  const isInit = task.spec.initContainers?.some((container) => container.name === name);
  const down = (reason: string, what: string): Health =>
    health('Unavailable', reason, `${isInit ? 'init ' : ''}container ${name} ${what}`);
  if (end.reason === 'OOMKilled') {
    const limit = effectiveLimit(task.spec, specOf(task, name), 'memory');
    const detail = limit ? ` (${limit.isShared ? 'shared ' : ''}limit ${limit.amount})` : '';
    return down('OOMKilled', `ran out of memory${detail}`);
  }
  const failure = `${failedProbe} probe failed`;
  if (failedProbe)
    return down(
      failedProbe === 'startup' ? 'StartupProbeFailed' : 'LivenessProbeFailed',
      `was killed: ${end.message?.startsWith(failure) ? end.message : failure}`,
    );
  if (end.reason === 'ContainerCannotRun')
    return down(end.reason, `cannot run: ${end.message ?? 'unknown error'}`);
  return down('Error', `exited with code ${end.exitCode}`);
}

/** Explains why a running container is not ready. */
function probeHealth(task: Task, container: ContainerStatus, time: NextDeadline): Health | undefined {
  const { name, started, state, readinessFailure } = container;
  const { readinessProbe: probe, startupProbe } = specOf(task, name) ?? {};
  const startedMs = Date.parse(state.running?.startedAt ?? '');
  if (startupProbe && !started) {
    const seconds = task.metadata.annotations?.[unhealthyAfterAnnotation] ?? '';
    return /^\d{1,6}$/.test(seconds) && time.isGraceOver(startedMs, Number(seconds) * 1000)
      ? health(
          'Unavailable',
          'StartupProbeFailed',
          `container ${name} has not passed its health check within ${seconds} s`,
        )
      : health('Progressing', 'Starting', `container ${name} has not passed its startup probe yet`);
  }
  if (!probe) return undefined;
  const unreadyMs = Date.parse(conditionOf(task.status.conditions, 'Ready')?.lastTransitionTime ?? '');
  const { initialDelaySeconds = 0, periodSeconds, failureThreshold } = probe;
  const thresholdMs = periodSeconds * failureThreshold * 1000;
  const hasFailed = readinessFailure !== undefined;
  const wasReady = hasFailed && unreadyMs - startedMs >= thresholdMs;
  const graceMs = initialDelaySeconds * 1000 + Math.max(readinessGraceMs, thresholdMs);
  // A startup probe may have used up the grace period before the readiness probe has run at all.
  const isFailing = wasReady || ((hasFailed || !startupProbe) && time.isGraceOver(startedMs, graceMs));
  const detail = readinessFailure ? `: ${readinessFailure}` : '';
  return isFailing
    ? health('Unavailable', 'ReadinessProbeFailed', `container ${name} fails its readiness probe${detail}`)
    : health('Progressing', 'Starting', `container ${name} has not passed its readiness probe yet${detail}`);
}

function specOf({ spec }: Task, name: string): Container | undefined {
  return [...spec.containers, ...(spec.initContainers ?? [])].find((container) => container.name === name);
}
