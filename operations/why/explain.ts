/**
 * Chooses the explanation that applies to an object's current state. Used by `gantry why` and the dashboard.
 */

import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import {
  Backfill,
  BatchJob,
  CronWorkflow,
  DaemonSet,
  Deployment,
  HorizontalPodAutoscaler,
  Ingress,
  Job,
  NodePool,
  ReplicaSet,
  ReplicationController,
  Reservation,
  type Resource,
  StatefulSet,
  Workflow,
  WorkflowTemplate,
} from '../../api/kinds/resources.ts';
import { type Condition, conditionOf } from '../../api/meta/conditions.ts';
import { type KubeObject, keyOf } from '../../api/meta/object-meta.ts';
import { autoscalerLines, autoscalersOf } from '../jobs/autoscalers.ts';
import { replicaFailureOf } from '../jobs/replica-failure.ts';
import { scaleLines } from '../jobs/scale-reason.ts';
import { findTask, isTaskKind, type NamespaceScope, type ObjectReference } from '../objects/task-name.ts';
import { restartLines } from './distributed-why.ts';
import { explainIngress, type IngressExplanation } from './ingress-why.ts';
import { explainPool, type PoolExplanation } from './pool-why.ts';
import { explainQueuedJob, type QueueExplanation } from './queue-why.ts';
import { explainReservation, type ReservationExplanation } from './reservation-why.ts';
import { type ExplainOptions, explainTask, type TaskExplanation } from './task-why.ts';
import {
  explainBackfill,
  explainCronWorkflow,
  explainTemplate,
  type WorkflowSourceExplanation,
} from './workflow-source-why.ts';
import { explainWorkflow, type WorkflowExplanation } from './workflow-why.ts';

interface AutoscalerExplanation {
  type: 'Autoscaler';
  autoscaler: string;
  message: string[];
}

/** Explains why the job controller cannot create or update a job's tasks. */
interface ReplicaFailureExplanation {
  type: 'ReplicaFailure';
  job: string;
  /** The kind of the Kubernetes workload that `job` names. Unset for a Gantry Job. */
  kind?: string;
  message: string;
}

/** Explains the current task count of an autoscaled job (`spec.scale`). */
interface JobScaleExplanation {
  type: 'JobScale';
  job: string;
  message: string[];
}

/** Explains the last restart of a distributed job's members. */
interface GroupRestartExplanation {
  type: 'GroupRestart';
  job: string;
  message: string[];
}

/** The vertical autoscaler's message about the job's resource requests. */
interface TaskSizeExplanation {
  type: 'TaskSize';
  job: string;
  message: string;
}

/**
 * Extra information that `gantry why` reports about a workload in addition to the main explanation. An
 * example is the decision of the workload's autoscaler.
 */
export type Note =
  | AutoscalerExplanation
  | ReplicaFailureExplanation
  | JobScaleExplanation
  | GroupRestartExplanation
  | TaskSizeExplanation;

export type Explanation = (
  | AutoscalerExplanation
  | ReplicaFailureExplanation
  | JobScaleExplanation
  | GroupRestartExplanation
  | IngressExplanation
  | PoolExplanation
  | ReservationExplanation
  | QueueExplanation
  | TaskExplanation
  | WorkflowExplanation
  | WorkflowSourceExplanation
) & {
  /** The message of the job's ReplicaFailure condition. */
  replicaFailure?: string | undefined;
};

export interface ExplainRequest extends ExplainOptions, NamespaceScope {
  /**
   * A callback for partial findings, such as the autoscaler's decision. It is called as soon as each finding
   * is available, so the caller gets them even if `explain` later throws because the workload has no task.
   */
  onNote?: ((note: Note) => void) | undefined;
}

/**
 * To explain a workload, Gantry picks one of its tasks and explains that task. It prefers a task whose phase
 * comes earlier in this list.
 */
const phases = ['Pending', 'Unknown', 'Failed', 'Running', 'Succeeded'] as const;

/**
 * Explains an object's state. Throws ApiError NotFound if the object does not exist or currently has no task.
 * Throws UsageError if objects of this kind never have tasks.
 */
