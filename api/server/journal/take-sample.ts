/**
 * Samples the current usage, requests and limits of the cluster and its nodes, queues, namespaces, jobs and
 * running tasks.
 */

import type { MeasurementScope } from '../../kinds/history/measurements.ts';
import { queueLabel } from '../../kinds/jobs/job-labels.ts';
import { names } from '../../kinds/names.ts';
import type { Node } from '../../kinds/nodes/node.ts';
import { simulatedLabel } from '../../kinds/nodes/node-labels.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isServing, isTerminal } from '../../kinds/tasks/task-phase.ts';
import { taskRequests } from '../../kinds/tasks/task-request.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { resourceAmounts } from '../../meta/quantity.ts';
import type { NodeSummary, Usage } from '../agents/node-summary.ts';
import type { Backend } from '../call.ts';
import { mapConcurrently } from '../transactions/concurrency.ts';
import { type Measured, rounded, type Sample } from './measured-block.ts';

/**
 * The key under which cluster-wide metrics are recorded. All other metrics are recorded under the key of the
 * object that they measure.
 */
export const clusterKey = 'cluster';
const nodesAtOnce = 32;
/**
 * The maximum number of tasks whose metrics are recorded individually. Tasks beyond this limit are still
 * included in totals, such as the total for their job.
 */
const maxTaskSeries = 20_000;

/** The task fields that are needed to take a metrics sample. They are cached until the task changes. */
interface TaskFacts {
  uid: string;
  node: string | undefined;
  /**
   * The task's namespace, and its queue and job if it has them. The task's metrics are added to the totals of
   * each. Example: `[['namespace', 'prod'], ['job', 'prod/web']]`.
   */
  groups: [MeasurementScope, string][];
  state: 'pending' | 'running' | 'succeeded' | 'failed' | 'unknown';
  ready: 0 | 1;
  /** The task's requests and limits. Empty unless the task is bound to a node and has not terminated. */
  held: Measured;
}

export async function takeSample(
  backend: Pick<Backend, 'cache' | 'summaries'>,
): Promise<Map<MeasurementScope, Sample>> {
  const { cache } = backend;
  const nodes = [...cache.kind(names.Node).list()].map((object) => object.fact(readNode));
  const summaries = await summariesOf(backend, nodes);
  const usage = new Map(
    [...summaries.values()].flatMap(({ pods }) => pods.map((pod) => [pod.podRef.uid, pod])),
  );
  const sums = new Sums();
  for (const node of nodes) {
    const { name } = node.metadata;
    const measured = { ...usedOf(summaries.get(name)?.node), ...allocatableOf(node) };
    sums.add('node', name, measured);
    if (isConditionTrue(node.status.conditions, 'Ready')) sums.add('cluster', clusterKey, measured);
  }
  let tasks = 0;
  for (const object of cache.kind(names.Task).list()) {
    const { uid, node, groups, state, ready, held } = object.fact(readTask);
    const used = state === 'running' ? usedOf(usage.get(uid)) : {};
    const measured = { ...held, ...used, [state]: 1, ready };
    for (const [thing, key] of groups) sums.add(thing, key, measured);
    // Do not add the task's measured usage to the cluster and node totals, because the usage that the node
    // reports already includes it.
    sums.add('cluster', clusterKey, { ...held, [state]: 1, ready });
    if (node !== undefined) sums.add('node', node, { ...held, [state]: 1, ready });
    if (state === 'running' && tasks++ < maxTaskSeries) sums.add('task', object.key, { ...held, ...used });
  }
  return sums.samples();
}

/** Sums metric values per object, identified by its type (such as `node` or `job`) and key. */
class Sums {
  readonly #objects = new Map<MeasurementScope, Map<string, Measured>>();

  add(thing: MeasurementScope, key: string, measured: Measured): void {
    const keys = this.#objects.get(thing) ?? new Map<string, Measured>();
    this.#objects.set(thing, keys);
    const sum = keys.get(key) ?? {};
    keys.set(key, sum);
    for (const [name, value] of Object.entries(measured) as [keyof Measured, number][])
      sum[name] = (sum[name] ?? 0) + value;
  }

  samples(): Map<MeasurementScope, Sample> {
    for (const keys of this.#objects.values())
      for (const sum of keys.values()) {
        // If any container has no limit, the total has no limit either.
        if (sum.cpuLimits === Number.POSITIVE_INFINITY) delete sum.cpuLimits;
        if (sum.memoryLimits === Number.POSITIVE_INFINITY) delete sum.memoryLimits;
        if (sum.cpu !== undefined) sum.cpu = rounded(sum.cpu);
        if (sum.memory !== undefined) sum.memory = rounded(sum.memory);
      }
    return this.#objects;
  }
}

function readNode(object: AnyObject): Node {
  return object as Node;
}

function readTask(object: AnyObject): TaskFacts {
  const { metadata, spec, status } = object as Task;
  const { namespace = '', uid = '', labels = {} } = metadata;
  const queue = labels[queueLabel];
  const holdsResources = spec.nodeName !== undefined && !isTerminal(status.phase);
  return {
    uid,
    node: spec.nodeName,
    groups: [
      ['namespace', namespace],
      ...(queue === undefined ? [] : ([['queue', queue]] as [MeasurementScope, string][])),
      ...(spec.job === undefined
        ? []
        : ([['job', `${namespace}/${spec.job}`]] as [MeasurementScope, string][])),
    ],
    state: status.phase.toLowerCase() as TaskFacts['state'],
    ready: isServing({ metadata, status }) ? 1 : 0,
    held: holdsResources ? heldBy(spec) : {},
  };
}

function heldBy(spec: Task['spec']): Measured {
  const { cpu = 0, memory = 0 } = taskRequests(spec);
  const limits = spec.containers.map(({ resources }) => resourceAmounts(resources.limits));
  const limitOf = (resource: string): number =>
    limits.reduce((sum, each) => sum + (each[resource] ?? Number.POSITIVE_INFINITY), 0);
  return {
    cpuRequests: cpu,
    memoryRequests: memory,
    cpuLimits: limitOf('cpu'),
    memoryLimits: limitOf('memory'),
  };
}

function allocatableOf({ status }: Node): Measured {
  const { cpu = 0, memory = 0 } = resourceAmounts(status.allocatable);
  return { cpuRoom: cpu, memoryRoom: memory };
}

function usedOf({ cpu, memory }: Partial<Usage> = {}): Measured {
  if (cpu?.usageNanoCores === undefined || !memory) return {};
  return { cpu: cpu.usageNanoCores / 1e6, memory: memory.workingSetBytes };
}

async function summariesOf(
  { summaries }: Pick<Backend, 'summaries'>,
  nodes: readonly Node[],
): Promise<Map<string, NodeSummary>> {
  const found = new Map<string, NodeSummary>();
  if (!summaries) return found;
  const real = nodes.filter(({ metadata }) => metadata.labels?.[simulatedLabel] === undefined);
  await mapConcurrently(real, nodesAtOnce, async (node) => {
    const summary = await summaries.of(node);
    if (summary) found.set(node.metadata.name, summary);
  });
  return found;
}
