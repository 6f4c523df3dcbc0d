/**
 * Explains why a queue has not admitted all tasks of a job, and suggests changes that would help. Each
 * suggestion is verified by running the controller's own admission logic. Pure functions.
 */
import type { Job, Queue } from '../../api/kinds/resources.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import {
  addAmounts,
  formatAmount,
  type ResourceAmounts,
  type ResourceList,
  resourceAmounts,
} from '../../api/meta/quantity.ts';
import { type QueueView, settledQueues } from './decide.ts';

export interface WhyWaiting {
  message: string;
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
  const queue = view.queues.find(({ metadata }) => metadata.name === name);
  if (!queue) return { message: `queue ${JSON.stringify(name)} not found`, ideas: [] };
  if (queue.metadata.deletionTimestamp !== undefined)
    return { message: `queue ${name} is being deleted and admits no tasks`, ideas: [] };
  const { tasks: now, used, usedByAll } = outcomeOf(view, job);
  const working = (ideas: readonly Suggestion[]): WhyWaiting['ideas'] =>
    ideas
      .map(({ text, view: changed }) => ({ text, tasks: outcomeOf(changed, job).tasks }))
      .filter(({ tasks }) => tasks > now);
  const requests = taskRequests(job.spec.template.spec);
  return {
    message: [
      `queue ${name} currently admits ${now} of the job's tasks`,
      ...fullOf(view, { queue, used, requests }, usedByAll),
    ].join(', '),
    ideas: [
      ...working(endsOfOthers(view, job)).slice(0, maxJobs),
      ...working(largerQueues(view, { queue, used, requests })),
      ...working(smallerTasks(view, { job, queue, used, requests })),
    ],
  };
}

interface Outcome {
  tasks: number;
  /** The resources used by the job's queue. */
  used: ResourceAmounts;
  usedByAll: ResourceAmounts;
}

/**
 * Simulates queue admission up to the point where all preempted tasks have terminated. Returns how many of
 * the job's tasks would be admitted. Also returns the resources (CPU, memory and so on) that would be in use,
 * both in the job's queue and in all queues together.
 */
function outcomeOf(view: QueueView, { metadata, spec }: Job): Outcome {
  const decisions = settledQueues(view);
  const own = decisions.find(({ queue }) => queue.metadata.name === spec.queue);
  return {
    tasks: own?.admissions.find(({ job }) => job.metadata.uid === metadata.uid)?.admission.tasks ?? 0,
    used: resourceAmounts(own?.status.used),
    usedByAll: sumOf(decisions.map(({ status }) => status.used)),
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
    Object.keys(sumOf(view.queues.map(({ spec }) => spec.guaranteed))).map((resource) => [resource, 0]),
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
  { job, queue, used, requests }: QueueUsage & { job: Job },
): Suggestion[] {
  const limit = resourceAmounts(queue.spec.limit);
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
 * Returns a copy of a single-container job, with the container's resource requests overridden by those in
 * `smaller`. A job with several containers is returned unchanged.
 */
function withRequests(job: Job, smaller: Record<string, string>): Job {
  const { template } = job.spec;
  const [first, ...others] = template.spec.containers;
  if (!first || others.length > 0) return job;
  const requests = { ...first.resources?.requests, ...smaller };
  const containers = [{ ...first, resources: { ...first.resources, requests } }];
  return {
    ...job,
    spec: { ...job.spec, template: { ...template, spec: { ...template.spec, containers } } },
  };
}

/**
 * Finds the resources that prevent the queue from admitting one more task. For each of them, returns a
 * message that says how much of the resource is left.
 */
function fullOf(
  view: QueueView,
  { queue, used, requests }: QueueUsage,
  usedByAll: ResourceAmounts,
): string[] {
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
  const shared = sumOf(view.queues.map(({ spec }) => spec.guaranteed));
  return [
    ...full(resourceAmounts(queue.spec.limit), used, (all) => `the queue's limit of ${all}`),
    ...full(shared, usedByAll, (all) => `the ${all} that all queues share`),
  ];
}

function sumOf(lists: readonly ResourceList[]): ResourceAmounts {
  const sum: ResourceAmounts = {};
  for (const list of lists) addAmounts(sum, resourceAmounts(list));
  return sum;
}
