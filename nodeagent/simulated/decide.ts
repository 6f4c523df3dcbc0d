/**
 * Decides what a simulated node does with a task. No process is started, but the task's status changes as if
 * the task were running. Pure functions.
 *
 * A task that is bound to the node becomes Running, and later Succeeded. If its command is `sleep`, it runs
 * for the given time. Any other command runs for one second. A task that is marked for deletion is removed.
 */
import type { Task } from '../../api/kinds/resources.ts';
import { invalidOutputReason } from '../../api/kinds/tasks/output-values.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { withCondition } from '../../api/meta/conditions.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import { simulatedOutputs } from './outputs.ts';

export type SimulatedStep =
  | { type: 'report'; status: Task['status'] }
  | { type: 'remove' }
  /** Nothing to do now. If `afterMs` is set, check the task again after that delay. */
  | { type: 'none'; afterMs?: number };

export function decideSimulated(task: Task, nowMs: number): SimulatedStep {
  const { metadata, spec, status } = task;
  if (spec.reservation !== undefined) return { type: 'none' };
  if (metadata.deletionTimestamp !== undefined) return { type: 'remove' };
  if (isTerminal(status.phase)) return { type: 'none' };
  if (status.phase !== 'Running') return { type: 'report', status: statusOf(task, 'Running', nowMs) };
  const endMs = Date.parse(status.startTime ?? '') + lifeMs(spec);
  if (endMs > nowMs)
    return Number.isFinite(endMs) ? { type: 'none', afterMs: endMs - nowMs } : { type: 'none' };
  return { type: 'report', status: { ...statusOf(task, 'Succeeded', nowMs), ...outcomeOf(task) } };
}

function outcomeOf(task: Task): Partial<Task['status']> {
  const outputs = simulatedOutputs(task);
  if (!outputs) return {};
  if ('texts' in outputs) return { outputs: outputs.texts };
  return { phase: 'Failed', reason: invalidOutputReason, message: outputs.problem };
}

const unitSeconds: Readonly<Record<string, number>> = { '': 1, s: 1, m: 60, h: 3600, d: 86_400 };

/**
 * Returns how long the task runs. A task with restartPolicy Always never finishes, because its containers
 * would be restarted.
 */
function lifeMs({ restartPolicy, containers }: Task['spec']): number {
  if (restartPolicy === 'Always') return Number.POSITIVE_INFINITY;
  const lives = containers.map(({ command = [], args = [] }) => {
    const words = [...command, ...args].join(' ');
    const [, time = '1', unit = ''] = /\bsleep (infinity|\d+(?:\.\d+)?)([smhd]?)/.exec(words) ?? [];
    return time === 'infinity' ? Number.POSITIVE_INFINITY : 1000 * Number(time) * unitSeconds[unit]!;
  });
  return Math.max(...lives);
}

function statusOf({ spec, status }: Task, phase: 'Running' | 'Succeeded', nowMs: number): Task['status'] {
  const now = timestamp(nowMs);
  const { startTime = now } = status;
  const isRunning = phase === 'Running';
  const state = isRunning
    ? { running: { startedAt: startTime } }
    : { terminated: { exitCode: 0, reason: 'Completed', startedAt: startTime, finishedAt: now } };
  const ready = { type: 'Ready', status: isRunning ? 'True' : 'False' } as const;
  return {
    phase,
    startTime,
    ...(isRunning ? {} : { finishTime: now }),
    conditions: withCondition(status.conditions, ready, nowMs),
    containerStatuses: spec.containers.map(({ name }) => ({
      name,
      ready: isRunning,
      restartCount: 0,
      state,
    })),
  };
}
