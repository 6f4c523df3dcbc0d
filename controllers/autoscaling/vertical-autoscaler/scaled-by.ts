/**
 * Finds the resources whose utilization drives a job's horizontal autoscaling. Utilization is relative to
 * requests, so the vertical autoscaler must not change those requests, or the two autoscalers would work
 * against each other.
 */
import { utilizationTargets } from '../../../api/kinds/jobs/job-state.ts';
import { HorizontalPodAutoscaler, type Job } from '../../../api/kinds/resources.ts';
import { controllerOf } from '../../../api/meta/object-meta.ts';
import type { ReconcileContext } from '../../../client/controller.ts';

/** The name of a cache index. It looks up HorizontalPodAutoscalers by the workload that they scale. */
export const autoscalerIndex = 'scales';

export function targetsOf({ metadata, spec }: HorizontalPodAutoscaler): string[] {
  const { kind, name } = spec.scaleTargetRef;
  return [`${metadata.namespace}/${kind}/${name}`];
}

export function scaledBy(job: Job, { cache }: Pick<ReconcileContext, 'cache'>): string[] {
  const { namespace, name } = job.metadata;
  const owner = controllerOf(job);
  const targets = [
    `${namespace}/${job.kind}/${name}`,
    ...(owner ? [`${namespace}/${owner.kind}/${owner.name}`] : []),
  ];
  const metrics = targets
    .flatMap((target) => cache(HorizontalPodAutoscaler).by(autoscalerIndex, target))
    .flatMap(({ spec }) => spec.metrics ?? []);
  const names = metrics.flatMap(({ resource, containerResource }) => {
    const measured = resource ?? containerResource;
    return measured?.target.type === 'Utilization' ? [measured.name] : [];
  });
  const own = job.spec.scale ? Object.keys(utilizationTargets(job.spec.scale)) : [];
  return [...new Set([...own, ...names])].sort();
}
