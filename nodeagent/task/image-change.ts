/**
 * Handles an image change on an existing task (`kubectl set image pod/…`). A running container is restarted
 * with the new image regardless of its restart policy, and a waiting one is retried immediately. These
 * functions modify the agent's task record in place.
 */

import type { Task } from '../../api/kinds/tasks/task.ts';
import { referenceOnNode } from '../images/registry/cluster-registry.ts';
import { type ContainerRecord, containerSpec, type TaskRecord } from './task-record.ts';

/** Marks a running container for restart if its image has changed, and reports whether it did. */
export function stopForNewImage(record: TaskRecord, container: ContainerRecord, nowMs: number): boolean {
  const { life } = container;
  const { image } = containerSpec(record, container);
  if (life.state !== 'running' || life.stop || image === undefined) return false;
  // Older agent versions did not record a running container's image, so assume that it is the image in the
  // current spec.
  life.image ??= image;
  if (life.image === image) return false;
  const { terminationGracePeriodSeconds: graceSeconds } = record.task.spec;
  const message = `its image was changed to ${image}`;
  life.stop = { sinceMs: nowMs, graceSeconds, message, isInterruption: true, isReplacement: true };
  return true;
}

/** Resets the backoff of waiting containers whose image was changed or pushed since `before`. */
export function retryWithNewImages(record: TaskRecord, before: Task): void {
  for (const container of record.containers) {
    const { life } = container;
    if (life.state !== 'waiting') continue;
    const imageIn = (task: Task): string =>
      referenceOnNode(task, containerSpec({ task }, container).image ?? '');
    if (imageIn(record.task) === imageIn(before)) continue;
    life.retryAtMs = 0;
    Object.assign(container, { failures: 0, refusals: 0 });
  }
}
