/**
 * Computes the Gantry Job that runs the pods of a ReplicaSet. A job can run several ReplicaSets, so each one
 * changes only its own entry in `spec.update.replicaSets`. Pure functions.
 */
import type { JobReplicaSet } from '../../../api/kinds/jobs/job-update.ts';
import type { Deployment, Job } from '../../../api/kinds/resources.ts';
import { withResources } from '../../../api/kinds/tasks/task-resize.ts';
import {
  releaseAnnotation,
  resizeAnnotation,
  resizesInPlace,
  surplusAnnotation,
} from '../../../api/kinds/workloads/deployment-annotations.ts';
import { jsonAnnotation } from '../../../api/meta/json-annotation.ts';
import { sameJson } from '../../../lib/json.ts';
import { workloadNameOf } from '../job/replica-sets.ts';
import { asKnownTo, belongingTo, followOf, taskTemplateOf } from '../kubernetes/job-of.ts';
import type { Replicated } from './lookup.ts';

type Spec = Job['spec'];

export interface Wanted {
  set: Replicated;
  /** The number of pods that the job should run for the set. */
  replicas: number;
  /** Whether the set's template should be the job's `spec.template`. */
  isCurrent: boolean;
  /** Whether the job runs no other set, and takes its settings from this one. */
  isOwnJob: boolean;
  /** The Deployment that owns the job, and the number of its pods that run outside this job. */
  deployment?: { object: Deployment; otherPods: number } | undefined;
  haveNetworks: boolean;
}

export function templateOf(set: Replicated, job: Job | undefined, haveNetworks: boolean): Spec['template'] {
  return taskTemplateOf(
    belongingTo(asKnownTo(job, set), set.spec.template),
    haveNetworks,
  ) as Spec['template'];
}

/** Returns the job's spec with the set's entry. `entries` are the job's present entries. */
export function desiredJobSpec(
  job: Job | undefined,
  entries: readonly JobReplicaSet[],
  wanted: Wanted,
): Spec {
  const { set, replicas, isCurrent, isOwnJob, deployment, haveNetworks } = wanted;
  const { name, uid = '', generation } = set.metadata;
  const before = job?.spec.template;
  const known =
    entries.find((entry) => entry.name === name)?.template ??
    (before && workloadNameOf(before) === name ? before : undefined);
  // The template of a Deployment's ReplicaSet does not change, but the template of a standalone set may.
  const mayHaveChanged = isOwnJob && set.status.observedGeneration !== generation;
  const own = known && !mayHaveChanged ? withResourcesOf(set, known) : templateOf(set, job, haveNetworks);
  const template = isCurrent || isOwnJob || !before ? own : before;
  const entry = { name, uid, replicas, template: own };
  const all = entries.some((other) => other.name === name)
    ? entries.map((other) => (other.name === name ? entry : other))
    : [...entries, entry];
  const replicaSets = all.flatMap(({ template: ofEntry = before, ...rest }): JobReplicaSet[] => {
    if (rest.name === workloadNameOf(template)) return [rest];
    return rest.replicas > 0 && ofEntry ? [{ ...rest, template: ofEntry }] : [];
  });
  const {
    canary: _,
    canaryTraffic: _traffic,
    keep: _keep,
    autoRevert: _revert,
    ...kept
  } = job?.spec.update ?? {};
  const { surplus: knownSurplus, ...rest } = job?.spec ?? {};
  const surplus = deployment ? jsonAnnotation(deployment.object, surplusAnnotation) : knownSurplus;
  return {
    ...rest,
    ...(surplus === undefined ? {} : { surplus }),
    type: 'Service',
    replicas: deployment
      ? Math.max(0, deployment.object.spec.replicas - deployment.otherPods)
      : sizeOf(replicaSets),
    template,
    update: { ...updateSettings(kept, wanted), replicaSets },
  } as Spec;
}

/** Gives the template the ReplicaSet's current resources, which change if its Deployment resizes pods in place. */
function withResourcesOf(set: Replicated, template: Spec['template']): Spec['template'] {
  if (set.metadata.annotations?.[resizeAnnotation] === undefined) return template;
  return { ...template, spec: withResources(template.spec, templateOf(set, undefined, false).spec) };
}

function updateSettings(kept: Partial<Spec['update']>, { set, isOwnJob, deployment }: Wanted): object {
  // As in Kubernetes, changing a ReplicaSet's template does not affect its existing pods.
  if (isOwnJob) return { ...kept, minReadySeconds: set.spec.minReadySeconds ?? 0, onDelete: true };
  if (!deployment) return kept;
  const { strategy, minReadySeconds = 0, progressDeadlineSeconds, paused } = deployment.object.spec;
  const { maxSurge = 0, maxUnavailable = '100%' } = strategy.rollingUpdate ?? {};
  const release = jsonAnnotation(deployment.object, releaseAnnotation);
  return {
    maxSurge,
    maxUnavailable,
    minReadySeconds,
    progressDeadlineSeconds,
    ...followOf(deployment.object),
    ...(release === undefined ? {} : { release }),
    ...(resizesInPlace(deployment.object) ? { resize: 'InPlace' } : {}),
    ...(paused ? { paused } : {}),
  };
}

/** Returns the job's spec without the entry of a ReplicaSet that no longer exists. */
export function withoutReplicaSet({ spec }: Job, name: string): Spec {
  const replicaSets = (spec.update.replicaSets ?? []).filter((entry) => entry.name !== name);
  return { ...spec, update: { ...spec.update, replicaSets } };
}

/**
 * Returns whether the job needs no update. A job that an earlier Gantry version created has no `replicaSets`. Such
 * a job is left as it is until something else changes.
 */
export function isUpToDate({ spec }: Job, wanted: Spec): boolean {
  const { replicaSets = [], ...update } = wanted.update;
  const isPlain =
    !spec.update.replicaSets && replicaSets.length === 1 && sizeOf(replicaSets) === spec.replicas;
  return sameJson(spec, isPlain ? { ...wanted, update } : wanted);
}

function sizeOf(entries: readonly JobReplicaSet[]): number {
  return entries.reduce((sum, { replicas }) => sum + replicas, 0);
}