export async function explain(object: ObjectReference, request: ExplainRequest): Promise<Explanation> {
  const { client, clock, namespace, onNote } = request;
  const { group = '', kind, name } = object;
  if (kind === NodePool.kind) return explainPool(await client.get(NodePool, { name }));
  if (kind === Reservation.kind)
    return explainReservation(await client.get(Reservation, { namespace, name }));
  if (kind === Workflow.kind && group === Workflow.group)
    return explainWorkflow(await client.get(Workflow, { namespace, name }), request);
  if (kind === WorkflowTemplate.kind && group === Workflow.group)
    return explainTemplate(await client.get(WorkflowTemplate, { namespace, name }), request);
  if (kind === CronWorkflow.kind && group === Workflow.group)
    return explainCronWorkflow(await client.get(CronWorkflow, { namespace, name }), request);
  if (kind === Backfill.kind && group === Workflow.group)
    return explainBackfill(await client.get(Backfill, { namespace, name }), request);
  if (kind === Ingress.kind && group === Ingress.group)
    return explainIngress(await client.get(Ingress, { namespace, name }));
  if (kind === HorizontalPodAutoscaler.kind)
    return explainAutoscaler(await client.get(HorizontalPodAutoscaler, { namespace, name }), clock.now());
  if (onNote && kind !== undefined && !isTaskKind(kind))
    for (const autoscaler of await autoscalersOf(client, { group, kind, namespace, name }))
      onNote(explainAutoscaler(autoscaler, clock.now()));
  const refused = await explainRefusedPods(object, request);
  if (refused) return refused;
  const job = kind === Job.kind ? await findJob(name, request) : undefined;
  const explanation =
    (job && (await explainJob(job, request))) ??
    (await explainTask({ namespace, name: await findTask(object, request, phases) }, request));
  return { ...explanation, replicaFailure: job && replicaFailureOf(job) };
}

type Workload = KubeObject & { status: { conditions?: Condition[] } };
const workloads: readonly Resource<Workload>[] = [
  Deployment,
  ReplicaSet,
  ReplicationController,
  StatefulSet,
  DaemonSet,
  BatchJob,
];

/** Explains a Kubernetes workload whose pods cannot be created. Returns undefined for any other object. */
async function explainRefusedPods(
  { group, kind, name }: ObjectReference,
  { client, namespace }: ExplainRequest,
): Promise<ReplicaFailureExplanation | undefined> {
  const resource = workloads.find((one) => one.kind === kind && one.group === group);
  if (!resource) return undefined;
  const workload = await client.get(resource, { namespace, name });
  const cause = replicaFailureOf(workload);
  if (cause === undefined) return undefined;
  const message = `cannot create its pods: ${cause}`;
  return { type: 'ReplicaFailure', job: keyOf(workload), kind: resource.kind, message };
}

function explainAutoscaler(autoscaler: HorizontalPodAutoscaler, nowMs: number): AutoscalerExplanation {
  return { type: 'Autoscaler', autoscaler: keyOf(autoscaler), message: autoscalerLines(autoscaler, nowMs) };
}

/**
 * Returns the job, or undefined if it does not exist. That is not an error, because a deleted job may still
 * have tasks.
 */
async function findJob(name: string, { client, namespace }: ExplainRequest): Promise<Job | undefined> {
  const { items } = await client.list(Job, { namespace, fieldSelector: `metadata.name=${name}` });
  return items[0];
}

/**
 * Returns an explanation for the job as a whole. Returns undefined if the caller should explain one of the
 * job's tasks instead.
 */
async function explainJob(
  job: Job,
  { client, clock, onNote, onWarning }: ExplainRequest,
): Promise<Explanation | undefined> {
  const key = keyOf(job);
  const { conditions, replicas = 0, pending = 0, unknown = 0 } = job.status;
  const isQueued = conditionOf(conditions, 'Admitted')?.status === 'False';
  const cause = replicaFailureOf(job);
  if (cause !== undefined) {
    const message = `cannot create or update its tasks: ${cause}`;
    const failure: ReplicaFailureExplanation = { type: 'ReplicaFailure', job: key, message };
    if (replicas + pending === 0 && !isQueued) return failure;
    onNote?.(failure);
  }
  const restart = restartLines(job, clock.now());
  if (restart) {
    const explanation: GroupRestartExplanation = { type: 'GroupRestart', job: key, message: restart };
    if (pending + unknown === 0 && (!isQueued || isFinished(job))) return explanation;
    onNote?.(explanation);
  }
  if (isQueued) return explainQueuedJob(job, { client, clock, onWarning });
  const size = conditionOf(conditions, 'RightSized')?.message;
  if (size !== undefined) onNote?.({ type: 'TaskSize', job: key, message: size });
  if (job.spec.scale) {
    const scale: JobScaleExplanation = { type: 'JobScale', job: key, message: scaleLines(job, clock.now()) };
    if (pending + unknown === 0) return scale;
    onNote?.(scale);
  }
  return undefined;
}
