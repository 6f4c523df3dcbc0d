/** Restarts a task's main containers in place when an annotation asks for that. Modifies the task record. */
import { restartAnnotation } from '../../api/kinds/tasks/compose-annotations.ts';
import { isMain } from './task-order.ts';
import type { ContainerRecord, TaskRecord } from './task-record.ts';

/** Marks a running container for a restart without back-off, whatever its restart policy. Reports whether it did. */
export function stopOnRequest({ task }: TaskRecord, container: ContainerRecord, nowMs: number): boolean {
  const { life, restartCount } = container;
  const isRequested = task.metadata.annotations?.[restartAnnotation] === `${restartCount}`;
  if (!isRequested || !isMain(container) || life.state !== 'running' || life.stop) return false;
  const { terminationGracePeriodSeconds: graceSeconds } = task.spec;
  const message = 'a restart was requested';
  life.stop = { sinceMs: nowMs, graceSeconds, message, isInterruption: true, isReplacement: true };
  return true;
}
