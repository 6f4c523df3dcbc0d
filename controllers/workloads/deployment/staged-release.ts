/**
 * Applies a staged release to a Deployment. The state of the release is in the status of the Deployment's job,
 * where controllers/workloads/release writes it. Pure functions.
 */
import type { ReleaseStatus } from '../../../api/kinds/jobs/staged-release.ts';
import type { Deployment, Job, ReplicaSet } from '../../../api/kinds/resources.ts';
import { releaseAnnotation } from '../../../api/kinds/workloads/deployment-annotations.ts';
import { changeCauseAnnotation } from '../../../api/kinds/workloads/revision-labels.ts';
import type { NewCondition } from '../../../api/meta/conditions.ts';
import { jsonAnnotation } from '../../../api/meta/json-annotation.ts';
import { sameJson } from '../../../lib/json.ts';
import { activeRelease, currentStep, percentOf, releasing, stagedReplicas } from '../job/release-step.ts';
import { workloadNameOf } from '../job/replica-sets.ts';
import { withoutHash } from './revisions.ts';
import type { ReplicaSets } from './sizes.ts';

export interface Stage {
  /** The ReplicaSet of the previous version, which runs the pods that have not been updated yet. */
  stable: ReplicaSet;
  /** The size that the current ReplicaSet should have. */
  replicas: number;
  /** Whether the stable ReplicaSet must keep a pod to serve its share of traffic, even beyond `spec.replicas`. */
  keepsStable: boolean;
  release: ReleaseStatus | undefined;
}

/** Returns the current stage of a staged release, or undefined if no release limits the current ReplicaSet. */
export function stageOf(
  deployment: Deployment,
  { current, old }: ReplicaSets,
  job: Job | undefined,
): Stage | undefined {
  const plan = jsonAnnotation(deployment, releaseAnnotation);
  if (plan === undefined || !job?.status.stableTemplate) return undefined;
  const stableName = workloadNameOf(job.status.stableTemplate);
  const stable = old.find((set) => set.metadata.name === stableName);
  const version = current?.metadata.name ?? '';
  const release = activeRelease(job, version);
  // The job gets a changed release plan a moment after the Deployment. Until then, start no pod under the old plan.
  const isKnown = release !== undefined || sameJson(plan, job.spec.update.release);
  return (
    stable && {
      stable,
      release,
      keepsStable: percentOf(currentStep(job, version) ?? {}) < 100,
      replicas: isKnown ? stagedReplicas(job, deployment.spec.replicas, version) : 0,
    }
  );
}

/** Returns the Deployment with the template and the change cause of the stable ReplicaSet. */
export function rolledBack(deployment: Deployment, { stable }: Stage): Deployment {
  const { metadata, spec } = deployment;
  const { [changeCauseAnnotation]: _cause, ...annotations } = metadata.annotations ?? {};
  const cause = stable.metadata.annotations?.[changeCauseAnnotation];
  if (cause !== undefined) annotations[changeCauseAnnotation] = cause;
  return {
    ...deployment,
    metadata: { ...metadata, annotations },
    spec: { ...spec, template: withoutHash(stable.spec.template) },
  };
}

/** Returns the Releasing condition during a release. After a rollback, returns Reverted until the spec changes. */
export function releaseCondition(
  { metadata: { generation = 0 } }: Deployment,
  stage: Stage | undefined,
  job: Job | undefined,
): NewCondition | undefined {
  if (stage) return releasing(stage.release);
  const release = job?.status.release;
  if (release?.phase !== 'RollingBack' && release?.restoredGeneration !== generation) return undefined;
  const { reason, message } = release;
  return { type: 'Reverted', status: 'True', reason, message };
}
