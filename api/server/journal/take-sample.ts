/**
 * Samples the current usage, requests and limits of the cluster and its nodes, queues, namespaces, jobs and
 * running tasks, and the traffic through the proxies.
 */

import { forEachInTurns, TimeSlice } from '../../../lib/in-turns.ts';
import { getOrCreate } from '../../../lib/maps.ts';
import { Memo } from '../../../lib/memo.ts';
import type { MeasurementScope } from '../../kinds/history/measurements.ts';
import { queueLabel } from '../../kinds/jobs/job-labels.ts';
import { names } from '../../kinds/names.ts';
import { gpuTotals } from '../../kinds/nodes/gpus.ts';
import type { Node } from '../../kinds/nodes/node.ts';
import { simulatedLabel } from '../../kinds/nodes/node-labels.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import { isServing, isTerminal } from '../../kinds/tasks/task-phase.ts';
import { taskRequests, usageCeiling } from '../../kinds/tasks/task-request.ts';
import { isConditionTrue } from '../../meta/conditions.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { resourceAmounts } from '../../meta/quantity.ts';
import type { Usage } from '../agents/node-summary.ts';
import type { Backend } from '../call.ts';
import { mapConcurrently } from '../transactions/concurrency.ts';
import { type Measured, rounded, type Sample } from './measured-block.ts';
import { storageOf } from './read-measurements.ts';
import { sampleTraffic } from './traffic-sample.ts';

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

/** The task fields that a sample needs. They are cached until the task changes, so they must be small. */
interface TaskFacts {
  node: string | undefined;
  /** Set only while the task runs. */
  runningUid: string | undefined;
  share: Share;
}

/** A task's contribution to the totals of its namespace, queue and job. Tasks with equal values share one object. */
interface Share {
  /** The task's namespace, queue and job. Example: `[['namespace', 'prod'], ['job', 'prod/web']]`. */
  groups: [MeasurementScope, string][];
  /** The task's requests and limits. Empty unless the task is bound to a node and has not terminated. */
  held: Measured;
  /** The requests and limits, plus a count of one for the task's phase and readiness. */
  counted: Measured;
}

const shares = new Memo<string, Share>(1_000);

export async function takeSample(
  backend: Pick<Backend, 'cache' | 'summaries' | 'nodeClient' | 'random'>,
): Promise<Map<MeasurementScope, Sample>> {
  const { cache } = backend;
  const nodes = [...cache.kind(names.Node).list()].map((object) => object.fact(readNode));
  const [usage, traffic] = await Promise.all([usageOn(backend, nodes), sampleTraffic(backend)]);
  const sums = new Sums();
  for (const node of nodes) {
    const { name } = node.metadata;
    const measured = { ...usage.nodes.get(name), ...allocatableOf(node) };
    sums.add('node', name, measured);
    if (isConditionTrue(node.status.conditions, 'Ready')) sums.add('cluster', clusterKey, measured);
  }
  let tasks = 0;
  await forEachInTurns(cache.kind(names.Task).snapshot(), (object) => {
    const { node, runningUid, share } = object.fact(readTask);
    const { groups, held, counted } = share;
    for (const [thing, key] of groups) sums.add(thing, key, counted);
    sums.add('cluster', clusterKey, counted);
    if (node !== undefined) sums.add('node', node, counted);
    if (runningUid === undefined) return;
    // Do not add the task's measured usage to the cluster and node totals, because the usage that the node
    // reports already includes it.
    const used = usage.tasks.get(runningUid) ?? {};
    for (const [thing, key] of groups) sums.add(thing, key, used);
    if (tasks++ < maxTaskSeries) sums.add('task', object.key, { ...held, ...used });
  });
  for (const [of, key, measured] of traffic) {
    const { scope, prefix } = storageOf(of);
    sums.add(scope, prefix + key, measured);
  }
  return sums.samples();
}

/** Sums metric values per object, identified by its type (such as `node` or `job`) and key. */
class Sums {
  readonly #objects = new Map<MeasurementScope, Map<string, Measured>>();

  add(thing: MeasurementScope, key: string, measured: Measured): void {
    const keys = getOrCreate(this.#objects, thing, () => new Map());
    const sum = getOrCreate(keys, key, () => ({}));
    for (const name of Object.keys(measured) as (keyof Measured)[])
      sum[name] = (sum[name] ?? 0) + measured[name]!;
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
  const groups: Share['groups'] = [['namespace', namespace]];
  if (queue !== undefined) groups.push(['queue', queue]);
  if (spec.job !== undefined) groups.push(['job', `${namespace}/${spec.job}`]);
  const held = holdsResources ? heldBy(spec) : {};
  const ready = isServing({ metadata, status }) ? 1 : 0;
  const share = shares.get(`${groups} ${status.phase} ${ready} ${Object.values(held)}`, () => ({
    groups,
    held,
    counted: { ...held, [status.phase.toLowerCase()]: 1, ready },
  }));
  return { node: spec.nodeName, runningUid: status.phase === 'Running' ? uid : undefined, share };
}

function heldBy(spec: Task['spec']): Measured {
  const { cpu = 0, memory = 0 } = taskRequests(spec);
  const limitOf = (resource: string): number => usageCeiling(spec, resource) ?? Number.POSITIVE_INFINITY;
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

function usedOf({ cpu, memory, gpus = [] }: Partial<Usage> = {}): Measured {
  if (cpu?.usageNanoCores === undefined || !memory) return {};
  const { measured, busy, memoryBytes } = gpuTotals(gpus);
  return {
    cpu: cpu.usageNanoCores / 1e6,
    memory: memory.workingSetBytes,
    ...(measured > 0 && { gpusMeasured: measured, gpusBusy: busy }),
    ...(memoryBytes !== undefined && { gpuMemory: memoryBytes }),
  };
}

/** Returns the usage of the nodes by name, and of their tasks by UID. */
async function usageOn(
  { summaries }: Pick<Backend, 'summaries'>,
  nodes: readonly Node[],
): Promise<Record<'nodes' | 'tasks', Map<string, Measured>>> {
  const found = { nodes: new Map<string, Measured>(), tasks: new Map<string, Measured>() };
  if (!summaries) return found;
  const real = nodes.filter(({ metadata }) => metadata.labels?.[simulatedLabel] === undefined);
  await mapConcurrently(real, nodesAtOnce, async (node) => {
    // Ask one node per turn of the event loop, because a group of TLS handshakes would delay every request.
    if (real.length > nodesAtOnce) await new TimeSlice().next();
    const summary = await summaries.of(node);
    found.nodes.set(node.metadata.name, usedOf(summary?.node));
    for (const pod of summary?.pods ?? []) found.tasks.set(pod.podRef.uid, usedOf(pod));
  });
  return found;
}
