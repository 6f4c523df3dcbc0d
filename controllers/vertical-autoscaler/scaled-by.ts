/**
 * Resources by whose use the number of a job's tasks is scaled. Their requests are what the use is measured against: if they
 * followed it, the two would chase each other.
 */
import { scaledShares } from '../../api/kinds/jobs/job-state.ts';
import { HorizontalPodAutoscaler, type Job } from '../../api/kinds/resources.ts';
import { controllerOf } from '../../api/meta/object-meta.ts';
import type { ReconcileContext } from '../../client/controller.ts';

/** Of autoscalers, by what they scale. */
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
  const own = job.spec.scale ? Object.keys(scaledShares(job.spec.scale)) : [];
  return [...new Set([...own, ...names])].sort();
}
