/** Decides whether a container that has exited is restarted or stays terminated. Pure functions. */
import { containerSettingsOf } from '../../api/kinds/tasks/container-settings.ts';
import { decideRestart, restartPolicyOf } from './restart-policy.ts';
import { isEnding } from './task-order.ts';
import type { ContainerLife, ContainerRecord, TaskRecord, Termination } from './task-record.ts';

export interface ExitDecision {
  /** The fields to update in the agent's stored state of the container. */
  changes: { life: ContainerLife; last?: Termination; failures?: number };
  /** The warning events to emit. */
  warnings: { reason: string; message: string }[];
}

/** Decides what follows a container's exit. `terminationText` is the container's termination message. */
export function decideAfterExit(
  record: TaskRecord,
  container: ContainerRecord,
  { end, terminationText, nowMs }: { end: Termination; terminationText: string | undefined; nowMs: number },
): ExitDecision {
  const { startedAtMs, stop } =
    container.life.state === 'running' ? container.life : { startedAtMs: undefined, stop: undefined };
  const message = terminationText || (stop?.message ?? end.message);
  const termination: Termination = {
    ...end,
    ...(startedAtMs === undefined ? {} : { startedAtMs }),
    ...(message === undefined ? {} : { message }),
    ...(record.lost || stop?.isInterruption ? { isInterruption: true } : {}),
    ...(stop?.failedProbe ? { failedProbe: stop.failedProbe } : {}),
    ...(stop?.isStarved ? { isStarved: true } : {}),
  };
  const warnings: ExitDecision['warnings'] = [];
  const warn = (reason: string, message: string): void => void warnings.push({ reason, message });
  if (end.reason === 'OOMKilled') {
    const shared = record.task.spec.resources?.limits?.['memory'];
    const limit =
      shared === undefined ? 'its limit' : `its own limit or what was left of the task's ${shared}`;
    warn('OOMKilled', `container ${container.name} used more memory than ${limit}`);
  }
  // A container that the agent stopped, for example after a failed probe, counts as failed even if it exits
  // with code 0.
  const outcome = { ...termination, exitCode: end.exitCode || (stop ? 1 : 0) };
  const verdict =
    isEnding(record, container) || (!stop && isLastRun(record, container, termination))
      ? { restart: false as const }
      : stop?.isReplacement
        ? { restart: true as const, failures: container.failures, delayMs: 0 }
        : decideRestart(restartPolicyOf(record.task.spec, container), container, outcome);
  if (!verdict.restart)
    return { changes: { life: { state: 'ended', termination, knownSinceMs: nowMs } }, warnings };
  const { failures, delayMs } = verdict;
  const pause = pauseAfter(termination, delayMs, container.name);
  if (delayMs > 0) warn('BackOff', pause.message);
  const life = { state: 'waiting', ...pause, retryAtMs: nowMs + delayMs } as const;
  return { changes: { life, last: termination, failures }, warnings };
}

/**
 * Applies the container's own restart rule, if it has one. The rule covers only exits of the program itself: a
 * container that could not start, or that its node has stopped, starts again.
 */
function isLastRun({ task }: TaskRecord, { name, failures }: ContainerRecord, end: Termination): boolean {
  const { retries } = containerSettingsOf(task, name);
  if (
    retries === undefined ||
    end.isInterruption ||
    !['Completed', 'Error', 'OOMKilled'].includes(end.reason)
  )
    return false;
  return end.exitCode === 0 || (retries >= 0 && failures >= retries);
}

/** Returns the waiting reason and message for a container that is about to be restarted. */
function pauseAfter({ reason, message, exitCode }: Termination, delayMs: number, name: string) {
  if (delayMs === 0) return { reason, message: message ?? `exited with code ${exitCode}; restarting` };
  const backOff = `back-off ${delayMs / 1000} s restarting failed container ${name}`;
  // If the container failed to start, it has no log in which the user could find the error. Include the error
  // in the container's status message instead.
  const why = reason === 'ContainerCannotRun' && message ? `: ${message}` : '';
  return { reason: 'CrashLoopBackOff', message: `${backOff}${why}` };
}
