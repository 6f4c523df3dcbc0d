/**
 * Finds the workload that owns a task, for disruption budget checks. Normally the owner is the task's job. If
 * the cluster runs kube-controller-manager instead of Gantry's controllers, the owner is the Kubernetes
 * workload that created the Pod, such as a Deployment.
 */
import { jobAsTaskController, type TaskController } from '../../kinds/disruptions/pod-budget-counts.ts';
import { kindsWith, names } from '../../kinds/names.ts';
import type { Job, Task } from '../../kinds/resources.ts';
import { type AnyObject, controllerOf, type KubeObject } from '../../meta/object-meta.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

/** Workload kinds with a replica count. A Deployment owns its Pods through ReplicaSets. */
const workloads = kindsWith(({ workload }) => workload?.type === 'Replicated');

export function owningWorkloadOf(cache: WatchCache, task: Task): TaskController | undefined {
  const { namespace = '' } = task.metadata;
  const job = cache.kind(names.Job).get(`${namespace}/${task.spec.job}`)?.parse() as Job | undefined;
  if (job) return jobAsTaskController(job);
  let keeper: AnyObject | undefined;
  for (let next = workloadOver(cache, task); next; next = workloadOver(cache, next)) keeper = next;
  if (!keeper) return undefined;
  const { replicas = 1 } = keeper.spec as { replicas?: number };
  return { key: `${keeper.kind}/${keeper.metadata.name}`, wanted: replicas };
}

function workloadOver(cache: WatchCache, kept: KubeObject): AnyObject | undefined {
  const { metadata } = kept;
  const owner = controllerOf(kept);
  const kind = workloads.find((one) => one.kind === owner?.kind);
  const found = kind && cache.kind(kind).get(`${metadata.namespace}/${owner?.name}`)?.parse();
  return found?.metadata.uid === owner?.uid ? found : undefined;
}
