/**
 * Finds the workload that owns a task, for disruption budget checks. Normally the owner is the task's job. If
 * the cluster runs kube-controller-manager instead of Gantry's controllers, the owner is the Kubernetes
 * workload that created the Pod, such as a Deployment.
 */
import { jobAsTaskController, type TaskController } from '../../kinds/disruptions/pod-budget-counts.ts';
import { kindsWith, names } from '../../kinds/names.ts';
import type { Job, Task } from '../../kinds/resources.ts';
import { type AnyObject, controllerOf, type KubeObject } from '../../meta/object-meta.ts';
import { walkOwnership } from '../../meta/owner-walk.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

/** Workload kinds with a replica count. A Deployment owns its Pods through ReplicaSets. */
const workloads = kindsWith(({ workload }) => workload?.type === 'Replicated');

export function owningWorkloadOf(cache: WatchCache, task: Task): TaskController | undefined {
  const { namespace = '' } = task.metadata;
  const job = cache.kind(names.Job).get(`${namespace}/${task.spec.job}`)?.parse() as Job | undefined;
  if (job) return jobAsTaskController(job);
  // Like Kubernetes, look at no more than two levels.
  const [, owner, top = owner] = walkOwnership<KubeObject>(
    task,
    (one) => [workloadOver(cache, one)],
    (one) => one.metadata.uid,
  );
  if (!top) return undefined;
  const { kind, metadata, spec } = top as AnyObject;
  const { replicas = 1 } = spec as { replicas?: number };
  return { key: `${kind}/${metadata.name}`, wanted: replicas };
}

function workloadOver(cache: WatchCache, dependent: KubeObject): AnyObject | undefined {
  const { metadata } = dependent;
  const owner = controllerOf(dependent);
  const kind = workloads.find((one) => one.kind === owner?.kind);
  const found = kind && cache.kind(kind).get(`${metadata.namespace}/${owner?.name}`)?.parse();
  return found?.metadata.uid === owner?.uid ? found : undefined;
}
