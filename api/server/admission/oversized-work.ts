/**
 * Warns about work that can never start, because it requests more than any node or node pool has, or more than its
 * queue can admit. The author may be unable to list nodes, and would otherwise learn this only by waiting. Nodes and
 * limits can change, so nothing is rejected.
 */
import { templateResources } from '../../kinds/autoscaling/pool-template.ts';
import { gangOf } from '../../kinds/jobs/job-state.ts';
import { names } from '../../kinds/names.ts';
import type { Node, NodePool, Queue } from '../../kinds/resources.ts';
import { QueueTree } from '../../kinds/scheduling/queue-tree.ts';
import { allocatableOf } from '../../kinds/tasks/devices.ts';
import type { Container } from '../../kinds/tasks/task-container.ts';
import { requestsWithDefaults, taskRequests } from '../../kinds/tasks/task-request.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { formatAmount, type ResourceAmounts, resourceAmounts, sumAmounts } from '../../meta/quantity.ts';
import type { Call } from '../call.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { componentNames } from '../user.ts';
import { lineageOf, type QueuedWork, withoutStatus, workIn } from './queue-terms.ts';

/** Bounds the warnings for a workflow, and the passes over all nodes that they cost. */
const maxSizes = 10;

interface Size {
  requests: [resource: string, amount: number][];
  /** The number of tasks that must run together. */
  count: number;
  queue: string | undefined;
}

/** A size that the stored object already has gets no warning. */
export function warnOfOversizedWork(call: Call, object: AnyObject, old?: AnyObject): void {
  // A controller only copies requests that were checked in another object. `gantry plan` makes several dry runs for
  // one manifest, and explains the placement itself.
  if (call.user.name === componentNames.controllers || call.audit.dryRun) return;
  const seen = new Set(old && workIn(call, old).map((work) => JSON.stringify(sizeOf(work))));
  let checked = 0;
  for (const work of workIn(call, object)) {
    const size = sizeOf(work);
    const key = JSON.stringify(size);
    if (seen.has(key)) continue;
    seen.add(key);
    const problem = nodeProblem(call, size) ?? queueProblem(call, size);
    if (problem) call.warnings.push(`${work.path}: ${problem}`);
    if (++checked === maxSizes) return;
  }
}

function sizeOf({ spec, queue, job }: QueuedWork): Size {
  // In a pod template, a limit without a request is not yet the request.
  const withRequests = <T extends Container>(container: T): T => ({
    ...container,
    resources: { requests: requestsWithDefaults(container.resources ?? {}) },
  });
  const amounts = taskRequests({
    containers: spec.containers.map(withRequests),
    initContainers: spec.initContainers?.map(withRequests),
    resources: spec.resources,
  });
  const requests = Object.entries(amounts).filter(([, amount]) => amount > 0);
  return { requests, count: (job && gangOf(job.spec)?.minMember) ?? 1, queue };
}

const amountText = (resource: string, amount: number): string =>
  `${resource} ${formatAmount(resource, amount)}`;

/** Ignores labels and taints, which change more often than sizes. A cluster without nodes gets no warning. */
function nodeProblem(call: Call, size: Size): string | undefined {
  const requests = size.requests.filter(([name]) => name !== 'pods');
  const largest: ResourceAmounts = {};
  let room = 0;
  for (const { allocatable, count } of requests.length > 0 ? machinesOf(call) : []) {
    room +=
      count * Math.min(...requests.map(([name, amount]) => Math.floor((allocatable[name] ?? 0) / amount)));
    if (room >= size.count) return undefined;
    for (const [name] of requests) largest[name] = Math.max(largest[name] ?? 0, allocatable[name] ?? 0);
  }
  if (Object.keys(largest).length === 0) return undefined;
  const advice = 'it will wait until the cluster has such a node';
  const [resource, amount = 0] = requests.find(([name, wanted]) => wanted > largest[name]!) ?? [];
  if (resource !== undefined) {
    const most = largest[resource] ? `more than ${formatAmount(resource, largest[resource])}` : 'any';
    return `a task requests ${amountText(resource, amount)}, but no node or node pool has ${most}; ${advice}`;
  }
  const all = requests.map((request) => amountText(...request)).join(' and ');
  return room === 0
    ? `a task requests ${all}, but no node or node pool has all of that; ${advice}`
    : `${size.count} tasks with ${all} must run together, but all nodes and node pools have room for only ${room}`;
}

interface Machines {
  allocatable: ResourceAmounts;
  count: number;
}

/** A pool counts with its maximum size in addition to its present nodes, so the result is optimistic. */
function* machinesOf({ backend: { cache } }: Call): Generator<Machines> {
  const sources = [
    [names.Node, machinesOfNode],
    [names.NodePool, machinesOfPool],
  ] as const;
  for (const [kind, read] of sources)
    for (const object of cache.kind(kind).list({})) {
      const machines = object.fact(read);
      if (machines.count > 0) yield machines;
    }
}

function machinesOfNode(node: AnyObject): Machines {
  const { status } = node as Node;
  return { allocatable: allocatableOf(status), count: status.allocatable ? 1 : 0 };
}

function machinesOfPool(pool: AnyObject): Machines {
  const resources = resourceAmounts(templateResources(pool as NodePool));
  // A pool's template need not state the size of the disk.
  // A new cloud pool does not know the sizes of its machines yet.
  const unknown = ['ephemeral-storage', 'cpu', 'memory'].map((name) => [name, Number.MAX_SAFE_INTEGER]);
  return {
    allocatable: { ...Object.fromEntries(unknown), ...resources },
    count: (pool as NodePool).spec.max,
  };
}

function queueProblem(call: Call, { requests, count, queue }: Size): string | undefined {
  const lineage = lineageOf(call, queue);
  if (lineage.length === 0) return undefined;
  const bounds = [
    ...lineage.map(({ metadata, spec }) => ({
      most: resourceAmounts(spec.limit),
      text: `the limit of queue ${metadata.name} is`,
    })),
    { most: call.backend.cache.kind(names.Queue).fact(sharedCapacity), text: 'all queues together share' },
  ];
  const who = count === 1 ? 'a task requests' : `${count} tasks that must run together request`;
  for (const { most, text } of bounds)
    for (const [name, amount] of requests)
      if (amount * count > (most[name] ?? Number.POSITIVE_INFINITY))
        return `${who} ${amountText(name, amount * count)}, but ${text} ${amountText(name, most[name]!)}; queue ${queue} will not admit this until an administrator raises that amount`;
  return undefined;
}

function sharedCapacity(objects: Iterable<CachedObject>): ResourceAmounts {
  const tree = new QueueTree([...objects].map((object) => object.fact(withoutStatus) as Queue));
  return sumAmounts(tree.queues.filter((one) => !tree.parentOf(one)).map((top) => tree.guaranteeOf(top)));
}
