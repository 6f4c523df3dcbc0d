/**
 * Pure functions for Deployment revisions. A Deployment has one ReplicaSet for each pod template that it has
 * used. An annotation on the ReplicaSet holds its revision number. `kubectl rollout history` and `kubectl
 * rollout undo` read that annotation.
 */
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { Deployment, ReplicaSet } from '../../api/kinds/resources.ts';
import { revisionAnnotation } from '../../api/kinds/workloads/revision-labels.ts';
import { ownerReference } from '../../api/meta/object-meta.ts';
import type { Draft } from '../../client/client.ts';
import { resolveCount } from '../../lib/percent.ts';
import { podHashLabel } from '../workloads/job-of.ts';

export { revisionAnnotation };

const replicasAnnotation = 'deployment.kubernetes.io/desired-replicas';
const maxReplicasAnnotation = 'deployment.kubernetes.io/max-replicas';
/** Lists the revision numbers that a ReplicaSet had before the Deployment was rolled back to it. */
const historyAnnotation = 'deployment.kubernetes.io/revision-history';

/** Annotations that are not copied from the Deployment to its ReplicaSets. */
const ownAnnotations = [
  'kubectl.kubernetes.io/last-applied-configuration',
  revisionAnnotation,
  replicasAnnotation,
  maxReplicasAnnotation,
  historyAnnotation,
];

export const hashOf = ({ metadata }: ReplicaSet): string => metadata.labels?.[podHashLabel] ?? '';
/**
 * Returns the revision number. It is a bigint because numbers written by other clients may exceed the
 * precision of a double.
 */
export function revisionOf({ metadata }: ReplicaSet): bigint {
  const text = metadata.annotations?.[revisionAnnotation] ?? '';
  return BigInt(/^\d{1,19}$/.test(text) ? text : 0);
}

/** Returns the ReplicaSet that matches the Deployment's current pod template. */
export function currentVersion(
  { spec }: Deployment,
  versions: readonly ReplicaSet[],
): ReplicaSet | undefined {
  return versions.find((version) => isOfTemplate(version, spec.template));
}

function isOfTemplate(version: ReplicaSet, template: Deployment['spec']['template']): boolean {
  return isDeepStrictEqual(templateOf(version), template);
}

function templateOf({ spec: { template } }: ReplicaSet): unknown {
  const { [podHashLabel]: _hash, ...labels } = template.metadata.labels ?? {};
  return { ...template, metadata: { ...template.metadata, labels } };
}

/**
 * Returns the revision number for the Deployment's current ReplicaSet. The current ReplicaSet must always
 * have the highest number. An older ReplicaSet therefore gets a new number when a rollback makes it current
 * again.
 */
export function revisionFor(current: ReplicaSet | undefined, versions: readonly ReplicaSet[]): bigint {
  const others = versions.filter((version) => version !== current).map(revisionOf);
  const highest = others.reduce((most, revision) => (revision > most ? revision : most), 0n);
  return current && revisionOf(current) > highest ? revisionOf(current) : highest + 1n;
}

export function newVersion(deployment: Deployment, versions: readonly ReplicaSet[]): Draft<ReplicaSet> {
  const { metadata, spec } = deployment;
  const { template, selector, minReadySeconds } = spec;
  const hash = createHash('sha256').update(JSON.stringify(template)).digest('hex').slice(0, 10);
  const labels = { ...template.metadata.labels, [podHashLabel]: hash };
  return {
    metadata: {
      name: `${metadata.name}-${hash}`,
      namespace: metadata.namespace,
      labels,
      annotations: annotationsFor(deployment, revisionFor(undefined, versions), undefined),
      ownerReferences: [ownerReference(deployment)],
    },
    spec: {
      replicas: spec.replicas,
      ...(minReadySeconds === undefined ? {} : { minReadySeconds }),
      selector: { ...selector, matchLabels: { ...selector.matchLabels, [podHashLabel]: hash } },
      template: { ...template, metadata: { ...template.metadata, labels } },
    },
  } as Draft<ReplicaSet>;
}

/**
 * Returns the annotations to set on a Deployment's current ReplicaSet. The `version` parameter is that
 * ReplicaSet, or undefined if it has not been created yet.
 */
export function annotationsFor(
  { metadata, spec }: Deployment,
  revision: bigint,
  version: ReplicaSet | undefined,
): Record<string, string> {
  const copied = Object.entries(metadata.annotations ?? {}).filter(
    ([name]) => !ownAnnotations.includes(name),
  );
  const history = historyOf(version, revision);
  return {
    ...Object.fromEntries(copied),
    [revisionAnnotation]: String(revision),
    ...sizeAnnotations(spec),
    ...(history === '' ? {} : { [historyAnnotation]: history }),
  };
}

/**
 * Returns the desired-replicas and max-replicas annotations, which are set on every ReplicaSet that has pods.
 */
export function sizeAnnotations({ replicas, strategy }: Deployment['spec']): Record<string, string> {
  const surge = resolveCount(strategy.rollingUpdate?.maxSurge ?? 0, replicas, 'up');
  return {
    [replicasAnnotation]: String(replicas),
    [maxReplicasAnnotation]: String(replicas === 0 ? 0 : replicas + surge),
  };
}

function historyOf(version: ReplicaSet | undefined, revision: bigint): string {
  const known = version?.metadata.annotations?.[historyAnnotation] ?? '';
  if (version === undefined || revisionOf(version) === revision) return known;
  return [...(known === '' ? [] : [known]), revisionOf(version)].join(',');
}

/**
 * Returns the old ReplicaSets to delete: those beyond revisionHistoryLimit, and redundant ones. If several
 * ReplicaSets have the Deployment's current pod template, only one serves as the new ReplicaSet, and the
 * others are redundant. A ReplicaSet that still has pods is never deleted.
 */
export function outdatedVersions(
  { spec }: Deployment,
  old: readonly ReplicaSet[],
  hasPods: (version: ReplicaSet) => boolean,
): ReplicaSet[] {
  const newestFirst = [...old].sort((left, right) => (revisionOf(left) < revisionOf(right) ? 1 : -1));
  const isBeyond = (version: ReplicaSet, at: number): boolean =>
    at >= spec.revisionHistoryLimit || isOfTemplate(version, spec.template);
  return newestFirst.filter((version, at) => isBeyond(version, at) && !hasPods(version));
}
