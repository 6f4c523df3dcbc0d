/**
 * Lets a job scale up even while its rolling update is stuck, like proportional scaling in a Kubernetes
 * Deployment. Until a task with the updated template becomes available, some tasks are still created from the
 * previous template:
 * - A scale-up keeps the ratio between the two templates. For example, adding 5 tasks to 8 old and 2 updated
 *   ones creates 4 old tasks and 1 updated task.
 * - If an old task is lost to a node failure, its replacement also uses the previous template.
 */
import { templateHashLabel } from '../../../api/kinds/jobs/job-labels.ts';
import type { Job, Task } from '../../../api/kinds/resources.ts';
import { heldBack } from './held-back.ts';
import type { Retry, UpdateSlot } from './slots.ts';
import { templateHash } from './task-template.ts';

/**
 * Returns the job with its template swapped for the last one that rolled out successfully
 * (`status.stableTemplate`). The controller uses the result to create working tasks while an update has not
 * yet produced an available task.
 *
 * Returns undefined if there is no such earlier template. Also returns undefined if the job has its own rules
 * for which template a task gets: a canary, a partition, updates on deletion only, or stable task names.
 */
export function previousVersion(job: Job): Job | undefined {
  const { spec, status } = job;
  if (spec.type !== 'Service' || spec.identity || spec.update.onDelete || !status.stableTemplate)
    return undefined;
  if (heldBack(job)) return undefined;
  const before = { ...job, spec: { ...spec, template: status.stableTemplate } };
  return templateHash(before) === templateHash(job) ? undefined : before;
}

/** Returns whether tasks of the new version exist but none is available yet. */
export function isUnproven(places: readonly UpdateSlot[]): boolean {
  const fresh = places.flatMap((place) => place.fresh ?? []);
  return fresh.length > 0 && fresh.every(({ available }) => !available);
}

/**
 * Keeps a job able to scale up and replace lost tasks while its rolling update is stuck. The update counts as
 * stuck if tasks with the new template exist, but none of them is available. The new template may then be
 * broken, so some of the tasks that are about to be created use the previous template instead.
 *
 * `retries` lists the tasks to create. The result is the same list, with `isBefore: true` on each task that
 * must use the previous template.
 *
 * While the update is stuck, it leaves these tasks alone. Otherwise, if the new template were unschedulable,
 * the controller would loop: create a task from the previous template, delete it as outdated, and create it
 * again.
 */
export function withPreviousVersion(
  job: Job,
  places: readonly UpdateSlot[],
  retries: readonly Retry[],
): Retry[] {
  const before = retries.length > 0 && isUnproven(places) ? previousVersion(job) : undefined;
  if (!before) return [...retries];
  const hash = templateHash(before);
  const isBefore = ({ metadata }: Task): boolean => metadata.labels?.[templateHashLabel] === hash;
  const fresh = places.filter((place) => place.fresh);
  const old = places.filter((place) => place.old && isBefore(place.old.task));
  const tasksAt = new Map(places.map(({ slot }) => [slot.index, slot.tasks]));
  const isNew = ({ action }: Retry): boolean => tasksAt.get(action.index)?.length === 0;
  const wasLost = ({ action }: Retry): boolean => {
    const latest = tasksAt.get(action.index)?.find(({ attempt }) => attempt === action.attempt - 1);
    return latest?.lost === true && isBefore(latest.task);
  };
  let left = Math.round((retries.filter(isNew).length * old.length) / (old.length + fresh.length));
  return retries.map((retry) => {
    const isKept = wasLost(retry) || (isNew(retry) && left-- > 0);
    return isKept ? { ...retry, action: { ...retry.action, isBefore: true } } : retry;
  });
}
