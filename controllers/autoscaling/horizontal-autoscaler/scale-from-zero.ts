/**
 * This controller lets a connection to a Service scale a job up from zero. It writes an annotation on each
 * Service that selects jobs whose minimum size is zero. The annotation lists the names of those jobs. Node
 * agents read it, and keep connections to the Service waiting until a task is available (see
 * nodeagent/network/waker.ts).
 */
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { Job, Service } from '../../../api/kinds/resources.ts';
import { scaleFromZeroJobsAnnotation } from '../../../api/kinds/services/service-labels.ts';
import { matchesLabels, requirementsOf } from '../../../api/meta/label-selector.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import { type Caches, controller, generationChanged } from '../../../client/controller.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';

const scalableToZeroIndex = 'scalable to zero';

export const scaleFromZeroController = controller(Service)
  .index(Job, scalableToZeroIndex, (job) => (canScaleToZero(job) ? [job.metadata.namespace ?? ''] : []))
  .watches(Job, servicesOf, generationChanged)
  .options({ name: 'waking' })
  .reconcile(async (service, { cache, client }) => {
    const { namespace, name, annotations = {}, deletionTimestamp } = service.metadata;
    if (deletionTimestamp !== undefined) return;
    const sleepers = cache(Job)
      .by(scalableToZeroIndex, namespace ?? '')
      .filter((job) => !job.metadata.deletionTimestamp && canWake(service, job))
      .map(({ metadata }) => metadata.name);
    const wanted = sleepers.length === 0 ? undefined : sleepers.sort().join(',');
    if (annotations[scaleFromZeroJobsAnnotation] === wanted) return;
    const body = { metadata: { annotations: { [scaleFromZeroJobsAnnotation]: wanted ?? null } } };
    await ignoringChanges(() =>
      client.patch(Service, { ...(namespace ? { namespace } : {}), name }, { type: 'merge', body }),
    );
  });

/**
 * Returns the Services whose scale-from-zero annotation may need an update after this job changed. The
 * annotation tells node agents which jobs to start when a client connects to the Service.
 *
 * Any Service in the job's namespace might select the job, so all of them are returned. If the job cannot
 * scale to zero, none are.
 */
function servicesOf(job: Job, caches: Caches): string[] {
  if (!canScaleToZero(job)) return [];
  return caches.cache(Service).list(job.metadata.namespace).map(keyOf);
}

function canScaleToZero({ spec }: Job): boolean {
  return spec.scale?.min === 0;
}

/**
 * Returns whether the Service has a cluster IP and selects the job's tasks, so that a connection can scale
 * the job up from zero.
 */
export function canWake(service: Service, job: Job): boolean {
  return (service.spec.clusterIP ?? 'None') !== 'None' && selectsJob(service, job);
}

/** Returns whether the Service's selector matches the job's tasks. */
export function selectsJob({ spec }: Service, { metadata, spec: { template } }: Job): boolean {
  const { selector = {}, type } = spec;
  if (type === 'ExternalName' || Object.keys(selector).length === 0) return false;
  const labels = { ...template.metadata.labels, [jobNameLabel]: metadata.name };
  return matchesLabels(requirementsOf({ matchLabels: selector }), labels);
}
