/**
 * Computes queue admissions and statuses by applying the algorithm in fair-share.ts to Queue, Job and
 * standalone Task objects. Pure functions.
 */
import { isDeepStrictEqual } from 'node:util';
import { queueLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { isStandalone } from '../../../api/kinds/jobs/queued-task.ts';
import { reservationOf, unitCapacities, unitIn } from '../../../api/kinds/reservations/reservation-units.ts';
import type { Job, PriorityClass, Queue, Task } from '../../../api/kinds/resources.ts';
import { QueueTree } from '../../../api/kinds/scheduling/queue-tree.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { controllerOf } from '../../../api/meta/object-meta.ts';
import { resourceList } from '../../../api/meta/quantity.ts';
import {
  applicantOf,
  givingWay,
  isOfFramework,
  launchedOf,
  leftoversOf,
  overdueAtMs,
  prioritiesOf,
  standaloneApplicant,
  termsOf,
} from './applicants.ts';
import { allocateWithPodGroups, type PodGroups } from './pod-groups.ts';
import { queueStatusOf } from './queue-status.ts';
import { coveragesIn, placedUnits, type QueueContent, uncoveredPart } from './reservation-cover.ts';
import { refusalOf, withJobTimes, withTaskTimes } from './run-times.ts';
import type { Applicant, Leftover, Shares } from './shares.ts';
import { slotReuseTest } from './slot-reuse.ts';
import { isGivingWay, type Placement, problemOfTask, unschedulableOf } from './unschedulable.ts';

/** The maximum number of times that `settledQueues` runs the admission algorithm to find the steady state. */
const maxRounds = 100;

export interface QueueView {
  queues: readonly Queue[];
  /** The jobs that have `spec.queue` set. */
  jobs: readonly Job[];
  priorityClasses: readonly PriorityClass[];
  /** The tasks that have a queue label. */
  tasks: readonly Task[];
  /** Tasks that have no queue label, but count against their namespace's queue. */
  preexisting?: readonly Leftover[];
  /** The current time. Past usage and the protection from starvation depend on it. */
  nowMs?: number;
  /** Used to find jobs that cannot be placed on a node. If unset, their `status.admission.unschedulable` is used. */
  placement?: Placement | undefined;
  /** If unset, the members of PodGroups are admitted like any other tasks. */
  podGroups?: PodGroups | undefined;
}

type QueueContents = Required<Pick<QueueView, 'jobs' | 'tasks' | 'preexisting' | 'nowMs'>> &
  Pick<QueueView, 'podGroups'>;

export interface QueueDecision {
  queue: Queue;
  status: Queue['status'];
  admissions: readonly { job: Job; admission: NonNullable<Job['status']['admission']> }[];
  /**
   * The standalone tasks (tasks that belong to no job) that the queue has admitted. The caller must remove
   * the queue's scheduling gate from these tasks.
   */
  released: readonly Task[];
  /** The tasks without a job that must be deleted, because their queue is reclaiming their capacity. */
  preempted: readonly Task[];
  /** The job or standalone task for which the queue keeps capacity free. */
  starving: Job | Task | undefined;
  /** The standalone tasks that cannot be placed on a node, with the reason. */
  unschedulable: readonly { task: Task; problem: string }[];
}

export function decideQueues({
  queues,
  jobs,
  priorityClasses,
  tasks,
  preexisting = [],
  nowMs = 0,
  placement,
  podGroups,
}: QueueView): QueueDecision[] {
  const priorities = prioritiesOf(priorityClasses);
  const tree = new QueueTree(queues);
  const tasksByOwner = Map.groupBy(tasks, (task) => controllerOf(task)?.uid);
  const runLimits = new Map(queues.map((queue) => [queue.metadata.name, tree.runLimitsOf(queue)]));
  const applicants = jobs.map((job) => {
    const own = tasksByOwner.get(job.metadata.uid) ?? [];
    const limits = runLimits.get(job.spec.queue ?? '') ?? {};
    const whole = withJobTimes(applicantOf(job, priorities), job, { limits, tasks: own, nowMs });
    const unschedulable = placement
      ? unschedulableOf(job, { tasks: own, priority: whole.priority, placement, nowMs })
      : job.status.admission?.unschedulable;
    const givesWay = unschedulable && isGivingWay(unschedulable, nowMs);
    const applicant = givesWay ? givingWay(whole, unschedulable.keptTasks) : whole;
    return { job, unschedulable, refusal: refusalOf(job, limits), applicant };
  });
  const standalone = tasks
    .filter((task) => isStandalone(task) && !isTerminal(task.status.phase))
    .map((task) => {
      const [whole, problem] = [
        withTaskTimes(standaloneApplicant(task), task, nowMs),
        placement && problemOfTask(task, { placement, nowMs }),
      ];
      return { task, problem, applicant: problem === undefined ? whole : givingWay(whole, 0) };
    });
  const all = [...applicants, ...standalone].map(({ applicant }) => applicant);
  for (const { task, applicant } of standalone)
    if (applicant.held === 0) applicant.priority = Math.min(applicant.priority, lowestUser(task, all));
  for (const applicant of all) applicant.isOverdue = nowMs >= overdueAtMs(tree, applicant);
  const shares = sharesOf(tree, all, { jobs, tasks, preexisting, nowMs, podGroups });
  const countOf = ({ uid }: Applicant): number => shares.tasks.get(uid) ?? 0;
  const members = Map.groupBy(all, ({ queue }) => queue);
  const counts = new Map(
    tree.queues.map((queue) => {
      const own = members.get(queue.metadata.name) ?? [];
      const admitted = own.reduce((sum, applicant) => sum + countOf(applicant), 0);
      const wanted = own.reduce((sum, { wanted, optional = 0 }) => sum + wanted + optional, 0);
      return [queue, { admitted, waiting: Math.max(0, wanted - admitted) }];
    }),
  );
  const jobsByQueue = Map.groupBy(applicants, ({ applicant }) => applicant.queue);
  const mayReuseSlots = slotReuseTest(all, shares);
  return tree.queues.map((queue) => {
    const own = jobsByQueue.get(queue.metadata.name) ?? [];
    const admissions = own.map(({ job, unschedulable, refusal, applicant }) => {
      const { uid, held, requests } = applicant;
      const [count, reserved] = [shares.tasks.get(uid) ?? 0, shares.reserved.get(uid) ?? 0];
      const admission = { tasks: count, held: Math.max(held, count), requests: resourceList(requests) };
      return {
        job,
        admission: {
          ...admission,
          ...(reserved > 0 ? { reserved } : {}),
          ...(!refusal && mayReuseSlots(job, applicant) ? { reusesSlots: true } : {}),
          ...(shares.backfilled.has(uid) ? { backfilled: true } : {}),
          ...(refusal && !isFinished(job) ? { refusal } : {}),
          ...(unschedulable ? { unschedulable } : {}),
        },
      };
    });
    const changed = (by: number): Task[] =>
      standalone
        .filter(
          ({ applicant }) =>
            applicant.queue === queue.metadata.name && countOf(applicant) - applicant.tasks === by,
        )
        .map(({ task }) => task);
    const released = changed(1);
    const hasAdmitted =
      released.length > 0 ||
      admissions.some(({ job, admission }) => admission.tasks > (job.status.admission?.tasks ?? 0));
    const status = queueStatusOf(queue, { tree, ledger: shares.ledger, counts, hasAdmitted, nowMs });
    const uid = members.get(queue.metadata.name)?.find((member) => shares.starving.has(member.uid))?.uid;
    const starving =
      uid === undefined ? undefined : [...jobs, ...tasks].find(({ metadata }) => metadata.uid === uid);
    const unschedulable = standalone.flatMap(({ task, problem, applicant }) =>
      problem !== undefined && applicant.queue === queue.metadata.name ? [{ task, problem }] : [],
    );
    return {
      queue,
      status,
      admissions,
      released,
      preempted: changed(-1),
      starving,
      unschedulable,
    };
  });
}

/**
 * Returns the highest priority that a Reservation's placeholder task may have while it waits for queue
 * admission. A placeholder runs nothing, and only holds capacity for the Reservation.
 *
 * The result is the lowest priority among the admitted jobs and tasks that use the Reservation. Preemption
 * requires a higher priority than the victim's, so the placeholder cannot preempt the workloads that it holds
 * capacity for. Returns Infinity (no cap) if `task` is not a placeholder.
 */
function lowestUser(task: Task, applicants: readonly Applicant[]): number {
  const reservation = reservationOf(task);
  if (reservation === undefined) return Number.POSITIVE_INFINITY;
  return applicants.reduce(
    (lowest, user) =>
      user.reservation === reservation && user.tasks > 0 ? Math.min(lowest, user.priority) : lowest,
    Number.POSITIVE_INFINITY,
  );
}

/**
 * Divides the capacity of the queues among tasks. A task that fits in a Reservation needs no further
 * capacity, because its queue is already charged for the Reservation. Such tasks do not compete with the
 * others, and are added to the result at the end.
 */
function sharesOf(
  tree: QueueTree,
  applicants: readonly Applicant[],
  { jobs, tasks, preexisting, nowMs, podGroups }: QueueContents,
): Shares {
  const launched = [...launchedOf(tasks), ...preexisting];
  const competing = new Map(applicants.map((applicant) => [applicant.uid, applicant]));
  const covered = new Map<Applicant, number>();
  const keptUnits: Task[] = [];
  const applicantsIn = Map.groupBy(applicants, ({ queue }) => queue);
  const tasksIn = Map.groupBy(tasks, ({ metadata }) => metadata.labels?.[queueLabel]);
  const launchedIn = Map.groupBy(launched, ({ queue }) => queue);
  const contentOf = ({ metadata: { name } }: Queue): QueueContent => ({
    applicants: applicantsIn.get(name) ?? [],
    tasks: tasksIn.get(name) ?? [],
    launched: launchedIn.get(name) ?? [],
  });
  for (const [queue, { covers, isOverdrawn }] of coveragesIn(tree, contentOf)) {
    const content = contentOf(queue);
    for (const unit of placedUnits(content.tasks))
      if (isOverdrawn)
        competing.set(unit.metadata.uid ?? '', { ...standaloneApplicant(unit), wanted: 0, tasks: 0 });
      else keptUnits.push(unit);
    for (const applicant of content.applicants) {
      const cover = covers.get(applicant.uid);
      if (!cover) continue;
      competing.set(applicant.uid, uncoveredPart(applicant, cover));
      covered.set(applicant, cover.held + cover.more);
      launched.push({ queue: queue.metadata.name, requests: { pods: cover.held + cover.more } });
    }
  }
  const capacities = unitCapacities(keptUnits);
  const leftovers = leftoversOf(
    tasks.filter((task) => !unitIn(capacities, task)),
    jobs,
  );
  const queues = tree.queues.map((queue) => termsOf(queue, tree, nowMs));
  const shares = allocateWithPodGroups(
    { queues, jobs: [...competing.values()], leftovers, launched, nowMs },
    { jobs, tasks, podGroups },
  );
  const counts = new Map(shares.tasks);
  for (const [{ uid, wanted, optional = 0, minMember }, free] of covered) {
    const count = Math.min(wanted + optional, (counts.get(uid) ?? 0) + free);
    counts.set(uid, count < minMember ? 0 : count);
  }
  return { ...shares, tasks: counts };
}

/**
 * Predicts what the queues will have admitted once all preempted tasks have terminated. Assumes that no jobs
 * are added or removed.
 */
export function settledQueues({ placement, ...view }: QueueView): QueueDecision[] {
  // The loop below does not simulate the tasks of jobs, so find the jobs that cannot be placed once, beforehand.
  let jobs = (placement ? withUnschedulable(view, placement) : view.jobs).map(withTasksEnded);
  let tasks = view.tasks.filter(
    (task) => isOfFramework(task) || (isStandalone(task) && task.metadata.deletionTimestamp === undefined),
  );
  for (let turn = 0; ; turn++) {
    const decisions = decideQueues({ ...view, jobs, tasks });
    const admissions = new Map(
      decisions.flatMap(({ admissions: own }) =>
        own.map(({ job, admission }) => [job.metadata.uid, admission]),
      ),
    );
    const next = jobs.map((job) => {
      const admission = admissions.get(job.metadata.uid);
      return admission ? withTasksEnded({ ...job, status: { ...job.status, admission } }) : job;
    });
    const isSame = (job: Job, at: number): boolean =>
      isDeepStrictEqual(job.status.admission, jobs[at]!.status.admission);
    const released = new Set(decisions.flatMap((decision) => decision.released));
    const preempted = new Set(decisions.flatMap((decision) => decision.preempted));
    if (turn === maxRounds || (next.every(isSame) && released.size + preempted.size === 0)) return decisions;
    jobs = next;
    tasks = tasks
      .filter((task) => !preempted.has(task))
      .map((task) => (released.has(task) ? { ...task, spec: { ...task.spec, schedulingGates: [] } } : task));
  }
}

function withUnschedulable(view: QueueView, placement: Placement): Job[] {
  const decided = new Map(
    decideQueues({ ...view, placement }).flatMap(({ admissions }) =>
      admissions.map(({ job, admission }) => [job, admission.unschedulable]),
    ),
  );
  return view.jobs.map((job) => {
    const unschedulable = decided.get(job);
    const { unschedulable: stored, ...rest } = job.status.admission ?? { tasks: 0, held: 0, requests: {} };
    if (!unschedulable && !stored) return job;
    const admission = unschedulable ? { ...rest, unschedulable } : rest;
    return { ...job, status: { ...job.status, admission } };
  });
}

/**
 * Returns the job as it will be after its excess tasks have terminated. Excess tasks are those beyond the
 * number that the queue has admitted.
 */
function withTasksEnded(job: Job): Job {
  const { admission } = job.status;
  if (!admission) return job;
  return { ...job, status: { ...job.status, admission: { ...admission, held: admission.tasks } } };
}
