/**
 * Explains why a queue has not admitted all tasks of a job, and suggests changes that would help. Each
 * suggestion is verified by running the controller's own admission logic. Pure functions.
 */
import type { Job, Queue } from '../../../api/kinds/resources.ts';
import { borrowingText } from '../../../api/kinds/scheduling/queue-borrowing.ts';
import { limitOf, QueueTree } from '../../../api/kinds/scheduling/queue-tree.ts';
import { totalUsage } from '../../../api/kinds/scheduling/queue-usage.ts';
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import {
  hasTaskResources,
  isTaskLevelResource,
  type Resources,
} from '../../../api/kinds/tasks/task-resources.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import {
  formatAmount,
  type ResourceAmounts,
  resourceAmounts,
  sumAmounts,
} from '../../../api/meta/quantity.ts';
import { unschedulableText } from '../../workloads/job/admission.ts';
import { applicantOf, prioritiesOf } from './applicants.ts';
import { type QueueView, settledQueues } from './decide.ts';
import { refusalOf } from './run-times.ts';
import { isGivingWay } from './unschedulable.ts';

export interface WhyWaiting {
  message: string;
  /** Other facts that affect the order of admission: past usage, and starving jobs. */
  notes: string[];
  /**
   * Changes that would let the queue admit more of the job's tasks. `text` describes the change and starts
   * with `if`. `tasks` is the number of tasks that would then be admitted.
   */
  ideas: { text: string; tasks: number }[];
}

interface Suggestion {
  text: string;
  view: QueueView;
}

/**
 * Limits on hints of the form "if job X finished", which tell a user how a waiting job could be admitted. At
 * most 3 such hints are shown. Each candidate job costs a simulation of queue admission, so at most 100 are
 * tried.
 */
const maxJobs = 3;
const maxTries = 100;

export function whyWaiting(view: QueueView, job: Job): WhyWaiting {
  const { queue: name = '' } = job.spec;
  const tree = new QueueTree(view.queues);
  const queue = tree.get(name);
  const closed = (message: string): WhyWaiting => ({ message, notes: [], ideas: [] });
  if (!queue) return closed(`queue ${JSON.stringify(name)} not found`);
  if (queue.metadata.deletionTimestamp !== undefined)
    return closed(`queue ${name} is being deleted and admits no tasks`);
  const problem = tree.problemOf(queue);
  if (problem) return closed(`queue ${name} admits no tasks: ${problem.message}`);
  const refusal = refusalOf(job, tree.runLimitsOf(queue));
  if (refusal) return closed(`queue ${name} admits no more of the job's tasks: ${refusal}`);
  const { tasks: now, usedBy, starving } = outcomeOf(view, job);
  const { unschedulable } = job.status.admission ?? {};
  if (unschedulable && now >= unschedulable.keptTasks && isGivingWay(unschedulable, view.nowMs ?? 0))
    return closed(
      `queue ${name} currently admits ${now} of the job's tasks: ${unschedulableText(unschedulable)}`,
    );
  const working = (ideas: readonly Suggestion[]): WhyWaiting['ideas'] =>
    ideas
      .map(({ text, view: changed }) => ({ text, tasks: outcomeOf(changed, job).tasks }))
      .filter(({ tasks }) => tasks > now);
  const requests = taskRequests(job.spec.template.spec);
  const usageOf = (level: Queue): QueueUsage => ({
    queue: level,
    used: tree.subtreeUsage(level, usedBy),
    requests,
  });
  const lineage = tree.lineageOf(queue);
  return {
    message: [
      `queue ${name} currently admits ${now} of the job's tasks`,
      ...fullOf(tree, lineage.map(usageOf), sumAmounts(tree.queues.map(usedBy))),
    ].join(', '),
    notes: [
      ...lineage.flatMap((level) => pastUsageOf(level, view.nowMs ?? 0)),
      ...starving.slice(0, maxJobs),
      ...(now === 0 && starving.length === 0 ? overtakingOf(view, job) : []),
    ],
    ideas: [
      ...working(endsOfOthers(view, job)).slice(0, maxJobs),
      ...working(lineage.flatMap((level) => largerQueues(view, usageOf(level)))),
      ...working(
        smallerTasks(view, { job, requests, used: usedBy(queue), limit: tree.limitLeftFor(queue, usedBy) }),
      ),
    ],
  };
}

