/**
 * Tells the proxies which share of the requests the canaries of a job get (`spec.update.canaryTraffic`): an annotation of each service
 * that leads to them says so, from the change of the template on, until it is promoted, or taken back and the canaries are gone.
 */
import { firstIndex } from '../../api/kinds/jobs/job-state.ts';
import { Job, Service } from '../../api/kinds/resources.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { type Caches, controller, type Predicate } from '../../client/controller.ts';
import { leadsTo } from '../horizontal-autoscaler/waking.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import { isTryingOut } from '../job/canary.ts';
import { isBackToStable } from '../job/revert.ts';
import { canaryTrafficAnnotation, shareText } from './canary-shares.ts';

/** Other changes must not cost a look at every service of the namespace. */
const whenShareChanges: Predicate<Job> = (change) =>
  shareOf(change.object) !== (change.type === 'updated' ? shareOf(change.old) : undefined);

export const canaryTrafficController = controller(Service)
  .watches(Job, servicesOf, whenShareChanges)
  .options({ name: 'canary-traffic' })
  .reconcile(async (service, { cache, client }) => {
    const { namespace, name, annotations = {}, deletionTimestamp } = service.metadata;
    if (deletionTimestamp !== undefined) return;
    const jobs = cache(Job)
      .list(namespace)
      .filter((job) => !job.metadata.deletionTimestamp && shareOf(job) && leadsTo(service, job));
    const wanted = jobs.length === 0 ? undefined : jobs.map(shareOf).sort().join(',');
    if (annotations[canaryTrafficAnnotation] === wanted) return;
    const body = { metadata: { annotations: { [canaryTrafficAnnotation]: wanted ?? null } } };
    await ignoringChanges(() =>
      client.patch(Service, { ...(namespace ? { namespace } : {}), name }, { type: 'merge', body }),
    );
  });

function servicesOf(job: Job, caches: Caches): string[] {
  return caches.cache(Service).list(job.metadata.namespace).map(keyOf);
}

/** In words of canary-shares.ts; undefined: its tasks are all alike to the proxies. */
function shareOf(job: Job): string | undefined {
  const { metadata, spec, status } = job;
  const { canary = 0, canaryTraffic } = spec.update;
  if (canaryTraffic === undefined || canary === 0) return undefined;
  const areLeft = isBackToStable(job) && (status.replicas ?? 0) > (status.updatedReplicas ?? 0);
  if (!isTryingOut(job) && !areLeft) return undefined;
  const first = firstIndex(job);
  return shareText({
    tasks: spec.identity?.name ?? metadata.name,
    first,
    last: first + canary - 1,
    percent: Number.parseInt(canaryTraffic, 10),
  });
}
