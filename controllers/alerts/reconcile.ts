/**
 * The alert controllers detect alerts on Jobs, CronJobs and Probes, and record them as pending notifications
 * in the object's status. The controller in delivery/ sends them, so a crash between the two steps loses
 * nothing.
 */
import { isDeepStrictEqual } from 'node:util';
import type { NotifyRule } from '../../api/kinds/alerts/notify.ts';
import { CronJob, Job, Probe, type Resource, Task } from '../../api/kinds/resources.ts';
import { controllerOf, keyOf } from '../../api/meta/object-meta.ts';
import {
  type Caches,
  type ControllerDefinition,
  controller,
  type Predicate,
  type ReconcileContext,
  type Result,
} from '../../client/controller.ts';
import { isWritten } from '../ignoring-changes.ts';
import { standingOfCron } from './cron-standing.ts';
import { type Alarmed, decideNotifications } from './decide.ts';
import { standingOfJob } from './job-standing.ts';
import { standingOfProbe } from './probe-standing.ts';
import type { Standing } from './trouble.ts';

export const jobAlarmController: ControllerDefinition = controller(Job)
  .when(tells)
  .watches(Task, (task, caches) => tellingOwner(task, Job, caches))
  .options({ name: 'job-alarm', gatherMs: 100 })
  .reconcile((job, context) => {
    const { cache, clock } = context;
    const tasks = cache(Task).ownedBy(job);
    return notice(job, { context, resource: Job }, ({ lateAfterSeconds }) =>
      standingOfJob(job, { tasks, lateAfterSeconds, nowMs: clock.now() }),
    );
  });

export const cronAlarmController: ControllerDefinition = controller(CronJob)
  .when(tells)
  .watches(Job, (job, caches) => tellingOwner(job, CronJob, caches))
  .options({ name: 'cron-job-alarm', gatherMs: 100 })
  .reconcile((cronJob, context) => {
    const { cache, clock } = context;
    const jobs = cache(Job).ownedBy(cronJob);
    return notice(cronJob, { context, resource: CronJob }, ({ lateAfterSeconds }) =>
      standingOfCron(cronJob, { jobs, lateAfterSeconds, nowMs: clock.now() }),
    );
  });

export const probeAlarmController: ControllerDefinition = controller(Probe)
  .when(tells)
  .options({ name: 'probe-alarm' })
  .reconcile((probe, context) =>
    notice(probe, { context, resource: Probe }, () => standingOfProbe(probe, context.clock.now())),
  );

/**
 * Returns whether the object has notify rules or recorded notifications. Most objects have neither, and are
 * skipped.
 */
function tells({ object }: Parameters<Predicate<Alarmed>>[0]): boolean {
  return object.spec.notify !== undefined || object.status.notifications !== undefined;
}

function tellingOwner<T extends Alarmed>(
  object: Task | Job,
  resource: Resource<T>,
  { cache }: Caches,
): string[] {
  const owner = controllerOf(object);
  if (owner?.kind !== resource.kind || owner.apiVersion !== resource.apiVersion) return [];
  const { namespace = '' } = object.metadata;
  const found = cache(resource).get({ namespace, name: owner.name });
  return found?.spec.notify ? [keyOf(found)] : [];
}

/**
 * The maximum requeue delay. The controller reconciles again by then even if the next deadline is further
 * away.
 */
const longestWaitMs = 600_000;

export async function notice<T extends Alarmed>(
  object: T,
  { context, resource }: { context: ReconcileContext; resource: Resource<T> },
  standingOf: (rule: NotifyRule) => Standing,
): Promise<Result | undefined> {
  if (object.metadata.deletionTimestamp !== undefined) return undefined;
  const nowMs = context.clock.now();
  let nextMs = Number.POSITIVE_INFINITY;
  const notifications = decideNotifications(
    object,
    (rule) => {
      const standing = standingOf(rule);
      nextMs = Math.min(nextMs, standing.changesAtMs ?? nextMs);
      return standing;
    },
    nowMs,
  );
  if (!isDeepStrictEqual(notifications, object.status.notifications ?? [])) {
    const status = { ...object.status, notifications };
    // A conflict can be ignored: the other write triggers another reconcile.
    await isWritten(() => context.client.updateStatus(resource, { ...object, status }));
  }
  return Number.isFinite(nextMs) ? { requeueAfterMs: Math.min(nextMs - nowMs, longestWaitMs) } : undefined;
}
