/**
 * Applies objects other than tasks (nodes, volumes, jobs and so on) to the scheduler's cluster state. Used
 * for live clusters, plans and traces.
 */
import { deadlineOf, disruptionBudget } from '../api/kinds/jobs/job-state.ts';
import {
  Job,
  Namespace,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  PodDisruptionBudget,
  type PriorityClass,
  type Resource,
  StorageClass,
} from '../api/kinds/resources.ts';
import { type KubeObject, keyOf } from '../api/meta/object-meta.ts';
import type { ClusterState } from './cluster-state.ts';
import { selectingBudget } from './core/budgets.ts';

type Observer<T> = (state: ClusterState, object: T, isGone: boolean) => void;

interface ObservedKind {
  resource: Resource<KubeObject>;
  observe: Observer<KubeObject>;
}

function observed<T extends KubeObject>(resource: Resource<T>, observe: Observer<T>): ObservedKind {
  return { resource, observe: observe as Observer<never> as Observer<KubeObject> };
}

/**
 * The kinds that the scheduler tracks, in the order in which a copy of the state is populated, so that a
 * provisioned volume finds its claim and node.
 */
export const observedKinds: readonly ObservedKind[] = [
  observed(Namespace, (state, { metadata }) => state.setNamespace(metadata.name, metadata.labels ?? {})),
  observed(Node, (state, node, isGone) =>
    isGone ? state.removeNode(node.metadata.name) : state.setNode(node),
  ),
  observed(StorageClass, (state, storageClass, isGone) => state.claims.setStorageClass(storageClass, isGone)),
  observed(PersistentVolumeClaim, (state, claim, isGone) => state.claims.setClaim(claim, isGone)),
  observed(PersistentVolume, (state, volume, isGone) => state.claims.setVolume(volume, isGone)),
  observed(Job, (state, job, isGone) => {
    state.setSucceeded(keyOf(job), isGone ? 0 : (job.status.succeeded ?? 0));
    state.setBudget(keyOf(job), isGone ? undefined : disruptionBudget(job));
    const endMs = deadlineOf(job);
    if (isGone || endMs === undefined) state.rooms.jobEnds.delete(keyOf(job));
    else state.rooms.jobEnds.set(keyOf(job), endMs);
  }),
  observed(PodDisruptionBudget, (state, budget, isGone) =>
    state.budgets.select(keyOf(budget), isGone ? undefined : selectingBudget(budget)),
  ),
];

const observers = new Map(observedKinds.map(({ resource, observe }) => [resource.kind, observe]));

/** Applies an object from the API server, or its deletion, to the cluster state. */
export function observe(state: ClusterState, object: KubeObject, isGone = false): void {
  observers.get(object.kind)?.(state, object, isGone);
}

export interface CellClaims {
  claims: readonly PersistentVolumeClaim[];
  volumes: readonly PersistentVolume[];
  classes: readonly StorageClass[];
}

export interface CellObjects {
  nodes: readonly Node[];
  /** Needed because affinity terms can select tasks by the labels of their namespace. */
  namespaces?: readonly Namespace[];
  /** Needed for the jobs' disruption budgets. */
  jobs?: readonly Job[];
  podBudgets?: readonly PodDisruptionBudget[];
  /** Needed to identify the priority classes that never preempt. */
  priorityClasses?: readonly PriorityClass[];
  claims?: CellClaims;
}

/**
 * Returns the objects in an order in which they can be applied to the cluster state. Apply them before any
 * task.
 */
export function objectsOf({
  nodes,
  namespaces = [],
  jobs = [],
  podBudgets = [],
  priorityClasses = [],
  claims: storage,
}: CellObjects): KubeObject[] {
  const { classes, claims, volumes } = storage ?? { classes: [], claims: [], volumes: [] };
  return [
    ...namespaces,
    ...nodes,
    ...classes,
    ...claims,
    ...volumes,
    ...jobs,
    ...podBudgets,
    ...priorityClasses,
  ];
}
