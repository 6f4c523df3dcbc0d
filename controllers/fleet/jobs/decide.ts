/** Chooses a member cluster for each waiting job, or explains why the job must wait. It does no I/O. */
import { notReadyReason, placementMismatch, servesNamespace } from '../../../api/kinds/fleet/member-state.ts';
import { concurrencyIgnoringQueue, gangOf } from '../../../api/kinds/jobs/job-state.ts';
import type { Job, MemberCluster } from '../../../api/kinds/resources.ts';
import type { Explanation } from '../../../api/meta/conditions.ts';
import { gantryOnlySetting, isOfBatchJob } from './copy.ts';
import { type FreeCapacity, taskNeeds } from './free-capacity.ts';
import { waitingForCapacity } from './status.ts';

export interface Candidate {
  cluster: MemberCluster;
  /** Unset while the hub is not connected to the member. */
  free: FreeCapacity | undefined;
}

export type Choice =
  { cluster: string; clusterId: string | undefined; apiVersion: 'gantry.dev/v1' | 'batch/v1' } | Explanation;

/** The age at which a waiting job counts as starving. Until then, smaller jobs may overtake it. */
const starvationMs = 10 * 60_000;
const maxExplainedMembers = 12;
const knownClasses = new WeakMap<Job, string>();

/** Chooses a member for each job in order, and reserves the job's capacity in `candidates`. */
export function* decidePlacements(
  jobs: readonly Job[],
  candidates: readonly Candidate[],
  nowMs: number,
): Generator<[Job, Choice]> {
  // Free capacity only shrinks during a pass. Once a job has to wait, all later jobs with the same needs wait
  // too.
  const waits = new Map<string, Explanation>();
  const starvingClasses = new Set<string>();
  for (const job of jobs) {
    const choice = waits.get(classOf(job)) ?? choose(job, candidates, nowMs);
    if ('reason' in choice) waits.set(classOf(job), choice);
    if ('reason' in choice && !starvingClasses.has(classOf(job)) && isStarving(job, nowMs)) {
      starvingClasses.add(classOf(job));
      holdCapacity(job, candidates, nowMs);
    }
    yield [job, choice];
  }
}

function isStarving({ metadata }: Job, nowMs: number): boolean {
  return nowMs - Date.parse(metadata.creationTimestamp ?? '') >= starvationMs;
}

/**
 * Reserves the nodes that are closest to fitting a starving job, so that later jobs cannot use them. Those
 * nodes only get emptier, so later passes choose them again without any stored state.
 */
function holdCapacity(job: Job, candidates: readonly Candidate[], nowMs: number): void {
  const needs = taskNeeds(job.spec.template.spec);
  const [best] = eligible(job, candidates, nowMs)
    .flatMap(({ free }) => {
      const hold = free.planHold(needs, minTasks(job));
      return hold ? [{ free, hold }] : [];
    })
    .sort((left, right) => right.hold.progress - left.hold.progress);
  best?.free.hold(needs, best.hold);
}

function eligible(
  job: Job,
  candidates: readonly Candidate[],
  nowMs: number,
): (Candidate & { free: FreeCapacity })[] {
  return candidates.flatMap(({ cluster, free }) =>
    free && servesNamespace(cluster, job.metadata.namespace) && !obstacle(job, cluster, nowMs)
      ? [{ cluster, free }]
      : [],
  );
}

function classOf(job: Job): string {
  if (!knownClasses.has(job)) {
    const {
      placement,
      template: { spec },
    } = job.spec;
    const ofTasks = [
      taskNeeds(spec).requests,
      spec.nodeSelector,
      spec.affinity,
      spec.tolerations,
      minTasks(job),
    ];
    knownClasses.set(
      job,
      JSON.stringify([
        job.metadata.namespace,
        placement,
        job.status.dispatch?.refusals,
        gantryOnlySetting(job),
        ofTasks,
      ]),
    );
  }
  return knownClasses.get(job)!;
}

function minTasks({ spec }: Job): number {
  return gangOf(spec)?.minMember ?? 1;
}

/** Prefers the member that can start the most tasks now, then the cheapest, then the one with the most free CPU. */
function choose(job: Job, candidates: readonly Candidate[], nowMs: number): Choice {
  const needs = taskNeeds(job.spec.template.spec);
  const wanted = Math.max(minTasks(job), concurrencyIgnoringQueue(job));
  const [best] = eligible(job, candidates, nowMs)
    .map(({ cluster, free }) => ({ cluster, free, tasks: free.count(needs, wanted) }))
    .sort(
      (left, right) =>
        right.tasks - left.tasks ||
        left.cluster.spec.cost - right.cluster.spec.cost ||
        right.free.milliCpu - left.free.milliCpu,
    );
  if (!best || best.tasks < minTasks(job)) return explain(job, candidates, nowMs);
  best.free.reserve(needs, best.tasks);
  const { metadata, status } = best.cluster;
  const apiVersion = status.type === 'Gantry' && !isOfBatchJob(job) ? 'gantry.dev/v1' : 'batch/v1';
  return { cluster: metadata.name, clusterId: status.clusterId, apiVersion };
}

/** Returns why a member cannot run the job, apart from its capacity. */
function obstacle(job: Job, cluster: MemberCluster, nowMs: number): string | undefined {
  const mismatch = placementMismatch(cluster, job.spec.placement ?? {});
  if (mismatch) return mismatch;
  if (cluster.spec.unschedulable) return 'unschedulable';
  if (notReadyReason(cluster)) return `not ready (${notReadyReason(cluster)})`;
  const setting = cluster.status.type === 'Kubernetes' && gantryOnlySetting(job);
  if (setting) return `Kubernetes does not support ${setting}`;
  return job.status.dispatch?.refusals?.find(
    (each) => each.cluster === cluster.metadata.name && Date.parse(each.retryTime) > nowMs,
  )?.message;
}

function explain(job: Job, candidates: readonly Candidate[], nowMs: number): Explanation {
  const allowed = candidates.filter(({ cluster }) => servesNamespace(cluster, job.metadata.namespace));
  if (allowed.length === 0)
    return {
      reason: 'NoEligibleCluster',
      message: `no MemberCluster lists namespace ${job.metadata.namespace} in spec.namespaces`,
    };
  const isTooSmall = (free: FreeCapacity): boolean =>
    free.count(taskNeeds(job.spec.template.spec), minTasks(job), 'empty') < minTasks(job);
  const obstacles = allowed.map(
    ({ cluster, free }) =>
      obstacle(job, cluster, nowMs) ??
      (free && isTooSmall(free)
        ? "too few nodes match the job's requests, node selector and tolerations"
        : undefined),
  );
  const lines = allowed
    .map(
      ({ cluster }, index) =>
        `${cluster.metadata.name}: ${obstacles[index] ?? 'capacity is in use or reserved'}`,
    )
    .sort();
  const more = lines.length > maxExplainedMembers ? `; and ${lines.length - maxExplainedMembers} more` : '';
  return {
    reason: obstacles.includes(undefined) ? waitingForCapacity : 'NoEligibleCluster',
    message: `no member cluster can start the job (${lines.slice(0, maxExplainedMembers).join('; ')}${more})`,
  };
}
