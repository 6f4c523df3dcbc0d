/**
 * The vertical autoscaler. It tracks the usage that each job's tasks report in their status, and writes
 * recommended resource requests to the job's `status.recommendation`.
 *
 * If the job's mode is Auto, the recommendation is also applied. New tasks are created with the recommended
 * requests (controllers/workloads/job/task-template.ts). Running tasks are resized in place, or replaced by a task on
 * another node.
 *
 * The usage history is held in memory, and is saved to the job's status only when the recommendation changes.
 * A job with steady usage therefore causes no writes. A new leader resumes from the saved history. Each job
 * is reconciled once a minute, and whenever a container is OOM-killed.
 */
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { HorizontalPodAutoscaler, Job, LimitRange, Node, Task } from '../../../api/kinds/resources.ts';
import { undefinedIf } from '../../../api/meta/api-error.ts';
import {
  type ControllerDefinition,
  controller,
  generationChanged,
  type Predicate,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { sameJson } from '../../../lib/json.ts';
import { withOwnerEvents } from '../../workloads/kubernetes/owner-events.ts';
import { annotatedSizing, workloads } from './annotated-sizing.ts';
import { applySizes } from './apply-sizes.ts';
import { withSizing } from './conditions.ts';
import { decideSizes, type SizingPlan } from './decide.ts';
import { LargestNode } from './largest-node.ts';
import { wasOomKilled } from './oom-kills.ts';
import { recommend } from './recommend.ts';
import { requestableIn } from './requestable.ts';
import { autoscalerIndex, scaledBy, targetsOf } from './scaled-by.ts';
import { UsageTracker } from './usage-tracker.ts';

const intervalMs = 60_000;
/** The requeue delay when work remains after a reconcile. */
const soonMs = 2000;

/**
 * An event filter that detects OOM kills. It accepts a task event if one of the task's containers was
 * OOM-killed and the container statuses have changed.
 */
const whenKilled: Predicate<Task> = (change) => {
  const { containerStatuses = [] } = change.object.status;
  if (change.type === 'deleted' || !containerStatuses.some(wasOomKilled)) return false;
  return change.type !== 'updated' || !sameJson(containerStatuses, change.old.status.containerStatuses);
};

export function verticalAutoscalerController(): ControllerDefinition {
  const [memory, largest] = [new UsageTracker(), new LargestNode()];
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
      if (job && job.metadata.deletionTimestamp === undefined)
        return evaluateJob(job, context, { memory, largest });
      memory.forget(key);
      return undefined;
    });
}

interface Known {
  memory: UsageTracker;
  largest: LargestNode;
}

async function evaluateJob(job: Job, context: ReconcileContext, known: Known): Promise<Result | undefined> {
  const { key, clock, random } = context;
  const { memory } = known;
  const isOver = isFinished(job);
  // Skip jobs that finished before this controller started, since they have no new usage to record.
  if (isOver && !memory.isTracking(key)) return undefined;
  const tasks = context.cache(Task).ownedBy(job);
  const next = recommended(job, tasks, { context, known });
  const plan = isOver ? nothingToDo : decideSizes(next, tasks, clock.now());
  const conditions = withSizing(next, { plan, refusal: memory.refusalOf(key) }, clock.now());
  const status = { ...next.status, ...(conditions ? { conditions } : {}) };
  const written = sameJson(status, job.status) ? job : await writeStatus({ ...job, status }, context);
  // If the status write conflicted, requeue the job explicitly. This controller does not reconcile a job when
  // only the job's status changes.
  if (!written) return { requeueAfterMs: soonMs };
  if (isOver || job.spec.resources?.mode === 'Off') {
    memory.forget(key);
    return undefined;
  }
  const { refusal, isMore } = await applySizes(written, plan, {
    client: context.client,
    events: withOwnerEvents(context.events, job),
  });
  memory.setRefusal(key, refusal);
  // Add jitter, so that jobs created at the same time are not all reconciled at once.
  return { requeueAfterMs: isMore ? soonMs : intervalMs * (0.9 + 0.2 * random.next()) };
}

const nothingToDo: SizingPlan = { resizes: [], waiting: [] };

/** Returns the job with an up-to-date `status.recommendation`. */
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
  const evidence = memory.observe(key, job, { jobs: cache(Job), tasks, nowMs });
  const inputs = {
    ...requestableIn(job, largest.of(context), context),
    scaledBy: scaledBy(job, context),
    resources,
    nowMs,
  };
  const recommendation = (evidence && recommend(job, evidence, inputs)) ?? before;
  return { ...job, status: { ...status, ...(recommendation ? { recommendation } : {}) } };
}

/** Writes the job's status. Returns undefined if the job was changed or deleted in the meantime. */
async function writeStatus(job: Job, { client }: ReconcileContext): Promise<Job | undefined> {
  return client.updateStatus(Job, job).catch(undefinedIf('Conflict', 'NotFound'));
}