function pastUsageOf({ metadata, status }: Queue, nowMs: number): string[] {
  const { borrowing } = totalUsage(status);
  return borrowing ? [`queue ${metadata.name} has lately borrowed ${borrowingText(borrowing, nowMs)}`] : [];
}

function overtakingOf({ jobs, priorityClasses }: QueueView, job: Job): string[] {
  const priorities = prioritiesOf(priorityClasses);
  const own = applicantOf(job, priorities);
  const isOvertaken = jobs
    .filter(({ spec, status }) => spec.queue === own.queue && status.admission?.tasks)
    .map((other) => applicantOf(other, priorities))
    .some(({ createdMs, priority }) => createdMs > own.createdMs && priority <= own.priority);
  if (!isOvertaken) return [];
  return [`newer jobs have overtaken it; spec.starvationSeconds of queue ${own.queue} limits for how long`];
}

interface Outcome {
  /** Describes the capacity that queues keep free for starving jobs. */
  starving: string[];
  tasks: number;
  /** Returns the resources that a queue's own jobs use. */
  usedBy: (queue: Queue) => ResourceAmounts;
}

/**
 * Simulates queue admission up to the point where all preempted tasks have terminated. Returns how many of
 * the job's tasks would be admitted. Also returns the resources (CPU, memory and so on) that would be in use.
 */
function outcomeOf(view: QueueView, { metadata, spec }: Job): Outcome {
  const decisions = settledQueues(view);
  const own = decisions.find(({ queue }) => queue.metadata.name === spec.queue);
  const usage = new Map(decisions.map(({ queue, status }) => [queue, status.used]));
  return {
    tasks: own?.admissions.find(({ job }) => job.metadata.uid === metadata.uid)?.admission.tasks ?? 0,
    usedBy: (queue) => resourceAmounts(usage.get(queue)),
    starving: decisions.flatMap(({ queue, starving }) => {
      if (!starving) return [];
      const name = `${starving.kind.toLowerCase()} ${keyOf(starving)}`;
      return `queue ${queue.metadata.name} keeps capacity free for ${name}, which has waited longer than starvationSeconds`;
    }),
  };
}

interface QueueUsage {
  queue: Queue;
  used: ResourceAmounts;
  requests: ResourceAmounts;
}

function endsOfOthers(view: QueueView, job: Job): Suggestion[] {
  return view.jobs
    .filter((other) => other.metadata.uid !== job.metadata.uid && (other.status.admission?.tasks ?? 0) > 0)
    .slice(0, maxTries)
    .map((other) => ({
      text: `if job ${keyOf(other)} finished`,
      view: { ...view, jobs: view.jobs.filter((one) => one !== other) },
    }));
}

/** Suggests raising the queue's limit or guarantee by enough to fit one more task. */
function largerQueues(view: QueueView, { queue, used, requests }: QueueUsage): Suggestion[] {
  const { name } = queue.metadata;
  const enough = (resource: string): string =>
    formatAmount(resource, (used[resource] ?? 0) + (requests[resource] ?? 0));
  const none = Object.fromEntries(
    Object.keys(sumAmounts(view.queues.map(({ spec }) => resourceAmounts(spec.guaranteed)))).map(
      (resource) => [resource, 0],
    ),
  );
  const terms = {
    limit: resourceAmounts(queue.spec.limit),
    guaranteed: { ...none, ...resourceAmounts(queue.spec.guaranteed) },
  };
  return (['limit', 'guaranteed'] as const).flatMap((field) => {
    const short = Object.entries(terms[field]).filter(
      ([resource, amount]) => (used[resource] ?? 0) + (requests[resource] ?? 0) > amount,
    );
    if (short.length === 0) return [];
    const larger = Object.fromEntries(short.map(([resource]) => [resource, enough(resource)]));
    const changed = { ...queue, spec: { ...queue.spec, [field]: { ...queue.spec[field], ...larger } } };
    const list = Object.entries(larger).map(([resource, amount]) => `${resource} ${amount}`);
    return [
      {
        text: `if the ${field === 'limit' ? 'limit' : 'guarantee'} of queue ${name} were ${list.join(', ')}`,
        view: { ...view, queues: view.queues.map((one) => (one === queue ? changed : one)) },
      },
    ];
  });
}

