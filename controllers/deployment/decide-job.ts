/**
 * Computes the desired Gantry Job for a Deployment from the Deployment and the existing Job. Pure functions.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Deployment, Job, ReplicaSet } from '../../api/kinds/resources.ts';
import type { Draft } from '../../client/client.ts';
import { followOf, jobSpecOf, podHashLabel } from '../workloads/job-of.ts';
import { hashOf } from './versions.ts';

type JobSpec = NonNullable<Draft<Job>['spec']>;

/** Returns the job spec to write, or undefined if the job is up to date or should not be created yet. */
export function desiredJobSpec(
  deployment: Deployment,
  current: ReplicaSet | undefined,
  { job, haveNetworks }: { job: Job | undefined; haveNetworks: boolean },
): JobSpec | undefined {
  const { replicas, paused = false, strategy } = deployment.spec;
  const update = updateOf(deployment);
  if (!job)
    return (
      current &&
      jobSpecOf({ workload: current, replicas, update, template: current.spec.template, haveNetworks })
    );
  const { spec } = job;
  const isOutdated =
    current !== undefined && spec.template.metadata.labels?.[podHashLabel] !== hashOf(current);
  // With the Recreate strategy, all old pods must be deleted before the first new pod is created.
  const mustEmpty = isOutdated && !paused && strategy.type === 'Recreate' && !isEmpty(job);
  const wanted = mustEmpty ? 0 : replicas;
  if (isOutdated && !paused && !mustEmpty)
    return jobSpecOf({ workload: current, replicas, update, template: current.spec.template, haveNetworks });
  const isInStep =
    spec.replicas === wanted &&
    spec.update.follow === update.follow &&
    isDeepStrictEqual({ ...spec.update, ...update }, spec.update);
  return isInStep ? undefined : { ...spec, replicas: wanted, update };
}

function isEmpty({ spec, status, metadata }: Job): boolean {
  return spec.replicas === 0 && status.observedGeneration === metadata.generation && status.replicas === 0;
}

function updateOf(deployment: Deployment): NonNullable<JobSpec['update']> {
  const { strategy, minReadySeconds = 0, progressDeadlineSeconds } = deployment.spec;
  const { maxSurge = 0, maxUnavailable = '100%' } = strategy.rollingUpdate ?? {};
  return { maxSurge, maxUnavailable, minReadySeconds, progressDeadlineSeconds, ...followOf(deployment) };
}
