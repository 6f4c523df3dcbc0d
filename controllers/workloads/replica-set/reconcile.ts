/**
 * The controllers for ReplicaSets and ReplicationControllers. They tell a Gantry Job how many pods to run for
 * each set, and report the state of the pods in the set's status. Only the job controller creates tasks.
 */
import { annotatedWorkload } from '../../../api/kinds/pods/pod-owner.ts';
import {
  Deployment,
  Job,
  Node,
  ReplicaSet,
  ReplicationController,
  type Resource,
  Task,
} from '../../../api/kinds/resources.ts';
import { controllerOf, keyOf } from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  type ControllerDefinition,
  controller,
  generationChanged,
  type KeyMapping,
  type Predicate,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { sameJson } from '../../../lib/json.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { selectorIndex } from '../../toolkit/label-index.ts';
import { ProgressLimiter, sameConditionsHold, sooner, statusHoldMs } from '../../toolkit/progress-limiter.ts';
import { unlessOnlyUsage } from '../../toolkit/usage-reports.ts';
import { statusBody } from '../../toolkit/writes.ts';
import { currentReplicaSet } from '../deployment/revisions.ts';
import { ReconcilePacer } from '../job/reconcile-pacer.ts';
import { factsOf, type TaskFacts } from '../job/task-facts.ts';
import { adoptersOf, workloadSelectorKeys } from '../kubernetes/adoption.ts';
import {
  madeFor,
  madeForIndex,
  orphansIndex,
  orphansOf,
  syncPodOwnership,
} from '../kubernetes/pod-ownership.ts';
import { networksIndex, networksOf } from '../kubernetes/related-objects.ts';
import { creationFailure, withReplicaFailure } from '../kubernetes/replica-failure.ts';
import { whenFactsChange, workloadOptions } from '../kubernetes/workload-controller.ts';
import { adoptedPodsOf, claimPods, deleteSurplusPods, type PodState } from './adopted-pods.ts';
import { jobOf, podsOf, type Replicated, workloadIndex, workloadOfTask, workloadsOfJob } from './lookup.ts';
import { removeDeletedEntries, syncEntry } from './sync-job.ts';

export const replicaSetController = (): ControllerDefinition => controllerFor(ReplicaSet, 'replica-set');
export const replicationControllerController = (): ControllerDefinition =>
  controllerFor(ReplicationController, 'replication-controller');

const affectsJob: Predicate<Deployment> = (change) =>
  generationChanged(change) ||
  (change.type === 'updated' &&
    !sameJson(change.old.metadata.annotations, change.object.metadata.annotations));

function controllerFor<T extends Replicated>(resource: Resource<T>, name: string): ControllerDefinition {
  const pacer = new ReconcilePacer();
  const limiter = new ProgressLimiter(statusHoldMs);
  const builder = controller(resource)
    .index(Node, networksIndex, networksOf)
    .reads(Deployment)
    .reads(ReplicaSet)
    .index(Job, workloadIndex, workloadsOfJob)
    .index(resource, selectorIndex, workloadSelectorKeys)
    .index(Task, workloadIndex, workloadOfTask)
    .index(Task, madeForIndex, madeFor)
    .index(Task, orphansIndex, orphansOf)
    .owns(Job)
    .watches(Job, setsOfJob(resource.kind))
    .watches(Task, setsOfTask(resource), unlessOnlyUsage);
  if (resource.kind === ReplicaSet.kind) builder.watches(Deployment, activeSetsOf, affectsJob);
  const definition = builder.options({ ...workloadOptions, name }).reconcileKey(async (key, context) => {
    const { cache, clock } = context;
    const pauseMs = pacer.pauseMs(key, clock.monotonicMs());
    if (pauseMs > 0) return { requeueAfterMs: pauseMs };
    if (await removeDeletedEntries(resource, context)) return undefined;
    const set = cache(resource).get(key);
    if (!set || set.metadata.deletionTimestamp !== undefined) return undefined;
    const result = await reconcileSet({ resource, set }, context, limiter);
    pacer.note(key, { tasks: set.status.replicas, isQuiet: true, isNoOp: false, nowMs: clock.monotonicMs() });
    return result;
  });
  const sharedObject = (key: string, caches: Caches): Job | undefined => {
    const set = caches.cache(resource).get(key);
    return set ? jobOf(set, caches) : caches.cache(Job).by(workloadIndex, `${resource.kind}/${key}`)[0];
  };
  return { ...definition, sharedObject };
}

