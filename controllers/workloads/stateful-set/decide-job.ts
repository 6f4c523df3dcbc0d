/**
 * Computes the desired Gantry Job for a StatefulSet from the StatefulSet, its revisions and the existing Job.
 * Pure functions.
 */
import { isDeepStrictEqual } from 'node:util';
import { defaultRunPolicy, runPolicyAnnotation } from '../../../api/kinds/names.ts';
import type { ControllerRevision, Job, StatefulSet } from '../../../api/kinds/resources.ts';
import type { PodTemplate } from '../../../api/kinds/workloads/pod-template.ts';
import type { Draft } from '../../../client/client.ts';
import { asKnownTo, belongingTo, followOf, revisionLabel, taskTemplateOf } from '../kubernetes/job-of.ts';
import { templateOf } from '../kubernetes/revisions.ts';

type JobSpec = NonNullable<Draft<Job>['spec']>;

export interface Versions {
  /** The revision that matches the StatefulSet's current pod template. */
  update: ControllerRevision;
  /**
   * The revision that the pods ran before the update began. It counts as the StatefulSet's current revision
   * until all pods run the `update` revision.
   */
  current: ControllerRevision;
}

/**
 * Returns the desired spec of the StatefulSet's Gantry Job, or undefined if the job is already up to date.
 */
export function desiredJobSpec(
  set: StatefulSet,
  { update, current }: Versions,
  { job, haveNetworks }: { job: Job | undefined; haveNetworks: boolean },
): JobSpec | undefined {
  const { replicas, updateStrategy, minReadySeconds = 0, ordinals } = set.spec;
  const { partition = 0, maxUnavailable = 1 } = updateStrategy.rollingUpdate ?? {};
  const first = ordinals?.start ?? 0;
  // If the job already has a task template for this StatefulSet revision, reuse it. The template depends on
  // whether the nodes support pod networking, and that may have changed since it was built. A rebuilt
  // template could therefore differ, which would replace all pods.
  const known = [job?.spec.template, job?.spec.update.keep?.template];
  const templateFor = (revision: ControllerRevision): JobSpec['template'] =>
    known.find((template) => template?.metadata.labels?.[revisionLabel] === revision.metadata.name) ??
    taskTemplateOf(belongingTo(asKnownTo(job, set), podTemplateOf(set, revision)), haveNetworks);
  const wanted = {
    ...(job?.spec ?? { type: 'Service' }),
    runPolicy: set.metadata.annotations?.[runPolicyAnnotation] ?? defaultRunPolicy,
    replicas,
    template: templateFor(update),
    update: {
      maxSurge: 0,
      maxUnavailable,
      minReadySeconds,
      ...followOf(set),
      ...(updateStrategy.type === 'OnDelete' ? { onDelete: true } : {}),
      ...(partition > 0
        ? { keep: { below: first + partition, template: templateFor(current), onDelete: true } }
        : {}),
    },
    identity: identityOf(set),
  };
  return isDeepStrictEqual(wanted, job?.spec) ? undefined : (wanted as JobSpec);
}

function podTemplateOf({ spec }: StatefulSet, revision: ControllerRevision): PodTemplate {
  const { metadata, spec: podSpec } = templateOf(revision);
  const { hostname: _ofEach, ...rest } = podSpec;
  return {
    metadata: { ...metadata, labels: { ...metadata.labels, [revisionLabel]: revision.metadata.name } },
    spec: { ...rest, ...(spec.serviceName ? { subdomain: spec.serviceName } : {}) } as PodTemplate['spec'],
  };
}

/** Returns the job's `identity`: its stable task names, volume claim templates and start order. */
export function identityOf({ metadata: { name }, spec }: StatefulSet): JobSpec['identity'] {
  const { volumeClaimTemplates = [], podManagementPolicy, persistentVolumeClaimRetentionPolicy } = spec;
  const firstIndex = spec.ordinals?.start ?? 0;
  const claims = volumeClaimTemplates.map(({ metadata, spec: claimSpec }) => ({
    metadata: {
      name: metadata.name,
      labels: { ...metadata.labels, ...spec.selector.matchLabels },
      ...(metadata.annotations ? { annotations: metadata.annotations } : {}),
    },
    spec: claimSpec,
  }));
  return {
    name,
    firstIndex,
    order: podManagementPolicy === 'Parallel' ? 'Parallel' : 'OneByOne',
    ...(claims.length > 0 ? { volumeClaimTemplates: claims } : {}),
    claimRetention: persistentVolumeClaimRetentionPolicy,
  };
}
