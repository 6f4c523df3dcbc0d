/**
 * Captures the final state of a scenario: the workloads and pods of a namespace, without the fields that vary
 * between runs.
 */
import { type KindNames, names } from '../../../api/kinds/names.ts';
import { resource } from '../../../api/kinds/resources.ts';
import type { Condition } from '../../../api/meta/conditions.ts';
import type { AnyObject, KubeObject } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';

const workloads = [
  names.Deployment,
  names.ReplicaSet,
  names.StatefulSet,
  names.DaemonSet,
  names.ReplicationController,
  names.BatchJob,
  names.ControllerRevision,
  names.PersistentVolumeClaim,
  names.BatchCronJob,
  names.ConfigMap,
  names.PodDisruptionBudget,
  names.HorizontalPodAutoscaler,
];

export interface EndState {
  /** The workloads, keyed by kind and name. */
  workloads: Record<string, unknown>;
  /**
   * The pods, without their names, because Gantry generates names differently. The stable names of
   * StatefulSet pods still appear in a label.
   */
  pods: string[];
}

/** Kubernetes' autoscaler never sets observedGeneration. */
const observes = (kind: string): boolean => kind !== 'HorizontalPodAutoscaler';

export async function endStateOf(client: Client, namespace: string): Promise<EndState> {
  const listed = async (kind: KindNames): Promise<AnyObject[]> => {
    const { items } = await client.list(resource<KubeObject>(kind), { namespace });
    return items.filter(({ metadata }) => metadata.deletionTimestamp === undefined) as AnyObject[];
  };
  const [objects, pods] = await Promise.all([
    Promise.all(workloads.map(listed)).then((lists) => lists.flat()),
    listed(names.Pod),
  ]);
  const told = objects.map((object) => [`${object.kind} ${object.metadata.name}`, workloadOf(object)]);
  const state = { workloads: Object.fromEntries(told), pods: pods.map((pod) => JSON.stringify(podOf(pod))) };
  let text = withRevisions(JSON.stringify(state), objects);
  for (const { metadata, kind } of [...objects, ...pods]) {
    text = text.replaceAll(metadata.uid ?? '', `[uid of ${kind}]`);
    if (kind === 'Pod' && !hasStableName(metadata)) text = text.replaceAll(metadata.name, '[pod]');
  }
  const renamed = JSON.parse(text) as EndState;
  return { ...renamed, pods: renamed.pods.sort() };
}

const hasStableName = ({ labels = {} }: AnyObject['metadata']): boolean =>
  labels['statefulset.kubernetes.io/pod-name'] !== undefined;

/** Replaces each template hash with its revision number, because Gantry computes hashes differently. */
function withRevisions(text: string, objects: readonly AnyObject[]): string {
  let renamed = text;
  for (const object of objects) {
    const { labels = {}, annotations = {} } = object.metadata;
    const hash =
      labels['pod-template-hash'] ??
      labels['controller.kubernetes.io/hash'] ??
      labels['controller-revision-hash'];
    const revision = object['revision'] ?? annotations['deployment.kubernetes.io/revision'];
    if (hash !== undefined && revision !== undefined)
      renamed = renamed.replaceAll(hash, `[revision ${revision}]`);
  }
  return renamed;
}

function workloadOf({ kind, metadata, spec, status }: AnyObject): unknown {
  const { replicas } = (spec ?? {}) as { replicas?: number };
  const { observedGeneration, ...rest } = (status ?? {}) as { observedGeneration?: number };
  return withoutTimes({
    replicas,
    annotations: metadata.annotations,
    owners: metadata.ownerReferences,
    isObserved: observedGeneration && observes(kind) ? observedGeneration === metadata.generation : undefined,
    status: kind === 'Deployment' ? withSettledProgress(rest) : rest,
  });
}

/**
 * During a rollout, Kubernetes reports that it created or found the new ReplicaSet until it next sees progress.
 * If a rollout gets stuck, whether it saw any depends on the order of its writes. All three reasons mean the
 * same state, which Gantry always reports as ReplicaSetUpdated.
 */
function withSettledProgress(status: { conditions?: Condition[] }): object {
  const conditions = status.conditions?.map((condition) => {
    const [, name] = /^(?:Created|Found) new replica set (".+")$/.exec(condition.message ?? '') ?? [];
    if (name === undefined) return condition;
    return { ...condition, reason: 'ReplicaSetUpdated', message: `ReplicaSet ${name} is progressing.` };
  });
  return { ...status, conditions };
}

function podOf({ metadata, spec, status }: AnyObject): unknown {
  const { containers } = spec as { containers: { image: string }[] };
  const { phase, conditions = [] } = status as {
    phase: string;
    conditions?: { type: string; status: string }[];
  };
  // Gantry does not set Kubernetes' deprecated count of a DaemonSet's templates (docs/reference/kubernetes-differences.md).
  const labels = Object.entries(metadata.labels ?? {}).filter(
    ([name]) => !name.startsWith('gantry.dev/') && name !== 'pod-template-generation',
  );
  return {
    labels: Object.fromEntries(labels.sort()),
    image: containers[0]?.image,
    phase,
    ready: conditions.find(({ type }) => type === 'Ready')?.status,
  };
}

const isEmptyObject = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && Object.keys(value).length === 0;

function withoutTimes(value: unknown): unknown {
  if (Array.isArray(value))
    return value
      .map(withoutTimes)
      .sort((left, right) => (JSON.stringify(left) < JSON.stringify(right) ? -1 : 1));
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).filter(
    ([key, child]) =>
      !(key.endsWith('Time') || key === 'resourceVersion') &&
      child !== undefined &&
      child !== 0 &&
      !isEmptyObject(child),
  );
  return Object.fromEntries(entries.sort().map(([key, child]) => [key, withoutTimes(child)]));
}
