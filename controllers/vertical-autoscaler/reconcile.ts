/**
 * The right-size controller: follows what the tasks of each job use, recommends what they should request, and gives it to them
 * where the job says so.
 *
 *   usage in the tasks' status ─▶ evidence ─▶ status.recommendation ─▶ new tasks (controllers/job/task-template.ts)
 *                                                                  └─▶ running ones: tasks/resize, or a move
 *
 * What it learns is in memory, and in the status with each recommendation: a steady job costs no writes, and a new leader
 * goes on from there. It looks once a minute, and when a container was killed for want of memory.
 */
import { isDeepStrictEqual } from 'node:util';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import { HorizontalPodAutoscaler, Job, LimitRange, Node, Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import {
  type ControllerDefinition,
  controller,
  generationChanged,
  type Predicate,
  type ReconcileContext,
  type Result,
} from '../../client/controller.ts';
import { toldOwner } from '../workloads/told-owner.ts';
import { annotatedSizing, workloads } from './annotated-sizing.ts';
import { withSizing } from './conditions.ts';
import { decideSizes, type SizingPlan } from './decide.ts';
import { giveSizes } from './give-sizes.ts';
import { wasKilled } from './kills.ts';
import { LargestNode } from './largest-node.ts';
import { Memory } from './memory.ts';
import { recommend } from './recommend.ts';
import { requestableIn } from './requestable.ts';
import { autoscalerIndex, scaledBy, targetsOf } from './scaled-by.ts';

const lookMs = 60_000;
/** While there is more to do than one turn does. */
const soonMs = 2000;

/** A kill is news when the container ended another way before. */
const whenKilled: Predicate<Task> = (change) => {
  const { containerStatuses = [] } = change.object.status;
  if (change.type === 'deleted' || !containerStatuses.some(wasKilled)) return false;
  return (
    change.type !== 'updated' || !isDeepStrictEqual(containerStatuses, change.old.status.containerStatuses)
  );
};

export function rightSizeController(): ControllerDefinition {
  const [memory, largest] = [new Memory(), new LargestNode()];
  const jobs = controller(Job);
  for (const workload of workloads) jobs.reads(workload);
  return jobs
    .when(generationChanged)
    .owns(Task, whenKilled)
    .reads(Node)
    .reads(LimitRange)
    .index(HorizontalPodAutoscaler, autoscalerIndex, targetsOf)
    .options({ name: 'right-size' })
    .reconcileKey(async (key, context) => {
      const job = context.cache(Job).get(key);
      if (job && job.metadata.deletionTimestamp === undefined) return look(job, context, { memory, largest });
      memory.forget(key);
      return undefined;
    });
}

interface Known {
  memory: Memory;
  largest: LargestNode;
}

async function look(job: Job, context: ReconcileContext, known: Known): Promise<Result | undefined> {
  const { key, clock, random } = context;
  const { memory } = known;
  const isOver = isFinished(job);
  // Nothing more is learnt of what had ended before this controller began.
  if (isOver && !memory.knows(key)) return undefined;
  const tasks = context.cache(Task).ownedBy(job);
  const next = recommended(job, tasks, { context, known });
  const plan = isOver ? nothingToDo : decideSizes(next, tasks, clock.now());
  const conditions = withSizing(next, { plan, refusal: memory.refusalOf(key) }, clock.now());
  const status = { ...next.status, ...(conditions ? { conditions } : {}) };
  const written = isDeepStrictEqual(status, job.status)
    ? job
    : await writeStatus({ ...job, status }, context);
  // Somebody else wrote the job meanwhile, which wakes nobody here.
  if (!written) return { requeueAfterMs: soonMs };
  if (isOver || job.spec.resources?.mode === 'Off') {
    memory.forget(key);
    return undefined;
  }
  const { refusal, isMore } = await giveSizes(written, plan, {
    client: context.client,
    events: toldOwner(context.events, job),
  });
  memory.setRefusal(key, refusal);
  // Jobs that came at the same time are looked at one after the other.
  return { requeueAfterMs: isMore ? soonMs : lookMs * (0.9 + 0.2 * random.next()) };
}

const nothingToDo: SizingPlan = { resizes: [], waiting: [] };

/** The job with what its status should recommend. */
function recommended(
  job: Job,
  tasks: readonly Task[],
  { context, known: { memory, largest } }: { context: ReconcileContext; known: Known },
): Job {
  const { key, cache, clock } = context;
  const { recommendation: before, ...status } = job.status;
  const resources = job.spec.resources ? undefined : annotatedSizing(job, context);
  if ((job.spec.resources ?? resources)?.mode === 'Off') return { ...job, status };
  const nowMs = clock.now();
  const evidence = memory.look(key, job, { jobs: cache(Job), tasks, nowMs });
  const circumstances = {
    ...requestableIn(job, largest.of(context), context),
    scaledBy: scaledBy(job, context),
    resources,
    nowMs,
  };
  const recommendation = (evidence && recommend(job, evidence, circumstances)) ?? before;
  return { ...job, status: { ...status, ...(recommendation ? { recommendation } : {}) } };
}

/** Undefined when the job changed or went meanwhile. */
async function writeStatus(job: Job, { client }: ReconcileContext): Promise<Job | undefined> {
  try {
    return await client.updateStatus(Job, job);
  } catch (error) {
    if (hasReason(error, 'Conflict', 'NotFound')) return undefined;
    throw error;
  }
}
