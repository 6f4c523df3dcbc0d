/**
 * The code that the StatefulSet and DaemonSet controllers share. It reconciles a workload when the workload's
 * Gantry Job, pods or revisions change, and writes the status if it has changed. Changes are batched. The
 * more pods a workload has, the longer the batching delay.
 */
import { orphanedWorkloads } from '../../../api/kinds/jobs/orphaned-pods.ts';
import { ControllerRevision, Job, Node, type Resource, Task } from '../../../api/kinds/resources.ts';
import type { ApiError } from '../../../api/meta/api-error.ts';
import type { Condition } from '../../../api/meta/conditions.ts';
import { type KubeObject, keyOf } from '../../../api/meta/object-meta.ts';
import type { Draft } from '../../../client/client.ts';
import {
  type ControllerDefinition,
  type ControllerOptions,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { sameJson } from '../../../lib/json.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { selectorIndex } from '../../toolkit/label-index.ts';
import { unlessOnlyUsage } from '../../toolkit/usage-reports.ts';
import { statusBody } from '../../toolkit/writes.ts';
import { affectsPlacement } from '../job/node-watch.ts';
import { ReconcilePacer } from '../job/reconcile-pacer.ts';
import { factsOf, type TaskFacts } from '../job/task-facts.ts';
import {
  adoptersOf,
  claim,
  claimableBy,
  mayAdopt,
  ownerlessIn,
  ownerlessIndex,
  workloadSelectorKeys,
} from './adoption.ts';
import { syncJob } from './owned.ts';
import { madeFor, madeForIndex, syncPodOwnership } from './pod-ownership.ts';
import { allNodesSupportNetworks, networksIndex, networksOf, ownersOfJob } from './related-objects.ts';
import { creationFailure, withReplicaFailure } from './replica-failure.ts';

/**
 * Nothing triggers a reconcile when an administrator allows the pods that were refused, so retries are at most
 * 30 seconds apart.
 */
export const workloadOptions: ControllerOptions = {
  concurrency: 16,
  gatherMs: 20,
  backoff: { baseMs: 5, maxMs: 30_000 },
};

interface Workload extends KubeObject {
  status: { conditions?: Condition[] };
}

export interface WorkloadContext extends ReconcileContext {
  /** The Gantry Job that runs the workload's pods, or undefined if it has not been created yet. */
  job: Job | undefined;
  /** Whether every node can give tasks their own network. */
  haveNetworks: boolean;
  /** The state of the workload's pods. As in Kubernetes, a terminating pod is ready until it reports otherwise. */
  facts: TaskFacts[];
}

export interface Desired<T extends Workload> {
  /** The spec of the Gantry Job, or undefined if the job is up to date. */
  spec: NonNullable<Draft<Job>['spec']> | undefined;
  status: T['status'];
}

interface Work<T extends Workload> {
  name: string;
  /** Whether the status depends on the nodes' labels and taints. */
  watchesNodes?: boolean;
  /**
   * Maintains the workload's revisions, and returns its job and status. Returns undefined if it has to wait
   * for a revision. Not called for workloads that are being deleted.
   */
  reconcile: (workload: T, context: WorkloadContext) => Promise<Desired<T> | undefined>;
}

export function workloadController<T extends Workload>(
  resource: Resource<T>,
  { name, watchesNodes, reconcile }: Work<T>,
): ControllerDefinition {
  const pacer = new ReconcilePacer();
  const builder = controller(resource);
  if (watchesNodes)
    builder.watches(Node, (_node, { cache }) => cache(resource).list().map(keyOf), affectsPlacement);
  return builder
    .owns(Job)
    .index(Node, networksIndex, networksOf)
    .watches(Task, ownersOfJob(resource), unlessOnlyUsage)
    .index(ControllerRevision, ownerlessIndex, ownerlessIn)
    .index(resource, selectorIndex, workloadSelectorKeys)
    .index(Task, madeForIndex, madeFor)
    .owns(ControllerRevision)
    .watches(ControllerRevision, adoptersOf(resource))
    .options({ ...workloadOptions, name })
    .reconcile(async (workload, context): Promise<Result | undefined> => {
      const { cache, client, clock, key } = context;
      const pauseMs = pacer.pauseMs(key, clock.monotonicMs());
      if (pauseMs > 0) return { requeueAfterMs: pauseMs };
      if (workload.metadata.deletionTimestamp !== undefined) return undefined;
      const owner = { resource, object: workload };
      const candidates = claimableBy(workload, cache(ControllerRevision));
      if (await claim(owner, { resource: ControllerRevision, candidates }, context)) return undefined;
      const workloadContext = workloadContextOf(workload, context);
      const { job, facts } = workloadContext;
      await syncPodOwnership(workload, job, context);
      const desired = await reconcile(workload, workloadContext);
      if (!desired) return undefined;
      const isOrphaned = job !== undefined && orphanedWorkloads(job).length > 0;
      const spec = desired.spec ?? (isOrphaned ? job.spec : undefined);
      let refusal: ApiError | undefined;
      if (spec && ((job && !isOrphaned) || (await mayAdopt(owner, client))))
        ({ refusal } = await syncJob(workload, { job, spec }, context));
      const failure = { before: workload.status.conditions, message: creationFailure(job, refusal) };
      const status = withReplicaFailure(desired.status, { ...failure, nowMs: clock.now() });
      if (!sameJson(status, workload.status))
        await ignoringChanges(() => client.updateStatus(resource, statusBody(workload, status)));
      if (refusal) throw refusal;
      pacer.note(key, { tasks: facts.length, isQuiet: true, isNoOp: false, nowMs: clock.monotonicMs() });
      return whenFactsChange(facts, clock.now());
    });
}

/** Requeues a workload for the moment at which one of its pods becomes available or is lost. */
export function whenFactsChange(facts: readonly TaskFacts[], nowMs: number): Result | undefined {
  const atMs = facts.reduce((first, { changesAtMs = first }) => Math.min(first, changesAtMs), Infinity);
  return atMs === Infinity ? undefined : { requeueAfterMs: Math.max(0, atMs - nowMs) };
}

function workloadContextOf(workload: KubeObject, context: ReconcileContext): WorkloadContext {
  const { cache, clock } = context;
  const [job] = cache(Job).ownedBy(workload);
  return {
    ...context,
    job,
    haveNetworks: allNodesSupportNetworks(cache(Node)),
    facts: job ? podFacts(job, cache(Task).ownedBy(job), clock.now()) : [],
  };
}

function podFacts(job: Job, tasks: readonly Task[], nowMs: number): TaskFacts[] {
  return factsOf(job, tasks, nowMs).map((fact) => {
    if (!fact.isTerminating) return fact;
    const { deletionTimestamp: _, ...metadata } = fact.task.metadata;
    const [{ ready, available } = fact] = factsOf(job, [{ ...fact.task, metadata }], nowMs);
    return { ...fact, ready, available };
  });
}
