/**
 * Chooses between the old and the new template for tasks that are created during an update. Two rules apply
 * until a task of the new version is available:
 * - A scale-up adds tasks of both versions, in their current proportion.
 * - If a task is lost because its node failed, the new task has the same version as the lost one.
 *
 * A stuck update therefore does not prevent scaling. This matches proportional scaling in Kubernetes
 * Deployments.
 */
import { templateHashLabel } from '../../api/kinds/jobs/job-labels.ts';
import type { Job, Task } from '../../api/kinds/resources.ts';
import { heldBack } from './canary.ts';
import type { Retry, UpdateSlot } from './slots.ts';
import { templateHash } from './task-template.ts';

/**
 * Returns a copy of the job whose template is the last one for which all tasks were ready
 * (`status.stableTemplate`). Returns undefined if the job already has that template. Also returns undefined
 * if one of these settings decides which template a task gets: `update.canary`, `update.keep` (a partition),
 * `update.onDelete` or `identity`.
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
 * Chooses which new tasks use the job's previous template during an update. `retries` lists the tasks that
 * are about to be created. Returns the same list, with `isBefore` set on the chosen tasks.
 *
 * While new-version tasks exist but none is available, the rolling update leaves the chosen tasks alone.
 * Otherwise, if the new version were unschedulable, the controller would create and delete old-version tasks
 * in a loop.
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
