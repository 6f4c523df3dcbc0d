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
  const owner = workloadOver(cache, task);
  if (!owner) return undefined;
  // Like Kubernetes, look only one level further. Users write owner references, so a chain can be long or a cycle.
  const { kind, metadata, spec } = workloadOver(cache, owner) ?? owner;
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
