/** What jobs request, what their work needs by their recommendations, and what a change would free. Pure. */

import { sizedResources, sizedSpec, withSizes } from '../../api/kinds/autoscaling/sized-tasks.ts';
import { isFinished } from '../../api/kinds/jobs/job-state.ts';
import type { Job } from '../../api/kinds/resources.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { controllerOf } from '../../api/meta/object-meta.ts';
import { addAmounts, type ResourceAmounts, resourceAmounts } from '../../api/meta/quantity.ts';

export interface Gain {
  job: Job;
  /** `deployment/web`: what people know it by. */
  name: string;
  tasks: number;
  /** Of one task. */
  requests: ResourceAmounts;
  target: ResourceAmounts;
  /** By all its tasks; less than nothing where they request too little. */
  frees: ResourceAmounts;
  /** `frees` as a part of the cell, cpu and memory added up. */
  share: number;
}

/** Less is no reason for a change. */
const leastChange = 0.1;

/** Highest gain first; jobs that fit, or of which too little is known, are left out. */
export function resizeGains(jobs: readonly Job[], cell: ResourceAmounts): Gain[] {
  return jobs
    .filter(isMeasured)
    .map((job) => gainOf(job, cell))
    .filter(
      ({ tasks, requests, target }) =>
        tasks > 0 && sizedResources.some((name) => differs(requests, target, name)),
    )
    .sort((left, right) => right.share - left.share || left.name.localeCompare(right.name));
}

export const isMeasured = ({ status }: Job): boolean => status.recommendation !== undefined;

/** Resources whose use sets the number of its tasks: smaller requests would make more tasks, and free nothing. */
export const scaledBy = ({ status }: Job): readonly string[] => status.recommendation?.scaledBy ?? [];

/** Whether it has tasks to speak of. */
export const isWorking = (job: Job): boolean => !isFinished(job) && (job.status.replicas ?? 0) > 0;

/** The workload of Kubernetes or the cron job it was made for, otherwise itself. */
export function workloadName(job: Job): string {
  const owner = controllerOf(job);
  return owner ? `${owner.kind.toLowerCase()}/${owner.name}` : `job/${job.metadata.name}`;
}

export function totalOf(gains: readonly Gain[]): ResourceAmounts {
  const total: ResourceAmounts = { cpu: 0, memory: 0 };
  for (const { frees } of gains) addAmounts(total, frees);
  return total;
}

function gainOf(job: Job, cell: ResourceAmounts): Gain {
  const spec = sizedSpec(job, job.spec.template.spec);
  const targets = new Map(job.status.recommendation?.containers.map(({ name, target }) => [name, target]));
  const needed = withSizes(spec, ({ name }) => {
    const amounts = Object.entries(resourceAmounts(targets.get(name)));
    return Object.fromEntries(amounts.filter(([resource]) => !scaledBy(job).includes(resource)));
  });
  const [requests, target] = [requestsOf(spec), requestsOf(needed)];
  const tasks = isFinished(job) ? 0 : (job.status.replicas ?? 0);
  const frees: ResourceAmounts = {};
  addAmounts(frees, requests, tasks);
  addAmounts(frees, target, -tasks);
  const share = sizedResources.reduce(
    (sum, name) => sum + (cell[name] ? (frees[name] ?? 0) / cell[name] : 0),
    0,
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
