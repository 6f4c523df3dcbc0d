/**
 * Reads the details that only some kinds have, such as the scheduler's analysis of a pending task, a queue's
 * decision or the steps of a workflow. A diagnosis shows them after the cause.
 */
import { isKind } from '../../api/kinds/health/related.ts';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import {
  Backfill,
  CronWorkflow,
  HorizontalPodAutoscaler,
  Ingress,
  Job,
  NodePool,
  type ReplicaSet,
  Reservation,
  Service,
  Task,
  Workflow,
  WorkflowTemplate,
} from '../../api/kinds/resources.ts';
import { jobOwnerKinds } from '../../api/kinds/resources-by-trait.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { type KubeObject, keyOf } from '../../api/meta/object-meta.ts';
import { autoscalerLines, autoscalersOf } from '../jobs/autoscalers.ts';
import { replicaFailureOf } from '../jobs/replica-failure.ts';
import { scaleLines } from '../jobs/scale-reason.ts';
import type { NamespaceScope } from '../objects/task-name.ts';
import type { Trace } from './causes/trace.ts';
import { taskToExamine } from './causes/workloads.ts';
import { restartLines } from './distributed-why.ts';
import { explainIngress, type IngressExplanation } from './ingress-why.ts';
import { type ObjectGraph, typeOf } from './object-graph.ts';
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
  /** The message of a Gantry Job's ReplicaFailure condition. */
  replicaFailure?: string;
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

export type Details =
  | AutoscalerExplanation
  | ReplicaFailureExplanation
  | JobScaleExplanation
  | GroupRestartExplanation
  | TaskSizeExplanation
  | IngressExplanation
  | PoolExplanation
  | ReservationExplanation
  | QueueExplanation
  | TaskExplanation
  | WorkflowExplanation
  | WorkflowSourceExplanation;

export interface DetailsRequest extends ExplainOptions, NamespaceScope {
  /** Whether to analyze a task's placement even if `isAboutPlacement` is false. This reads the whole cluster. */
  withPlacement?: boolean | undefined;
}

interface Subjects {
  object: KubeObject;
  /** The task that represents the object, such as a failing task of a job. */
  task: Task | undefined;
  /** Whether to explain placement: the task waits for a node, or the user asked about a task that works. */
  isAboutPlacement: boolean;
}

export function detailSubjects({ chain, cause }: Trace, graph: ObjectGraph): Subjects {
  const object = chain[0]!;
  const job = chain.find((each) => isKind(each, Job));
  const task = job
    ? taskToExamine(job, graph)
    : (chain.find((each) => isKind(each, Task)) ??
      (isKind(object, Service) ? graph.related(Task).selectedBy(Task, object)[0] : undefined));
  const isWaiting = task?.status.phase === 'Pending' && task.spec.nodeName === undefined;
  const isBlockedByClaim =
    chain.at(-1)?.kind === 'PersistentVolumeClaim' || cause?.reason === 'PersistentVolumeClaimNotFound';
  const works = !cause || graph.health(object)?.state === 'Healthy';
  return { object, task, isAboutPlacement: isWaiting ? !isBlockedByClaim : task === object && works };
}

/** Returns the details, with the main one last. */
export async function readDetails(
  { object, task, isAboutPlacement }: Subjects,
  request: DetailsRequest,
): Promise<Details[]> {
  const own = await detailsOfKind(object, request);
  if (own) return [own];
  const ofTask = async (): Promise<Details[]> =>
    task && (isAboutPlacement || request.withPlacement) ? [await explainTask(task, request)] : [];
  const kind = [Job, ...jobOwnerKinds].find((each) => typeOf(each) === typeOf(object));
  if (!kind) return ofTask();
  const { client, clock, namespace } = request;
  const autoscalers = await autoscalersOf(client, { ...kind, namespace, name: object.metadata.name });
  const scaling = autoscalers.map((each) => explainAutoscaler(each, clock.now()));
  if (isKind(object, Job)) return [...scaling, ...(await jobDetails(object, ofTask, request))];
  const refusal = replicaFailureOf(object as ReplicaSet);
  if (refusal === undefined) return [...scaling, ...(await ofTask())];
  const message = `cannot create its pods: ${refusal}`;
  return [...scaling, { type: 'ReplicaFailure', job: keyOf(object), kind: object.kind, message }];
}

async function detailsOfKind(object: KubeObject, request: DetailsRequest): Promise<Details | undefined> {
  if (isKind(object, NodePool)) return explainPool(object);
  if (isKind(object, Reservation)) return explainReservation(object);
  if (isKind(object, Workflow)) return explainWorkflow(object, request);
  if (isKind(object, WorkflowTemplate)) return explainTemplate(object, request);
  if (isKind(object, CronWorkflow)) return explainCronWorkflow(object, request);
  if (isKind(object, Backfill)) return explainBackfill(object, request);
  if (isKind(object, Ingress)) return explainIngress(object);
  return isKind(object, HorizontalPodAutoscaler) ? explainAutoscaler(object, request.clock.now()) : undefined;
}

function explainAutoscaler(autoscaler: HorizontalPodAutoscaler, nowMs: number): AutoscalerExplanation {
  return { type: 'Autoscaler', autoscaler: keyOf(autoscaler), message: autoscalerLines(autoscaler, nowMs) };
}

/** Returns the job's details, followed by those of one task unless the job's own details already explain its state. */
async function jobDetails(
  job: Job,
  ofTask: () => Promise<Details[]>,
  request: DetailsRequest,
): Promise<Details[]> {
  const [key, nowMs] = [keyOf(job), request.clock.now()];
  const { conditions, replicas = 0, pending = 0, unknown = 0 } = job.status;
  const isQueued = conditionOf(conditions, 'Admitted')?.status === 'False';
  const details: Details[] = [];
  const replicaFailure = replicaFailureOf(job);
  if (replicaFailure !== undefined) {
    const message = `cannot create or update its tasks: ${replicaFailure}`;
    details.push({ type: 'ReplicaFailure', job: key, message, replicaFailure });
    if (replicas + pending === 0 && !isQueued) return details;
  }
  const restart = restartLines(job, nowMs);
  if (restart) {
    details.push({ type: 'GroupRestart', job: key, message: restart });
    if (pending + unknown === 0 && (!isQueued || isFinished(job))) return details;
  }
  if (isQueued) return [...details, await explainQueuedJob(job, request)];
  const size = conditionOf(conditions, 'RightSized')?.message;
  if (size !== undefined) details.push({ type: 'TaskSize', job: key, message: size });
  if (job.spec.scale) {
    details.push({ type: 'JobScale', job: key, message: scaleLines(job, nowMs) });
    if (pending + unknown === 0) return details;
  }
  return [...details, ...(await ofTask())];
}
