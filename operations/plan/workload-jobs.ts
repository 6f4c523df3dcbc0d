/** Predicts the Gantry Jobs that the controllers would create for a manifest's workloads. */
import { isDeepStrictEqual } from 'node:util';
import { podAnnotation, templateHolderOf, traitsOf, workloadAnnotation } from '../../api/kinds/names.ts';
import { asPodSpec } from '../../api/kinds/pods/pod-spec.ts';
import { type BatchJob, Job, type Node, StatefulSet } from '../../api/kinds/resources.ts';
import type { PodTemplate } from '../../api/kinds/workloads/pod-template.ts';
import { withAllDefaults } from '../../api/kinds/workloads/template-defaults.ts';
import { controllerOf, type KubeObject } from '../../api/meta/object-meta.ts';
import type { Draft } from '../../client/client.ts';
import { newJobSpec } from '../../controllers/workloads/batch-job/desired-job.ts';
import {
  jobNamesOf,
  jobSpecOf,
  podHashLabel,
  revisionLabel,
} from '../../controllers/workloads/kubernetes/job-of.ts';
import { supportsNetworks } from '../../controllers/workloads/kubernetes/related-objects.ts';
import { identityOf } from '../../controllers/workloads/stateful-set/decide-job.ts';
import type { DryRuns } from './dry-runs.ts';

/** The part of a workload that holds its pod template. A DaemonSet has no `replicas`. */
interface Replicated {
  replicas?: number;
  template: PodTemplate;
}

/**
 * Returns the Gantry Job that would run each workload. Skips a batch workload that already exists, because
 * applying it again does not change its tasks.
 */
export async function jobsOfWorkloads(
  dryRuns: DryRuns,
  workloads: readonly KubeObject[],
  { jobs, nodes }: { jobs: readonly Job[]; nodes: readonly Node[] },
): Promise<Job[]> {
  const haveNetworks = nodes.length > 0 && nodes.every(supportsNetworks);
  const planned: Job[] = [];
  for (const workload of workloads) {
    const known = jobs.find((job) => controllerOf(job)?.uid === workload.metadata.uid);
    if (known && traitsOf(workload).workload?.type === 'Batch') continue;
    const { namespace, name } = workload.metadata;
    const [jobName] = jobNamesOf({ kind: workload.kind, name });
    const metadata = { namespace, ...(known ? { generateName: 'plan-' } : { name: jobName }) };
    const wanted = await dryRuns.create(Job, {
      metadata,
      spec: specOf(workload, haveNetworks),
    } as Draft<Job>);
    planned.push(known ? changed(known, wanted) : wanted);
  }
  return planned;
}

function specOf(workload: KubeObject, haveNetworks: boolean): Draft<Job>['spec'] {
  const traits = traitsOf(workload);
  const holder = templateHolderOf(workload);
  if (traits.template?.type === 'Job') return holder as Job['spec'];
  const type = traits.workload?.type;
  if (type === 'Batch') return newJobSpec({ ...workload, spec: holder } as BatchJob, haveNetworks);
  const { replicas = 1, template } = holder as Replicated;
  const size = type === 'PerNode' ? {} : { replicas };
  const spec = jobSpecOf({ workload, ...size, update: {}, template, haveNetworks });
  return workload.kind === StatefulSet.kind
    ? { ...spec, identity: identityOf(workload as StatefulSet) }
    : spec;
}

/**
 * Returns the existing Job with the new replica count and pod template. Keeps the old template if the new one
 * is equivalent, so that `gantry plan` does not report the Job's pods as replaced.
 */
function changed(known: Job, { spec }: Job): Job {
  const isSame = isDeepStrictEqual(unversioned(spec.template), unversioned(known.spec.template));
  const template = isSame ? known.spec.template : spec.template;
  return { ...known, spec: { ...known.spec, replicas: spec.replicas, template } as Job['spec'] };
}

function unversioned({ metadata, spec }: Job['spec']['template']): unknown {
  const { [podHashLabel]: _hash, [revisionLabel]: _revision, ...labels } = metadata.labels ?? {};
  const {
    [workloadAnnotation]: _version,
    [podAnnotation]: podOnlyFields,
    ...annotations
  } = metadata.annotations ?? {};
  // An earlier version kept pod-level resources in the annotation. Such a template stays until the workload's changes.
  const { resources } = asPodSpec(spec, podOnlyFields) as typeof spec;
  return withAllDefaults({ metadata: { labels, annotations }, spec: { ...spec, resources } });
}
