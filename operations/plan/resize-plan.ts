/**
 * Finds the jobs that request more or less than they need, and the capacity that resizing them would free.
 */
import { Job, Node } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { addAmounts, type ResourceAmounts, resourceAmounts } from '../../api/meta/quantity.ts';
import type { ClusterAccess } from '../objects/cluster-access.ts';
import { checkName } from '../objects/target.ts';
import {
  hasActiveTasks,
  isMeasured,
  type ResizeGain,
  resizeGains,
  scaledBy,
  totalOf,
  workloadName,
} from './resize-gains.ts';

export interface ResizeQuery {
  /** The jobs or workloads to consider, as NAME or TYPE/NAME. An empty list selects all jobs. */
  names: readonly string[];
  allNamespaces: boolean;
}

export interface ResizePlan {
  /** The jobs that should be resized, ordered by the share of the cluster that a resize would free, largest first. */
  gains: ResizeGain[];
  /**
   * The total resources that the recommended resizes would free. An amount is negative if the jobs need more
   * of that resource than they currently request.
   */
  frees: ResourceAmounts;
  /** The sum of the allocatable resources of all nodes. */
  allocatable: ResourceAmounts;
  /** The number of active jobs whose resource requests are already close to the recommended values. */
  rightSized: number;
  /**
   * The active jobs that a HorizontalPodAutoscaler scales on the utilization of a resource, such as CPU. The
   * plan does not change a job's request for that resource. A lower request would free nothing, because
   * utilization would rise and the autoscaler would add tasks.
   */
  autoscaled: Job[];
  /** The active jobs for which there is no recommendation of resource requests yet. */
  unmeasured: Job[];
}

/** Compares the requests of the selected jobs with their recommendations. Changes nothing in the cluster. */
export async function planResize(access: ClusterAccess, query: ResizeQuery): Promise<ResizePlan> {
  const jobs = await chosenJobs(access, query);
  const { items: nodes } = await access.client.list(Node);
  const allocatable: ResourceAmounts = {};
  for (const { status } of nodes) addAmounts(allocatable, resourceAmounts(status.allocatable));
  const gains = resizeGains(jobs, allocatable);
  const active = jobs.filter(hasActiveTasks);
  return {
    gains,
    frees: totalOf(gains),
    allocatable,
    rightSized: active.filter(isMeasured).length - gains.length,
    autoscaled: active.filter((job) => scaledBy(job).length > 0),
    unmeasured: active.filter((job) => !isMeasured(job)),
  };
}

/**
 * Returns the Jobs that the given names refer to. A name may be that of a Job, or that of the workload that
 * owns the Job. Returns all Jobs if no names are given. Throws ApiError NotFound for an unknown name.
 */
async function chosenJobs(access: ClusterAccess, { names, allNamespaces }: ResizeQuery): Promise<Job[]> {
  const { client, discovery, namespace } = access;
  const { items } = await client.list(Job, allNamespaces ? {} : { namespace });
  if (names.length === 0) return items;
  const chosen = new Set<Job>();
  for (const text of names) {
    const [type, name] = text.includes('/') ? text.split('/', 2) : [undefined, text];
    checkName(name ?? '');
    const kind = type === undefined ? undefined : (await discovery.one(type)).kind.toLowerCase();
    const found = items.filter((job) => {
      const isOwn = job.metadata.name === name && (kind === undefined || kind === 'job');
      return isOwn || workloadName(job) === `${kind ?? 'job'}/${name}`;
    });
    if (found.length === 0)
      throw new ApiError('NotFound', `job ${JSON.stringify(text)} not found in this namespace`);
    for (const job of found) chosen.add(job);
  }
  return [...chosen];
}
