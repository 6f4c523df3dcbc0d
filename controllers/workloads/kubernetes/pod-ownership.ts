/**
 * Keeps pod ownership consistent with labels, as Kubernetes does. If a pod no longer matches its workload's
 * selector, the pod loses its owner reference and is replaced. This lets users take a pod out of service for
 * debugging. If such an ownerless pod matches the selector again, the workload's Gantry Job adopts it again.
 */
import { jobNameLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { workloadAnnotation } from '../../../api/kinds/names.ts';
import { annotatedWorkload, workloadAnnotationValue } from '../../../api/kinds/pods/pod-owner.ts';
import { type Job, Task } from '../../../api/kinds/resources.ts';
import {
  type LabelSelector,
  type Labels,
  matchesLabels,
  requirementsOf,
} from '../../../api/meta/label-selector.ts';
import { controllerOf, type KubeObject, ownerReference } from '../../../api/meta/object-meta.ts';
import type { Predicate, ReconcileContext } from '../../../client/controller.ts';
import { sameJson } from '../../../lib/json.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { replicaSetNamed } from '../job/replica-sets.ts';

/**
 * The name of a cache index that groups tasks by the job that created them. A task stays in that job's group
 * even if the task's owner reference changes.
 */
export const madeForIndex = 'made-for';
export const madeFor = ({ metadata, spec }: Task): string[] =>
  spec.job === undefined ? [] : [`${metadata.namespace}/${spec.job}`];

/**
 * A watch filter that accepts only the task updates that change the task's labels or owner. Such an update
 * can cause a workload to adopt or release the pod.
 */
export const affectsOwnership: Predicate<Task> = (change) =>
  change.type === 'updated' &&
  (!sameJson(change.object.metadata.labels, change.old.metadata.labels) ||
    controllerOf(change.object)?.uid !== controllerOf(change.old)?.uid);

/**
 * The name of a cache index that groups tasks by namespace. It contains only the tasks that have no job and
 * no owner.
 */
export const orphansIndex = 'orphans';
export const orphansOf = (task: Task): string[] =>
  task.spec.job === undefined && !controllerOf(task) ? [task.metadata.namespace ?? ''] : [];

export async function syncPodOwnership(
  workload: KubeObject,
  job: Job | undefined,
  { cache, client }: Pick<ReconcileContext, 'cache' | 'client'>,
): Promise<void> {
  const selects = selectorOf(workload);
  if (!job || !selects) return;
  const { namespace, name } = job.metadata;
  // A mutating webhook may have changed the job's labels. Its pods would then be released and replaced forever.
  const { template = job.spec.template } = replicaSetNamed(job, workload.metadata.name) ?? {};
  const selectsTemplate = selects(template.metadata.labels);
  for (const task of cache(Task).by(madeForIndex, `${namespace}/${name}`)) {
    const { labels, ownerReferences = [], resourceVersion, deletionTimestamp } = task.metadata;
    const owner = controllerOf(task);
    const isOwn = owner?.uid === job.metadata.uid;
    const annotated = annotatedWorkload(task.metadata);
    // Several ReplicaSets can share a job. Each looks after its own pods.
    const isOfAnother = annotated ? annotated.name !== workload.metadata.name : !selects(labels);
    if (deletionTimestamp !== undefined || (owner && !isOwn) || isOfAnother) continue;
    // Do not release the pods of a StatefulSet when their labels stop matching its selector. A released pod
    // would keep its name, so the controller could not create a new pod to replace it.
    const belongs = job.spec.identity || !selectsTemplate ? isOwn : selects(labels);
    if (belongs === isOwn && (!isOwn || annotated?.uid === workload.metadata.uid)) continue;
    const others = ownerReferences.filter(({ uid }) => uid !== job.metadata.uid);
    const metadata = {
      resourceVersion,
      ownerReferences: belongs ? [...others, ownerReference(job)] : others,
      // The annotation determines the owner that the Pod shows. It changes if the workload was recreated.
      ...(belongs ? { annotations: { [workloadAnnotation]: workloadAnnotationValue(workload) } } : {}),
      // Label the pod with the name of the Gantry Job that created it, even when removing that Job as the
      // pod's owner. The job controller lists pods by this label to see which pod names are in use, and a pod
      // without an owner still uses its name.
      labels: { [jobNameLabel]: name },
    };
    await ignoringChanges(() => client.patch(Task, task.metadata, { type: 'merge', body: { metadata } }));
  }
}

/**
 * Returns a label matcher for the workload's selector. Also accepts the plain label map that
 * ReplicationControllers use.
 */
export function selectorOf(workload: KubeObject): ((labels?: Labels) => boolean) | undefined {
  const selector = labelSelectorOf(workload);
  const requirements = selector && requirementsOf(selector);
  return requirements && ((labels) => matchesLabels(requirements, labels));
}

export function labelSelectorOf({ spec }: KubeObject & { spec?: unknown }): LabelSelector | undefined {
  const { selector } = (spec ?? {}) as { selector?: LabelSelector | Labels };
  if (!selector || Object.keys(selector).length === 0) return undefined;
  const isPlain = Object.values(selector).every((value) => typeof value === 'string');
  return (isPlain ? { matchLabels: selector } : selector) as LabelSelector;
}
