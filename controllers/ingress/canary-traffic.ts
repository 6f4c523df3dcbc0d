/**
 * The canary traffic controller tells the ingress proxies how much traffic a job's canary tasks should get.
 * It copies the job's `spec.update.canaryTraffic` into an annotation on each Service that selects the job's
 * tasks. It does the same for the share of a staged release.
 *
 * The annotation is set when the job's template changes, and removed when the update is promoted. If the
 * update is rolled back instead, the annotation is removed once the canary tasks are deleted.
 */
import { firstIndex } from '../../api/kinds/jobs/job-state.ts';
import { Job, Service, Task } from '../../api/kinds/resources.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { type Caches, controller, type Predicate } from '../../client/controller.ts';
import { selectsJob } from '../horizontal-autoscaler/scale-from-zero.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import { awaitsPromotion } from '../job/canary.ts';
import { stableVersionOf, versionOfTask } from '../job/release-step.ts';
import { isBackToStable } from '../job/revert.ts';
import { canaryTrafficAnnotation, shareText } from './canary-shares.ts';

/**
 * A watch predicate that accepts a job change only if it may alter the percentage of traffic for the job's
 * canary tasks. Filtering matters, because each accepted change reconciles every Service in the namespace.
 */
const whenShareChanges: Predicate<Job> = (change) =>
  hasReleaseShare(change.object) ||
  (change.type === 'updated' && hasReleaseShare(change.old)) ||
  shareOf(change.object) !== (change.type === 'updated' ? shareOf(change.old) : undefined);

const canaryIndex = 'canary traffic';

export const canaryTrafficController = controller(Service)
  .index(Job, canaryIndex, (job) =>
    shareOf(job) || hasReleaseShare(job) ? [job.metadata.namespace ?? ''] : [],
  )
  .watches(Job, servicesOf, whenShareChanges)
  .reads(Task)
  .options({ name: 'canary-traffic' })
  .reconcile(async (service, { cache, client }) => {
    const { namespace, name, annotations = {}, deletionTimestamp } = service.metadata;
    if (deletionTimestamp !== undefined) return;
    const jobs = cache(Job)
      .by(canaryIndex, namespace ?? '')
      .filter((job) => !job.metadata.deletionTimestamp && selectsJob(service, job));
    const shares = jobs.flatMap((job) => shareOf(job) ?? releaseShareOf(job, cache(Task).ownedBy(job)) ?? []);
    const wanted = shares.length === 0 ? undefined : shares.sort().join(',');
    if (annotations[canaryTrafficAnnotation] === wanted) return;
    const body = { metadata: { annotations: { [canaryTrafficAnnotation]: wanted ?? null } } };
    await ignoringChanges(() =>
      client.patch(Service, { ...(namespace ? { namespace } : {}), name }, { type: 'merge', body }),
    );
  });

function servicesOf(job: Job, caches: Caches): string[] {
  return caches.cache(Service).list(job.metadata.namespace).map(keyOf);
}

/**
 * A Service has an annotation that says what percentage of its traffic goes to each job's canary tasks.
 * Returns this job's entry for that annotation, in the format that canary-shares.ts defines. Returns
 * undefined if traffic to the job's tasks does not need to be weighted.
 */
function shareOf(job: Job): string | undefined {
  const { metadata, spec, status } = job;
  const { canary = 0, canaryTraffic } = spec.update;
  if (canaryTraffic === undefined || canary === 0) return undefined;
  const areLeft = isBackToStable(job) && (status.replicas ?? 0) > (status.updatedReplicas ?? 0);
  if (!awaitsPromotion(job) && !areLeft) return undefined;
  const first = firstIndex(job);
  return shareText({
    tasks: spec.identity?.name ?? metadata.name,
    first,
    last: first + canary - 1,
    percent: Number.parseInt(canaryTraffic, 10),
  });
}

/** After a rollback, the share applies until the tasks of the failed version are gone. */
function hasReleaseShare({ status: { release, replicas = 0, updatedReplicas = 0 } }: Job): boolean {
  return release?.traffic !== undefined && replicas > updatedReplicas;
}

function releaseShareOf(job: Job, tasks: readonly Task[]): string | undefined {
  const stable = stableVersionOf(job);
  const names = tasks
    .filter((task) => versionOfTask(job, task) !== stable)
    .map(({ metadata }) => metadata.name);
  const percent = Number.parseInt(job.status.release?.traffic ?? '', 10);
  return names.length === 0 ? undefined : shareText({ names: new Set(names), percent });
}
