/**
 * The code that the Kubernetes workload controllers share. It reconciles a workload when the workload's
 * Gantry Job, pods or revisions change, and writes the status if it has changed. Changes are batched. The
 * more pods a workload has, the longer the batching delay.
 */
import { isDeepStrictEqual } from 'node:util';
import { Job, Node, type Resource, Task } from '../../api/kinds/resources.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import {
  type ControllerDefinition,
  controller,
  type KeyMapping,
  type ReconcileContext,
  type Result,
} from '../../client/controller.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import { ReconcilePacer } from '../job/reconcile-pacer.ts';
import { factsOf, type TaskFacts } from '../job/task-facts.ts';
import { madeFor, madeForIndex, orphansIndex, orphansOf, syncPodOwnership } from './pod-ownership.ts';
import { allNodesSupportNetworks, ownersOfJob } from './related-objects.ts';

interface Workload extends KubeObject {
  status: object;
}

export interface WorkloadContext extends ReconcileContext {
  /** The Gantry Job that runs the workload's pods, or undefined if it has not been created yet. */
  job: Job | undefined;
  nodes: readonly Node[];
  /** Whether every node can give tasks their own network. */
  haveNetworks: boolean;
  /** Returns the current state of the workload's pods, read from the cache at the time of the call. */
  podFacts: () => TaskFacts[];
}

interface Work<T extends Workload> {
  name: string;
  /** The kind that stores the workload's revisions: ReplicaSet or ControllerRevision. */
  versions?: Resource<KubeObject>;
  /** Maps a ReplicaSet or ControllerRevision that has no owner to the workloads that can adopt it. */
  adopters?: KeyMapping<KubeObject>;
  /**
   * Given a task that does not belong to a Gantry Job, returns the workloads (such as ReplicaSets) that own
   * the task or can adopt it.
   */
  others?: KeyMapping<Task>;
  /**
   * Reconciles one workload and returns its new status, or undefined to leave the status unchanged. Not
   * called for workloads that are being deleted.
   */
  reconcile: (workload: T, context: WorkloadContext) => Promise<T['status'] | undefined>;
}

export function workloadController<T extends Workload>(
  resource: Resource<T>,
  { name, versions, adopters, others, reconcile }: Work<T>,
): ControllerDefinition {
  const pacer = new ReconcilePacer();
  const builder = controller(resource)
    .owns(Job)
    .reads(Node)
    .watches(Task, ownersOfJob(resource))
    .index(Task, madeForIndex, madeFor);
  if (others) builder.watches(Task, others).index(Task, orphansIndex, orphansOf);
  if (versions) builder.owns(versions);
  if (versions && adopters) builder.watches(versions, adopters);
  return builder
    .options({ name, gatherMs: 20 })
    .reconcile(async (workload, context): Promise<Result | undefined> => {
      const { cache, client, clock, key } = context;
      const pauseMs = pacer.pauseMs(key, clock.monotonicMs());
      if (pauseMs > 0) return { requeueAfterMs: pauseMs };
      if (workload.metadata.deletionTimestamp !== undefined) return undefined;
      const workloadContext = workloadContextOf(workload, context);
      await syncPodOwnership(workload, workloadContext.job, context);
      const status = await reconcile(workload, workloadContext);
      if (status && !isDeepStrictEqual(status, workload.status))
        await ignoringChanges(() => client.updateStatus(resource, { ...workload, status }));
      const tasks = cache(Job).ownedBy(workload)[0]?.status.replicas ?? 0;
      pacer.note(key, { tasks, isQuiet: true, isNoOp: false, nowMs: clock.monotonicMs() });
      return undefined;
    });
}

function workloadContextOf(workload: KubeObject, context: ReconcileContext): WorkloadContext {
  const { cache, clock } = context;
  const [job] = cache(Job).ownedBy(workload);
  const nodes = cache(Node).list();
  return {
    ...context,
    job,
    nodes,
    haveNetworks: allNodesSupportNetworks(nodes),
    podFacts: () => (job ? factsOf(job, cache(Task).ownedBy(job), clock.now()) : []),
  };
}
