/**
 * Checks whether tasks could run on the cluster's nodes, or on machines that its node pools can add, if these were
 * empty. The check is optimistic: it covers labels, taints and sizes, and the scheduler finds the other obstacles.
 */
import { offersOf, templateNode } from '../../../api/kinds/autoscaling/pool-template.ts';
import { nodeFit } from '../../../api/kinds/jobs/node-fit.ts';
import { poolLabel } from '../../../api/kinds/nodes/node-labels.ts';
import type { Job, Node, NodePool } from '../../../api/kinds/resources.ts';
import { affectsClusterAutoscaling } from '../../../api/kinds/scheduling/priority-bands.ts';
import { allocatableOf } from '../../../api/kinds/tasks/devices.ts';
import { taskRequests } from '../../../api/kinds/tasks/task-request.ts';
import { type ResourceAmounts, resourceAmounts } from '../../../api/meta/quantity.ts';
import { JsonMemo } from '../../../lib/memo.ts';

type TaskSpec = Job['spec']['template']['spec'];

export interface Demand {
  spec: TaskSpec;
  /** The number of tasks that must run together. */
  count: number;
  priority: number;
}

interface Machines {
  node: Node;
  allocatable: ResourceAmounts;
  count: number;
}

export class NodeCapacity {
  readonly #nodes: readonly Machines[];
  readonly #pools: readonly Machines[];
  readonly #problems = new JsonMemo<string>(20_000);

  constructor(nodes: readonly Node[], pools: readonly NodePool[]) {
    this.#nodes = nodes.map((node) => ({
      node,
      // Like the scheduler, treat a node that reports no pod limit as unlimited.
      allocatable: { pods: Number.MAX_SAFE_INTEGER, ...allocatableOf(node.status) },
      count: 1,
    }));
    const members = Map.groupBy(nodes, ({ metadata }) => metadata.labels?.[poolLabel]);
    this.#pools = pools.flatMap((pool) => {
      const { name, deletionTimestamp } = pool.metadata;
      const count = pool.spec.max - (members.get(name)?.length ?? 0);
      if (count <= 0 || deletionTimestamp) return [];
      // A pool's template need not state the size of the disk.
      const disk = { 'ephemeral-storage': Number.MAX_SAFE_INTEGER };
      return offersOf(pool).map((offer) => {
        const node = templateNode(pool, name, offer);
        return { node, allocatable: { ...disk, ...resourceAmounts(node.status.allocatable) }, count };
      });
    });
  }

  /** Returns why the tasks can never be placed. Returns undefined if they may fit, or if there are no nodes yet. */
  problemOf({ spec, count, priority }: Demand): string | undefined {
    if (this.#nodes.length === 0) return undefined;
    const mayScale = affectsClusterAutoscaling(priority);
    const { nodeSelector, affinity, tolerations, runtimeClassName } = spec;
    const key = [nodeSelector, affinity?.nodeAffinity, tolerations, runtimeClassName, taskRequests(spec)];
    const problem = this.#problems.get([key, count, mayScale], () =>
      problemOn([...this.#nodes, ...(mayScale ? this.#pools : [])], spec, count),
    );
    return problem || undefined;
  }

  /** Returns whether a node pool can add a machine that could run the task. */
  canAddMachine({ spec, priority }: Omit<Demand, 'count'>): boolean {
    return affectsClusterAutoscaling(priority) && problemOn(this.#pools, spec, 1) === '';
  }
}

/** Returns why `wanted` tasks do not fit on the machines, or an empty string if they fit. */
function problemOn(machines: readonly Machines[], spec: TaskSpec, wanted: number): string {
  // A RuntimeClass may add tolerations when the task is created.
  const fitOf = nodeFit(spec.runtimeClassName ? { ...spec, tolerations: [{ operator: 'Exists' }] } : spec);
  const requests = Object.entries(taskRequests(spec)).filter(([, amount]) => amount > 0);
  let [matching, room] = [0, 0];
  for (const { node, allocatable, count } of machines) {
    if (fitOf(node) !== 'wanted') continue;
    matching++;
    room +=
      count * Math.min(...requests.map(([name, amount]) => Math.floor((allocatable[name] ?? 0) / amount)));
    if (room >= wanted) return '';
  }
  if (matching === 0) return 'no node or node pool matches its nodeSelector, node affinity and tolerations';
  return room === 0
    ? 'it requests more than any matching node or node pool has'
    : `the matching nodes and node pools have room for only ${room} of the ${wanted} tasks of its gang`;
}
