/** Finds the pods, the Gantry Job and the Deployment of a ReplicaSet or ReplicationController in the caches. */
import { annotatedWorkload } from '../../../api/kinds/pods/pod-owner.ts';
import { Deployment, Job, ReplicaSet, ReplicationController, Task } from '../../../api/kinds/resources.ts';
import { controllerOf, type KubeObject } from '../../../api/meta/object-meta.ts';
import type { ObjectKey } from '../../../client/client.ts';
import type { Caches } from '../../../client/controller.ts';

export type Replicated = ReplicaSet | ReplicationController;

/** The name of an index of the Task and Job caches. Its keys have the form `KIND/NAMESPACE/NAME`. */
export const workloadIndex = 'workload';

export const indexKeyOf = (kind: string, { namespace, name }: ObjectKey): string =>
  `${kind}/${namespace}/${name}`;

const keyFor = ({ kind, metadata }: KubeObject): string => indexKeyOf(kind, metadata);

/** Indexes a task by the ReplicaSet or ReplicationController that its Pod shows as the owner. */
export function workloadOfTask(task: Task): string[] {
  const owner = controllerOf(task);
  const shown = owner && (annotatedWorkload(task.metadata) ?? owner);
  const isOfSet = shown?.kind === ReplicaSet.kind || shown?.kind === ReplicationController.kind;
  return isOfSet ? [indexKeyOf(shown.kind, { namespace: task.metadata.namespace, name: shown.name })] : [];
}

/** Indexes a job by the workloads whose pods it runs. */
export function workloadsOfJob({ metadata: { namespace }, spec }: Job): string[] {
  const workload = annotatedWorkload(spec.template.metadata);
  if (!workload) return [];
  return (spec.update.replicaSets ?? [workload]).map(({ name }) =>
    indexKeyOf(workload.kind, { namespace, name }),
  );
}

/** Returns the set's pods: those in its job, and those that it has adopted. */
export function podsOf(set: KubeObject, { cache }: Caches): Task[] {
  return cache(Task).by(workloadIndex, keyFor(set));
}

export function deploymentOf(set: KubeObject, { cache }: Caches): Deployment | undefined {
  const owner = controllerOf(set);
  const deployment = owner && cache(Deployment).get({ namespace: set.metadata.namespace, name: owner.name });
  return deployment?.metadata.uid === owner?.uid ? deployment : undefined;
}

/**
 * Returns the job that runs the set's pods, or that should run them. This is the set's own job if it has one,
 * because a Deployment can adopt a ReplicaSet. Otherwise the ReplicaSets of a Deployment share one job.
 */
export function jobOf(set: KubeObject, caches: Caches): Job | undefined {
  const jobs = caches.cache(Job);
  const deployment = deploymentOf(set, caches);
  const [shared] = deployment ? jobs.ownedBy(deployment) : [];
  const listing = jobs.by(workloadIndex, keyFor(set));
  if (shared && listing.includes(shared)) return shared;
  const isPastOwner = (job: Job): boolean =>
    job.spec.update.replicaSets !== undefined || (!shared && !controllerOf(job));
  return jobs.ownedBy(set)[0] ?? listing.find(isPastOwner) ?? shared;
}
