/**
 * Makes one cause yield one message. The first message about a cause names the jobs that it affects or puts at risk.
 * A later alert of one of these jobs is recorded as part of that message, and is sent only if it outlasts the cause.
 */
import type { Notification } from '../../../../api/kinds/alerts/notify.ts';
import { jobDependencies } from '../../../../api/kinds/health/job-dependencies.ts';
import { isKind, RelatedObjects } from '../../../../api/kinds/health/related.ts';
import { jobHealth } from '../../../../api/kinds/jobs/job-health.ts';
import { ConfigMap, Job, Secret, Service, Task } from '../../../../api/kinds/resources.ts';
import type { ConfigLookup } from '../../../../api/kinds/tasks/task-settings.ts';
import { isProblem } from '../../../../api/meta/health.ts';
import { timestamp } from '../../../../api/meta/object-meta.ts';
import type { Caches } from '../../../../client/controller.ts';
import { mapInSlices } from '../../../../lib/in-turns.ts';
import type { ObjectNotification } from './message.ts';
import { decodeSecretValues } from './secret-values.ts';
import { findSharedCauses } from './shared-causes.ts';

/** How long a message covers the alerts of the jobs that it named. */
const coverMs = 3_600_000;
/** How long a job may take to recover after the cause has ended. It allows for the longest restart back-off. */
const graceMs = 600_000;

/** Adds the current cause to each open alert that has one. All notifications must belong to one namespace. */
export async function withCauses(
  all: readonly ObjectNotification[],
  { cache }: Caches,
): Promise<ObjectNotification[]> {
  const namespace = all.find(canShareCause)?.object.metadata.namespace;
  if (namespace === undefined) return [...all];
  const jobs = cache(Job).list(namespace);
  const objects = new RelatedObjects([...jobs, ...cache(Service).list(namespace)]);
  const lookup: ConfigLookup = ({ kind, name }) => {
    if (kind === ConfigMap.kind) return cache(ConfigMap).get({ namespace, name })?.data;
    const secret = cache(Secret).get({ namespace, name });
    return secret && decodeSecretValues(secret);
  };
  const facts = await mapInSlices(jobs, (job) => ({
    job,
    tasks: cache(Task).ownedBy(job),
    dependencies: jobDependencies(job, objects, lookup),
  }));
  const causes = findSharedCauses(facts);
  return all.map((each) =>
    canShareCause(each) ? { ...each, cause: causes.get(each.object.metadata.name) } : each,
  );
}

function canShareCause({ object, notification: { on, endTime } }: ObjectNotification): boolean {
  return isKind(object, Job) && (on === 'Failed' || on === 'Stuck') && endTime === undefined;
}

/** Returns whether the alert is open, and an earlier message stands for it. */
export function isCovered({ state, attempts, cause, endTime }: Notification): boolean {
  return state === 'Sent' && attempts === undefined && cause !== undefined && endTime === undefined;
}

/** Splits a receiver's pending alerts into those that a `sent` message covers, with their new content, and the rest. */
export function decideCoverage(
  pending: readonly ObjectNotification[],
  sent: readonly ObjectNotification[],
  nowMs: number,
): { covered: ObjectNotification[]; notifications: ObjectNotification[] } {
  const messages = new Map<string, Notification>();
  for (const { notification } of sent) {
    const { cause, endTime, lastAttemptTime = '' } = notification;
    if (cause && !cause.endTime && !endTime && Math.abs(nowMs - Date.parse(lastAttemptTime)) < coverMs)
      for (const job of cause.jobs) messages.set(`${cause.object} ${job}`, notification);
  }
  const covered: ObjectNotification[] = [];
  const notifications: ObjectNotification[] = [];
  for (const each of pending) {
    const notification = coveredBy(each, messages.get(`${each.cause?.object} ${each.object.metadata.name}`));
    if (notification) covered.push({ ...each, notification });
    else notifications.push(each);
  }
  return { covered, notifications };
}

function coveredBy(
  { object, notification }: ObjectNotification,
  earlier?: Notification,
): Notification | undefined {
  if (!earlier || notification.attempts) return undefined;
  const { cause, lastAttemptTime = '' } = earlier;
  const hasRecoveredSince = object.status.notifications?.some(
    ({ endTime = '' }) => endTime >= lastAttemptTime,
  );
  return hasRecoveredSince ? undefined : { ...notification, state: 'Sent', lastAttemptTime, cause };
}

/** Returns the covered alerts that change. An alert is pending again if the job's problem outlasts the cause. */
export function decideReview(covered: readonly ObjectNotification[], nowMs: number): ObjectNotification[] {
  return covered.flatMap((each) => {
    const notification = reviewed(each, nowMs);
    return notification ? [{ ...each, notification }] : [];
  });
}

function reviewed(
  { object, notification, cause: current }: ObjectNotification,
  nowMs: number,
): Notification | undefined {
  const { cause, lastAttemptTime: _time, ...unsent } = notification;
  const { endTime, ...announced } = cause!;
  // A job that was itself the cause has no shared cause once its dependents are gone.
  if ((current?.object ?? `job/${object.metadata.name}`) === announced.object)
    return endTime === undefined ? undefined : { ...notification, cause: announced };
  if (endTime === undefined) return { ...notification, cause: { ...announced, endTime: timestamp(nowMs) } };
  const health = jobHealth(object as Job);
  if (!isProblem(health) || nowMs - Date.parse(endTime) < graceMs) return undefined;
  return { ...unsent, state: 'Pending', message: health.message, time: timestamp(nowMs) };
}
