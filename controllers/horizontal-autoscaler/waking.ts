/**
 * Tells the agents which services lead to jobs that may have no tasks: an annotation of the service names them, and an
 * agent holds connections to its address until a task is there (nodeagent/network/waker.ts).
 */
import { jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { Job, Service } from '../../api/kinds/resources.ts';
import { wakesAnnotation } from '../../api/kinds/services/service-labels.ts';
import { matchesLabels, requirementsOf } from '../../api/meta/label-selector.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { type Caches, controller, generationChanged } from '../../client/controller.ts';
import { ignoringChanges } from '../ignoring-changes.ts';

export const wakingController = controller(Service)
  .watches(Job, servicesOf, generationChanged)
  .options({ name: 'waking' })
  .reconcile(async (service, { cache, client }) => {
    const { namespace, name, annotations = {}, deletionTimestamp } = service.metadata;
    if (deletionTimestamp !== undefined) return;
    const sleepers = cache(Job)
      .list(namespace)
      .filter((job) => mayBeAsleep(job) && !job.metadata.deletionTimestamp && canWake(service, job))
      .map(({ metadata }) => metadata.name);
    const wanted = sleepers.length === 0 ? undefined : sleepers.sort().join(',');
    if (annotations[wakesAnnotation] === wanted) return;
    const body = { metadata: { annotations: { [wakesAnnotation]: wanted ?? null } } };
    await ignoringChanges(() =>
      client.patch(Service, { ...(namespace ? { namespace } : {}), name }, { type: 'merge', body }),
    );
  });

/** No other job is ever named: its changes must not cost a look at every service of its namespace. */
function servicesOf(job: Job, caches: Caches): string[] {
  if (!mayBeAsleep(job)) return [];
  return caches.cache(Service).list(job.metadata.namespace).map(keyOf);
}

function mayBeAsleep({ spec }: Job): boolean {
  return spec.scale?.min === 0;
}

/** Whether connections to the address of the service lead to tasks of the job. */
export function canWake(service: Service, job: Job): boolean {
  return (service.spec.clusterIP ?? 'None') !== 'None' && leadsTo(service, job);
}

/** Whether tasks of the job are endpoints of the service. */
export function leadsTo({ spec }: Service, { metadata, spec: { template } }: Job): boolean {
  const { selector = {}, type } = spec;
  if (type === 'ExternalName' || Object.keys(selector).length === 0) return false;
  const labels = { ...template.metadata.labels, [jobNameLabel]: metadata.name };
  return matchesLabels(requirementsOf({ matchLabels: selector }), labels);
}