async function reconcileSet<T extends Replicated>(
  { resource, set }: { resource: Resource<T>; set: T },
  context: ReconcileContext,
  limiter: ProgressLimiter,
): Promise<Result | undefined> {
  const { client, clock } = context;
  if (await claimPods({ resource, object: set }, context)) return undefined;
  const job = jobOf(set, context);
  await syncPodOwnership(set, job, context);
  const facts = job ? factsOfSet(set, job, context) : [];
  const pods = { adopted: adoptedPodsOf(set, context), ofJob: facts.filter(({ live }) => live) };
  const replicas = set.spec.replicas - (await deleteSurplusPods(pods, set.spec.replicas, context));
  const { isObserved, refusal } = await syncEntry(
    { resource, set, job, replicas, livePods: pods.ofJob.length },
    context,
  );
  // Several sets can share the job, so its failure concerns this set only if the set lacks pods.
  const message = creationFailure(pods.ofJob.length < replicas ? job : undefined, refusal);
  const status = withReplicaFailure(statusOf(set, [...pods.adopted, ...pods.ofJob], isObserved), {
    before: set.status.conditions,
    message,
    nowMs: clock.now(),
  });
  const result = whenFactsChange(facts, clock.now());
  if (!sameJson(status, set.status)) {
    const postponed = limiter.postpone(context, !refusal && isOnlyProgress(set, status));
    if (postponed) return sooner(postponed, result);
    await ignoringChanges(() => client.updateStatus(resource, statusBody(set, status)));
  }
  if (refusal) throw refusal;
  return result;
}

/** A rollout takes its next step when pods become available or are gone, so those changes are not postponed. */
function isOnlyProgress(set: Replicated, status: Replicated['status']): boolean {
  const { spec, status: before } = set;
  // Clients wait for the observed generation of the object that they changed.
  if (controllerOf(set)?.kind !== Deployment.kind && status.observedGeneration !== before.observedGeneration)
    return false;
  return (
    status.replicas >= before.replicas &&
    status.availableReplicas === (before.availableReplicas ?? 0) &&
    (status.replicas !== spec.replicas || status.availableReplicas !== spec.replicas) &&
    sameConditionsHold(before.conditions, status.conditions)
  );
}

function factsOfSet(set: Replicated, job: Job, context: ReconcileContext): TaskFacts[] {
  const update = { ...job.spec.update, minReadySeconds: set.spec.minReadySeconds ?? 0 };
  return factsOf({ ...job, spec: { ...job.spec, update } }, podsOf(set, context), context.clock.now());
}

function statusOf(set: Replicated, pods: readonly PodState[], isObserved: boolean): Replicated['status'] {
  const observedGeneration = isObserved ? set.metadata.generation : set.status.observedGeneration;
  const labels = Object.entries(set.spec.template.metadata.labels ?? {});
  const isFullyLabeled = ({ task }: PodState): boolean =>
    labels.every(([key, value]) => task.metadata.labels?.[key] === value);
  return {
    ...(observedGeneration === undefined ? {} : { observedGeneration }),
    replicas: pods.length,
    fullyLabeledReplicas: pods.filter(isFullyLabeled).length,
    readyReplicas: pods.filter(({ ready }) => ready).length,
    availableReplicas: pods.filter(({ available }) => available).length,
  };
}

/** Maps a job to the sets that it runs, and to those that should run in it. */
function setsOfJob(kind: string): KeyMapping<Job> {
  return (job, caches) => {
    const prefix = `${kind}/`;
    const listed = workloadsOfJob(job).flatMap((key) =>
      key.startsWith(prefix) ? key.slice(prefix.length) : [],
    );
    const owner = controllerOf(job);
    if (kind !== ReplicaSet.kind || owner?.kind !== Deployment.kind) return listed;
    const deployment = caches.cache(Deployment).get({ namespace: job.metadata.namespace, name: owner.name });
    return deployment ? [...listed, ...activeSetsOf(deployment, caches)] : listed;
  };
}

/** Maps a task to the set that it belongs to or was created for. An ownerless task maps to its adopters. */
function setsOfTask<T extends Replicated>(resource: Resource<T>): KeyMapping<Task> {
  const adopters = adoptersOf(resource);
  return (task, caches) => {
    const set = annotatedWorkload(task.metadata) ?? controllerOf(task);
    if (!set) return adopters(task, caches);
    return set.kind === resource.kind ? [`${task.metadata.namespace}/${set.name}`] : [];
  };
}

/** Returns the keys of the Deployment's ReplicaSets that have an entry in its job, or need one. */
function activeSetsOf(deployment: Deployment, { cache }: Caches): string[] {
  const sets = cache(ReplicaSet).ownedBy(deployment);
  const current = currentReplicaSet(deployment, sets);
  const isActive = ({ metadata, spec, status }: ReplicaSet): boolean =>
    spec.replicas > 0 || status.observedGeneration !== metadata.generation;
  return sets.filter((set) => set === current || isActive(set)).map(keyOf);
}
