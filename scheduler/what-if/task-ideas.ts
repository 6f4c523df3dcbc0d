/** Suggests changes to a pending task's own spec: constraints to remove and requests to lower. */

import type { Task } from '../../api/kinds/resources.ts';
import { gpuMilli } from '../../api/kinds/tasks/devices.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { hasTaskResources } from '../../api/kinds/tasks/task-resources.ts';
import {
  formatAmount,
  formatAmounts,
  type ResourceAmounts,
  resourceAmounts,
} from '../../api/meta/quantity.ts';
import type { Idea } from './counterfactual.ts';
import type { Assumption, WhatIfCluster } from './what-if-cluster.ts';

type Spec = Task['spec'];

/** Each relaxation is tried on all nodes, and a task can have a thousand labels in its nodeSelector. */
const maxRelaxations = 32;

/**
 * Asks the scheduler plugins which of the task's scheduling constraints could be removed, and returns one
 * suggestion for each such constraint.
 */
export function demandIdeas(cluster: WhatIfCluster, task: Task): Idea[] {
  return cluster
    .relaxationsOf(task)
    .slice(0, maxRelaxations)
    .map(({ kind, text, change }) => ({ kind, text, assumption: withSpec(change) }));
}

/**
 * Suggests lowering the task's resource requests just enough for the task to fit on a node. If lowering a
 * single resource is enough, the suggestion changes only that resource. Otherwise the function picks the node
 * where the task comes closest to fitting, and lowers every request that is too large for that node.
 *
 * `others` lists other hypothetical changes. The suggestions assume that those changes are also made.
 */
export function requestIdeas(cluster: WhatIfCluster, task: Task, others: readonly Assumption[] = []): Idea[] {
  const requests = ownRequests(task.spec);
  const single = Object.keys(requests)
    .filter((resource) => resource !== 'pods')
    .flatMap((resource) => largestRequest(cluster, task, { resource, others }) ?? []);
  if (single.length > 0) return single;
  const decision = cluster.decide(task, others);
  const shortages = decision.node === undefined ? decision.explanation.closest?.shortages : undefined;
  if (!shortages) return [];
  const lower = shortages.map(({ resource, missing, requested }): [string, number] => [
    resource,
    roundedDown(resource, requested - missing - overheadOf(task, resource)),
  ]);
  return lower.every(([, amount]) => amount > 0) ? [requestIdea(lower)] : [];
}

/**
 * Finds how far the task's request for one resource must be lowered for the task to fit. The candidate values
 * are the amounts that are free on the nodes, and the largest that fits wins. A binary search works, because
 * if an amount fits, so does every smaller amount.
 */
function largestRequest(
  cluster: WhatIfCluster,
  task: Task,
  { resource, others }: { resource: string; others: readonly Assumption[] },
): Idea | undefined {
  const requested = ownRequests(task.spec)[resource] ?? 0;
  const amounts = new Set(
    freeAmounts(cluster, resource).map((amount) =>
      roundedDown(resource, amount - overheadOf(task, resource)),
    ),
  );
  const candidates = [...amounts].filter((amount) => amount > 0 && amount < requested);
  candidates.sort((left, right) => left - right);
  const fits = (amount: number): boolean =>
    cluster.decide(task, [...others, requestIdea([[resource, amount]]).assumption]).node !== undefined;
  let [low, high] = [0, candidates.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (fits(candidates[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low === 0 ? undefined : requestIdea([[resource, candidates[low - 1]!]]);
}

/**
 * Returns a list with each node's free amount of the resource. For GPUs, the list also includes the free
 * amount of each individual GPU, because a fractional request must fit on a single GPU.
 */
function freeAmounts({ snapshot }: WhatIfCluster, resource: string): number[] {
  const free = [...(snapshot.resource(resource)?.free ?? [])].slice(0, snapshot.size);
  if (resource !== gpuMilli) return free;
  for (let slot = 0; slot < snapshot.size; slot++) free.push(...snapshot.deviceFree(slot));
  return free;
}

/** Rounds byte amounts down to whole mebibytes, so that the suggested value is easy to type. */
function roundedDown(resource: string, amount: number): number {
  const unit = resource === 'memory' || resource.endsWith('storage') ? 1024 ** 2 : 1;
  return Math.floor(amount / unit) * unit;
}

/** Returns the requests that the task's author can lower, which exclude the overhead of its RuntimeClass. */
function ownRequests({ overhead: _fixed, ...spec }: Spec): ResourceAmounts {
  return taskRequests(spec);
}

function overheadOf({ spec }: Task, resource: string): number {
  return resourceAmounts(spec.overhead)[resource] ?? 0;
}

function requestIdea(lower: readonly (readonly [string, number])[]): Idea {
  const limits = lower.map(([resource, amount]) => `${resource} <= ${formatAmount(resource, amount)}`);
  return {
    kind: 'request',
    text: `if it requested ${limits.join(' and ')}`,
    assumption: withSpec((spec) =>
      withRequests(spec, { ...ownRequests(spec), ...Object.fromEntries(lower) }),
    ),
  };
}

/** Puts all requests on the first container and on the task, since only the total matters for scheduling. */
function withRequests(spec: Spec, { pods: _implied, ...amounts }: ResourceAmounts): Partial<Spec> {
  const requests = formatAmounts(amounts);
  return {
    containers: spec.containers.map((container, at) => ({
      ...container,
      resources: { requests: at === 0 ? requests : {} },
    })),
    ...(hasTaskResources(spec) ? { resources: { requests } } : {}),
  };
}

function withSpec(change: (spec: Spec) => Partial<Spec>): Assumption {
  return { task: (task) => ({ ...task, spec: { ...task.spec, ...change(task.spec) } }) };
}