/**
 * Suggests smaller resource requests for the job's tasks, so that a task fits in the unused part of the
 * queue's limit.
 */
function smallerTasks(
  view: QueueView,
  { job, limit, used, requests }: Omit<QueueUsage, 'queue'> & { job: Job; limit: ResourceAmounts },
): Suggestion[] {
  return Object.entries(requests).flatMap(([resource, amount]) => {
    const left = (limit[resource] ?? 0) - (used[resource] ?? 0);
    if (left <= 0 || left >= amount) return [];
    const smaller = { [resource]: formatAmount(resource, left) };
    return [
      {
        text: `if each of its tasks requested ${resource} <= ${smaller[resource]}`,
        view: {
          ...view,
          jobs: view.jobs.map((one) =>
            one.metadata.uid === job.metadata.uid ? withRequests(one, smaller) : one,
          ),
        },
      },
    ];
  });
}

/**
 * Returns a copy of the job in which `smaller` overrides the task-level requests, or else those of its only container.
 * A job with several containers and no such task-level request is returned unchanged.
 */
function withRequests(job: Job, smaller: Record<string, string>): Job {
  const { template } = job.spec;
  const [first, ...others] = template.spec.containers;
  const lowered = (resources: Resources = {}): Resources => ({
    ...resources,
    requests: { ...resources.requests, ...smaller },
  });
  const isShared = hasTaskResources(template.spec) && Object.keys(smaller).every(isTaskLevelResource);
  if (!first || (others.length > 0 && !isShared)) return job;
  const change = isShared
    ? { resources: lowered(template.spec.resources) }
    : { containers: [{ ...first, resources: lowered(first.resources) }] };
  return { ...job, spec: { ...job.spec, template: { ...template, spec: { ...template.spec, ...change } } } };
}

/**
 * Finds the resources that prevent the queue from admitting one more task. For each of them, returns a
 * message that says how much of the resource is left. `lineage` starts with the job's queue.
 */
function fullOf(tree: QueueTree, lineage: readonly QueueUsage[], usedByAll: ResourceAmounts): string[] {
  const { requests } = lineage[0]!;
  const full = (most: ResourceAmounts, taken: ResourceAmounts, text: (all: string) => string): string[] =>
    Object.entries(requests).flatMap(([resource, amount]) => {
      const all = most[resource] ?? Number.POSITIVE_INFINITY;
      const left = Math.max(0, all - (taken[resource] ?? 0));
      return amount <= left
        ? []
        : [
            `${formatAmount(resource, left)} of ${text(`${resource} ${formatAmount(resource, all)}`)} is left`,
          ];
    });
  const shared = sumAmounts(
    tree.queues.filter((one) => !tree.parentOf(one)).map((top) => tree.guaranteeOf(top)),
  );
  return [
    ...lineage.flatMap(({ queue, used }, level) =>
      full(limitOf(queue), used, (all) =>
        level === 0
          ? `the queue's limit of ${all}`
          : `the limit of ${all} of parent queue ${queue.metadata.name}`,
      ),
    ),
    ...full(shared, usedByAll, (all) => `the ${all} that all queues share`),
  ];
}
