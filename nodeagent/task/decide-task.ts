/**
 * Decides the next steps for a task from the agent's stored state of the task (its record) and the current
 * time. Has no side effects; the task runner executes the steps.
 */

import { mayStart, mayStop, stopOf } from './task-order.ts';
import {
  allContainersTerminated,
  type ContainerRecord,
  containerSpec,
  killTimeMs,
  type Stop,
  type TaskRecord,
} from './task-record.ts';

export type Step =
  | { do: 'start'; container: ContainerRecord }
  /** Mark a waiting container as terminated, because its task is stopping. */
  | { do: 'abandon'; container: ContainerRecord }
  /** Run the preStop hook, which precedes the stop signal. */
  | { do: 'prepare'; container: ContainerRecord; cid: string; untilMs: number }
  | { do: 'signal'; container: ContainerRecord; cid: string; signal: 'TERM' | 'KILL' }
  /**
   * Removes the task's cgroup, network and directory from the node, once all of its containers have
   * terminated.
   */
  | { do: 'clean' };

export interface Plan {
  steps: Step[];
  /** When to sync the task again if no event triggers a sync earlier. */
  nextAtMs?: number;
}

const nothing: Plan = { steps: [] };
/** The interval at which SIGKILL is repeated for a process in uninterruptible sleep. */
const killAgainMs = 1000;
/**
 * The minimum time between SIGTERM and SIGKILL. It applies when a preStop hook has used up the grace period.
 * The kubelet has the same minimum.
 */
const shortestWarningMs = 2000;

export function decideTask(record: TaskRecord, nowMs: number): Plan {
  if (allContainersTerminated(record)) return { steps: record.cleaned ? [] : [{ do: 'clean' }] };
  const plans = record.containers.map((container) => decideContainer(record, container, nowMs));
  const times = plans.flatMap(({ nextAtMs }) => nextAtMs ?? []);
  return {
    steps: plans.flatMap(({ steps }) => steps),
    ...(times.length > 0 ? { nextAtMs: Math.min(...times) } : {}),
  };
}

function decideContainer(record: TaskRecord, container: ContainerRecord, nowMs: number): Plan {
  const stop = stopOf(record, container);
  if (stop) return decideStop(record, container, { stop, nowMs });
  if (container.life.state !== 'waiting' || !mayStart(record, container)) return nothing;
  const { retryAtMs } = container.life;
  return retryAtMs > nowMs ? { steps: [], nextAtMs: retryAtMs } : { steps: [{ do: 'start', container }] };
}

function decideStop(
  record: TaskRecord,
  container: ContainerRecord,
  { stop, nowMs }: { stop: Stop; nowMs: number },
): Plan {
  const { life } = container;
  if (life.state === 'waiting') return { steps: [{ do: 'abandon', container }] };
  if (life.state !== 'running') return nothing;
  const { cid, signalledAtMs } = life;
  const graceEndMs = killTimeMs(stop);
  const warningMs = Math.min(shortestWarningMs, stop.graceSeconds * 1000);
  const isWarned = signalledAtMs !== undefined || warningMs === 0;
  if (!isWarned && nowMs < graceEndMs) {
    if (!mayStop(record, container)) return { steps: [], nextAtMs: graceEndMs };
    const isPrepared = life.isPrepared || !containerSpec(record, container).lifecycle?.preStop;
    if (!isPrepared)
      return { steps: [{ do: 'prepare', container, cid, untilMs: graceEndMs }], nextAtMs: graceEndMs };
  }
  if (!isWarned) {
    const nextAtMs = Math.max(graceEndMs, nowMs + warningMs);
    return { steps: [{ do: 'signal', container, cid, signal: 'TERM' }], nextAtMs };
  }
  const killAtMs = Math.max(graceEndMs, (signalledAtMs ?? 0) + warningMs);
  if (nowMs < killAtMs) return { steps: [], nextAtMs: killAtMs };
  return { steps: [{ do: 'signal', container, cid, signal: 'KILL' }], nextAtMs: nowMs + killAgainMs };
}
