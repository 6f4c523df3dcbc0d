/**
 * Compares the resource requests of jobs with their recommendations, and computes the capacity that resizing
 * would free. Has no side effects.
 */

import { sizedResources, sizedSpec, withSizes } from '../../api/kinds/autoscaling/apply-recommendation.ts';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { controllerOf } from '../../api/meta/object-meta.ts';
import { addAmounts, type ResourceAmounts, resourceAmounts } from '../../api/meta/quantity.ts';
import { sumBy } from '../../lib/sum.ts';

export interface ResizeGain {
  job: Job;
  /** The name that users know the workload by, such as `deployment/web`. */
  name: string;
  tasks: number;
  /** The current resource requests of each of the job's tasks. */
  requests: ResourceAmounts;
  target: ResourceAmounts;
  /**
   * The resources that resizing would free across all of the job's tasks. Negative if the tasks request too
   * little.
   */
  frees: ResourceAmounts;
  /**
   * A measure of how much of the cluster the resize would free. It is the sum of two fractions: freed CPU
   * divided by the cluster's CPU, and freed memory divided by the cluster's memory.
   */
  share: number;
}

/** The minimum relative difference between a request and its recommendation that justifies a resize. */
const leastChange = 0.1;

/**
 * Returns the capacity that each job would free if its resource requests were set to the recommended values,
 * largest first. Omits jobs that are correctly sized or have no recommendation yet.
 */
export function resizeGains(jobs: readonly Job[], allocatable: ResourceAmounts): ResizeGain[] {
  return jobs
    .filter(isMeasured)
    .map((job) => gainOf(job, allocatable))
    .filter(
      ({ tasks, requests, target }) =>
        tasks > 0 && sizedResources.some((name) => differs(requests, target, name)),
    )
    .sort((left, right) => right.share - left.share || left.name.localeCompare(right.name));
}

export const isMeasured = ({ status }: Job): boolean => status.recommendation !== undefined;

/**
 * Returns the resources, such as cpu, whose utilization the job's horizontal autoscaler tracks. Lowering the
 * requests for such a resource frees no capacity: utilization would rise, and the autoscaler would add tasks.
 */
export const scaledBy = ({ status }: Job): readonly string[] => status.recommendation?.scaledBy ?? [];

/** Returns whether the job is unfinished and has at least one task. */
export const hasActiveTasks = (job: Job): boolean => !isFinished(job) && (job.status.replicas ?? 0) > 0;

/**
 * Returns the name of the workload that the job belongs to, such as `deployment/web`. If the job has no
 * owner, returns the job's own name, such as `job/web`.
 */
export function workloadName(job: Job): string {
  const owner = controllerOf(job);
  return owner ? `${owner.kind.toLowerCase()}/${owner.name}` : `job/${job.metadata.name}`;
}

export function totalOf(gains: readonly ResizeGain[]): ResourceAmounts {
  const total: ResourceAmounts = { cpu: 0, memory: 0 };
  for (const { frees } of gains) addAmounts(total, frees);
  return total;
}

function gainOf(job: Job, allocatable: ResourceAmounts): ResizeGain {
  const spec = sizedSpec(job, job.spec.template.spec);
  const targets = new Map(job.status.recommendation?.containers.map(({ name, target }) => [name, target]));
  // The recommendations are for containers, so their total would replace a task-level request.
  const needed = withSizes({ ...spec, resources: undefined }, ({ name }) => {
    const amounts = Object.entries(resourceAmounts(targets.get(name)));
    return Object.fromEntries(amounts.filter(([resource]) => !scaledBy(job).includes(resource)));
  });
  const [requests, target] = [requestsOf(spec), requestsOf(needed)];
  const tasks = isFinished(job) ? 0 : (job.status.replicas ?? 0);
  const frees: ResourceAmounts = {};
  addAmounts(frees, requests, tasks);
  addAmounts(frees, target, -tasks);
  const share = sumBy(sizedResources, (name) =>
    allocatable[name] ? (frees[name] ?? 0) / allocatable[name] : 0,
  );
  return { job, name: workloadName(job), tasks, requests, target, frees, share };
}

function requestsOf(spec: Job['spec']['template']['spec']): ResourceAmounts {
  const { cpu = 0, memory = 0 } = taskRequests(spec);
  return { cpu, memory };
}

function differs(requests: ResourceAmounts, target: ResourceAmounts, name: string): boolean {
  const [asked = 0, needed = 0] = [requests[name], target[name]];
  return Math.abs(asked - needed) > leastChange * Math.max(asked, needed);
}
