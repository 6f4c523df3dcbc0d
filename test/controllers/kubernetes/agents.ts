/**
 * Simulated node agents. They run nothing and report each pod's status according to its image name:
 *
 *   runs          becomes ready immediately
 *   never-ready   runs but never becomes ready
 *   missing       the image cannot be pulled
 *   succeeds      exits with code 0
 *   fails         exits with code 1
 */
import { Node, Task } from '../../../api/kinds/resources.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { controller } from '../../../client/controller.ts';

type Status = Task['status'];

/**
 * The retry interval for pods on an unreachable node, so that they are reported again soon after it recovers.
 */
const silentMs = 500;

export const simulatedAgents = (isSilent: (node: string) => boolean) =>
  controller(Task)
    .reads(Node)
    .options({ name: 'agents', concurrency: 16 })
    .reconcile(async (task, { client, clock }) => {
      const { metadata, spec } = task;
      if (isSilent(spec.nodeName ?? '')) return { requeueAfterMs: silentMs };
      try {
        if (metadata.deletionTimestamp !== undefined && (spec.nodeName || isTerminal(task.status.phase)))
          await client.delete(Task, metadata, { gracePeriodSeconds: 0 });
        else if (spec.nodeName !== undefined && !isTerminal(task.status.phase)) {
          const status = reported(task, timestamp(clock.now()));
          if (status) await client.updateStatus(Task, { ...task, status });
        }
      } catch (error) {
        if (!hasReason(error, 'Conflict', 'NotFound')) throw error;
      }
      return undefined;
    });

/** Returns the task's next status, or undefined if nothing has changed. */
function reported({ spec, status }: Task, now: string): Status | undefined {
  const image = spec.containers[0]?.image ?? '';
  if (image === 'missing') return undefined;
  const isEnding = image === 'succeeds' || image === 'fails';
  const isReady = image === 'runs';
  const isTold = isConditionTrue(status.conditions, 'Ready') === isReady;
  if (status.phase === 'Running' && !isEnding && isTold) return undefined;
  const exitCode = image === 'fails' ? 1 : 0;
  const phase = isEnding ? (exitCode === 0 ? 'Succeeded' : 'Failed') : 'Running';
  const state = isEnding
    ? {
        terminated: {
          exitCode,
          reason: exitCode === 0 ? 'Completed' : 'Error',
          startedAt: now,
          finishedAt: now,
        },
      }
    : { running: { startedAt: now } };
  const word = isReady ? ('True' as const) : ('False' as const);
  return {
    ...status,
    phase,
    startTime: status.startTime ?? now,
    ...(isEnding ? { finishTime: now } : {}),
    conditions: [
      ...(status.conditions ?? []).filter(({ type }) => type !== 'Ready'),
      { type: 'Ready', status: word, lastTransitionTime: now },
    ],
    containerStatuses: spec.containers.map(({ name }) => ({ name, ready: isReady, restartCount: 0, state })),
  };
}
