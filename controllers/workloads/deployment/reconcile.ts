/**
 * The Deployment controller. As in Kubernetes, it keeps a ReplicaSet for each revision and rolls out a change
 * by resizing them. It does not change pods or jobs; controllers/workloads/replica-set does.
 */
import { admittedTasks } from '../../../api/kinds/jobs/job-state.ts';
import { annotatedWorkload } from '../../../api/kinds/pods/pod-owner.ts';
import { Deployment, Job, ReplicaSet, Task } from '../../../api/kinds/resources.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { resizesInPlace } from '../../../api/kinds/workloads/deployment-annotations.ts';
import { revisionAnnotation } from '../../../api/kinds/workloads/revision-labels.ts';
import { type ApiError, asApiError, hasReason } from '../../../api/meta/api-error.ts';
import { controllerOf, keyOf } from '../../../api/meta/object-meta.ts';
import {
  type ControllerDefinition,
  controller,
  type KeyMapping,
  type Predicate,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { sameJson } from '../../../lib/json.ts';
import { ignoringChanges, isApiRejection, isWritten } from '../../toolkit/ignoring-changes.ts';
import { selectorIndex } from '../../toolkit/label-index.ts';
import { ProgressLimiter, sameConditionsHold, statusHoldMs } from '../../toolkit/progress-limiter.ts';
import { statusBody } from '../../toolkit/writes.ts';
import {
  adoptersOf,
  claim,
  claimableBy,
  ownerlessIn,
  ownerlessIndex,
  workloadSelectorKeys,
} from '../kubernetes/adoption.ts';
import { selectorOf } from '../kubernetes/pod-ownership.ts';
import { withReplicaFailure } from '../kubernetes/replica-failure.ts';
import { workloadOptions } from '../kubernetes/workload-controller.ts';
import { deploymentOf, podsOf, workloadIndex, workloadOfTask } from '../replica-set/lookup.ts';
import { resizableSet, resizedPods, withRevisionOf } from './resize-in-place.ts';
import {
  asCurrent,
  currentReplicaSet,
  expiredReplicaSets,
  newReplicaSet,
  oldestFirst,
  revisionOf,
} from './revisions.ts';
import {
  grownSize,
  isRescaled,
  type ReplicaSets,
  rollForward,
  rollToStage,
  type Sizes,
  scale,
  sizeAnnotations,
} from './sizes.ts';
import { releaseCondition, rolledBack, type Stage, stageOf } from './staged-release.ts';
import { deadlineMs, deploymentStatus, isComplete, withCreatedReplicaSet } from './status.ts';

const hasTerminated: Predicate<Task> = ({ type, object }) =>
  type === 'deleted' || isTerminal(object.status.phase);

/** Maps a pod to its Deployment, if that Deployment has the strategy Recreate and so may be waiting for it. */
const recreatingDeployment: KeyMapping<Task> = (task, caches) => {
  const { name = '' } = annotatedWorkload(task.metadata) ?? controllerOf(task) ?? {};
  const set = caches.cache(ReplicaSet).get({ namespace: task.metadata.namespace, name });
  const deployment = set && deploymentOf(set, caches);
  return deployment?.spec.strategy.type === 'Recreate' ? [keyOf(deployment)] : [];
};

const affectsRollout: Predicate<Job> = (change) =>
  [change.object, ...(change.type === 'updated' ? [change.old] : [])].some(
    ({ spec, status }) =>
      spec.queue !== undefined || spec.update.release || spec.update.resize || status.release,
  );

export function deploymentController(): ControllerDefinition {
  const limiter = new ProgressLimiter(statusHoldMs);
  return controller(Deployment)
    .owns(ReplicaSet)
    .owns(Job, affectsRollout)
    .watches(ReplicaSet, adoptersOf(Deployment))
    .index(ReplicaSet, ownerlessIndex, ownerlessIn)
    .index(Deployment, selectorIndex, workloadSelectorKeys)
    .index(Task, workloadIndex, workloadOfTask)
    .watches(Task, recreatingDeployment, hasTerminated)
    .options({ ...workloadOptions, name: 'deployment' })
    .reconcile((deployment, context) => reconcileDeployment(deployment, context, limiter));
}

async function reconcileDeployment(
  deployment: Deployment,
  context: ReconcileContext,
  limiter: ProgressLimiter,
): Promise<Result | undefined> {
  const { cache, client, clock } = context;
  if (deployment.metadata.deletionTimestamp !== undefined) return undefined;
  const candidates = claimableBy(deployment, cache(ReplicaSet));
  if (
    await claim({ resource: Deployment, object: deployment }, { resource: ReplicaSet, candidates }, context)
  )
    return undefined;
  const byAge = oldestFirst(cache(ReplicaSet).ownedBy(deployment));
  const current = currentReplicaSet(deployment, byAge);
  const sets = { current, old: byAge.filter((set) => set !== current) };
  if (current && (await updateRevision(deployment, { current, old: sets.old }, context))) return undefined;
  const resizable = resizableSet(deployment, sets);
  if (resizable && current) return exchangeRevisions(resizable, current, context);
  const [job] = cache(Job).ownedBy(deployment);
  const stage = stageOf(deployment, sets, job);
  const step = nextStep(deployment, { sets, byAge, stage }, context);
  const refusal =
    step === 'create'
      ? await createReplicaSet(deployment, { ...sets, isEmpty: Boolean(stage ?? resizable) }, context)
      : undefined;
  // After a write, its watch event triggers another reconcile, which reports the result.
  if (step === 'create' ? !refusal : await resize(deployment, step, context)) return undefined;
  const resized =
    current && job && resizesInPlace(deployment)
      ? resizedPods(current, job, podsOf(current, context))
      : undefined;
  const isRollingBack = stage?.release?.phase === 'RollingBack';
  let status = deploymentStatus(
    deployment,
    { ...sets, resized, isRollingBack, release: releaseCondition(deployment, stage, job) },
    clock.now(),
  );
  if (refusal) {
    const { conditions: before } = deployment.status;
    status = withReplicaFailure(status, { before, message: refusal.message, nowMs: clock.now() });
  }
  const isAtRest = deployment.spec.paused || isComplete(deployment, status);
  if (!sameJson(status, deployment.status)) {
    const isProgress = !refusal && !isAtRest && !stage && isOnlyProgress(deployment, status);
    const postponed = limiter.postpone(context, isProgress);
    if (postponed) return postponed;
    await ignoringChanges(() => client.updateStatus(Deployment, statusBody(deployment, status)));
  }
  if (refusal) throw refusal;
  if (isRollingBack) return ignoringChanges(() => client.update(Deployment, rolledBack(deployment, stage)));
  if (isAtRest && !stage)
    for (const { metadata } of expiredReplicaSets(deployment, sets.old)) {
      const preconditions = { resourceVersion: metadata.resourceVersion ?? '' };
      await ignoringChanges(() => client.delete(ReplicaSet, metadata, { preconditions }));
    }
  const dueMs = deadlineMs(deployment, status.conditions);
  return dueMs === undefined ? undefined : { requeueAfterMs: Math.max(0, dueMs - clock.now()) };
}

/** Clients wait for the observed generation and the conditions, and must not take a Deployment for complete. */
function isOnlyProgress(deployment: Deployment, status: Deployment['status']): boolean {
  const { status: before } = deployment;
  return (
    before.observedGeneration === status.observedGeneration &&
    !isComplete(deployment, before) &&
    sameConditionsHold(before.conditions, status.conditions)
  );
}

/** Returns the ReplicaSets to resize, or 'create' if the current ReplicaSet is to be created. */
function nextStep(
  deployment: Deployment,
  { sets, byAge, stage }: { sets: ReplicaSets; byAge: readonly ReplicaSet[]; stage: Stage | undefined },
  context: ReconcileContext,
): Sizes | 'create' {
  const { paused, strategy, replicas } = deployment.spec;
  const { current, old } = sets;
  const [job] = context.cache(Job).ownedBy(deployment);
  const admitted = job ? admittedTasks(job) : replicas;
  // A paused Deployment completes the current step of a staged release, but does not begin a release.
  if (stage && current && (!paused || current.spec.replicas > 0))
    return rollToStage(deployment, sets, { ...stage, admitted });
  if (stage && !paused) return 'create';
  if (paused || isRescaled(deployment, sets)) return scale(deployment, sets, byAge);
  if (strategy.type === 'RollingUpdate')
    return current ? rollForward(deployment, { current, old }, admitted) : 'create';
  const active = old.filter(({ spec }) => spec.replicas > 0);
  if (active.length > 0) return active.map((set) => [set, 0]);
  if (old.some((set) => mayHavePods(set, context))) return [];
  if (!current) return 'create';
  return current.spec.replicas === replicas ? [] : [[current, replicas]];
}

/** Returns whether a ReplicaSet of size zero may still have a running pod, including a terminating one. */
function mayHavePods(set: ReplicaSet, context: ReconcileContext): boolean {
  const { metadata, status } = set;
  if (status.observedGeneration !== metadata.generation || status.replicas > 0) return true;
  return podsOf(set, context).some((pod) => !isTerminal(pod.status.phase));
}

/** Writes the revision number to the current ReplicaSet, then to the Deployment. Returns whether it wrote. */
async function updateRevision(
  deployment: Deployment,
  { current, old }: ReplicaSets & { current: ReplicaSet },
  { client }: ReconcileContext,
): Promise<boolean> {
  const wanted = asCurrent(deployment, current, old);
  const revision = String(revisionOf(wanted));
  if (!sameJson(wanted, current)) await ignoringChanges(() => client.update(ReplicaSet, wanted));
  else if (deployment.metadata.annotations?.[revisionAnnotation] !== revision) {
    const body = { metadata: { annotations: { [revisionAnnotation]: revision } } };
    await ignoringChanges(() => client.patch(Deployment, deployment.metadata, { type: 'merge', body }));
  } else return false;
  return true;
}

function exchangeRevisions(
  active: ReplicaSet,
  empty: ReplicaSet,
  { client }: ReconcileContext,
): Promise<undefined> {
  const objects = [withRevisionOf(active, empty), withRevisionOf(empty, active)];
  return ignoringChanges(() =>
    client.transact(objects.map((object) => ({ verb: 'update', resource: ReplicaSet, object }))),
  );
}

/** Creates the ReplicaSet for the Deployment's template. Returns the error if the API server refuses it. */
async function createReplicaSet(
  deployment: Deployment,
  { isEmpty, ...sets }: ReplicaSets & { isEmpty: boolean },
  context: ReconcileContext,
): Promise<ApiError | undefined> {
  const { client, events } = context;
  const replicas = isEmpty ? 0 : grownSize(deployment, sets);
  const draft = newReplicaSet(deployment, sets.old, replicas);
  const { namespace, name = '' } = draft.metadata;
  try {
    const current = await client.create(ReplicaSet, draft);
    const revision = String(revisionOf(current));
    recordScaling(deployment, { name, from: 0, to: replicas }, context);
    const nowMs = context.clock.now();
    const status = withCreatedReplicaSet(deployment, name, nowMs);
    // The counts of a staged release or a resize depend on the job, so the next reconcile reports them.
    const counted = isEmpty
      ? status
      : deploymentStatus({ ...deployment, status }, { ...sets, current }, nowMs);
    const body = statusBody(deployment, counted);
    body.metadata.annotations = { ...body.metadata.annotations, [revisionAnnotation]: revision };
    await ignoringChanges(() => client.updateStatus(Deployment, body));
  } catch (error) {
    if (isApiRejection(error)) {
      const refusal = asApiError(error);
      const message = `Failed to create new replica set "${name}": ${refusal.message}`;
      events.record(deployment, { type: 'Warning', reason: 'ReplicaSetCreateError', message });
      return refusal;
    }
    if (!hasReason(error, 'AlreadyExists')) throw error;
    const existing = await client.get(ReplicaSet, { namespace, name });
    const holder = controllerOf(existing);
    const isOwn = !holder || holder.uid === deployment.metadata.uid;
    if (
      isOwn &&
      currentReplicaSet(deployment, [existing]) &&
      selectorOf(deployment)?.(existing.metadata.labels)
    )
      return undefined;
    // Another ReplicaSet has the name. Raise the collision count, which changes the hash in the next name.
    const status = { ...deployment.status, collisionCount: (deployment.status.collisionCount ?? 0) + 1 };
    await ignoringChanges(() => client.updateStatus(Deployment, { ...deployment, status }));
  }
  return undefined;
}

/** Writes the sizes that have changed. Returns whether there were any. */
async function resize(deployment: Deployment, sizes: Sizes, context: ReconcileContext): Promise<boolean> {
  let hasChanged = false;
  for (const [set, replicas] of sizes) {
    const { metadata, spec } = set;
    const annotations = { ...metadata.annotations, ...sizeAnnotations(deployment) };
    const wanted = { ...set, metadata: { ...metadata, annotations }, spec: { ...spec, replicas } };
    if (sameJson(wanted, set)) continue;
    hasChanged = true;
    // Stop after a conflict, because the remaining sizes were computed from a stale ReplicaSet.
    if (!(await isWritten(() => context.client.update(ReplicaSet, wanted)))) break;
    recordScaling(deployment, { name: metadata.name, from: spec.replicas, to: replicas }, context);
  }
  return hasChanged;
}

function recordScaling(
  deployment: Deployment,
  { name, from, to }: { name: string; from: number; to: number },
  { events }: ReconcileContext,
): void {
  if (from === to) return;
  const message = `Scaled ${to > from ? 'up' : 'down'} replica set ${name} from ${from} to ${to}`;
  events.record(deployment, { type: 'Normal', reason: 'ScalingReplicaSet', message });
}
