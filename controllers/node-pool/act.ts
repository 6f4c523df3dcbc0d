/** Does what was decided about the machines of a pool. Each step can be repeated, and cut off anywhere. */
import { machineLabel, poolLabel } from '../../api/kinds/nodes/node-labels.ts';
import { Node, type NodePool, PersistentVolume, Task } from '../../api/kinds/resources.ts';
import { nodeWithDataOf } from '../../api/kinds/storage/volume-names.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { ReconcileContext } from '../../client/controller.ts';
import { evictTask } from '../../client/evict-task.ts';
import { ignoringChanges } from '../ignoring-changes.ts';
import type { ProviderCalls } from './provider/calls.ts';
import { furnishedAnnotation, leavingAnnotation, type Step } from './steps.ts';

export interface Means {
  context: Pick<ReconcileContext, 'client'>;
  calls: ProviderCalls;
  /** Whether a task must have left the node before it goes. */
  mustLeave: (task: Task) => boolean;
  /** Why a task was not evicted; undefined: it was. */
  onRefusal: (task: Task, why: string | undefined) => void;
}

export async function actOnPool(pool: NodePool, steps: readonly Step[], means: Means): Promise<void> {
  for (const step of steps) await ignoringChanges(() => act(pool, step, means));
}

async function act(pool: NodePool, step: Step, means: Means): Promise<void> {
  const { client } = means.context;
  switch (step.do) {
    case 'provision':
    case 'release':
      if (step.do === 'release' && (await holdsData(step.machine.node, means))) return;
      means.calls.start(pool, { verb: step.do, machine: step.machine, client });
      return;
    case 'furnish':
      await client.update(Node, furnished(step.node, pool, step.machine.id));
      return;
    case 'cordon':
    case 'uncordon': {
      const isLeaving = step.do === 'cordon';
      const body = {
        metadata: { annotations: { [leavingAnnotation]: isLeaving ? pool.metadata.name : null } },
        spec: { unschedulable: isLeaving || null },
      };
      await client.patch(Node, { name: step.node.metadata.name }, { type: 'merge', body });
      return;
    }
    case 'evict':
      await evict(step.task, means);
      return;
    case 'deleteEmpty':
      if ((await isEmpty(step.node, means)) && !(await holdsData(step.node.metadata.name, means)))
        await remove(step.node, means);
      return;
    case 'delete':
      await remove(step.node, means);
  }
}

/** With the labels and taints that its pool says, where it has none of that key. */
function furnished(node: Node, { metadata, spec }: NodePool, machine: string): Node {
  const { labels, taints } = spec.template;
  const present = node.spec.taints ?? [];
  const lacking = taints.filter(
    ({ key, effect }) => !present.some((taint) => taint.key === key && taint.effect === effect),
  );
  const own = { [poolLabel]: metadata.name, [machineLabel]: machine };
  return {
    ...node,
    metadata: {
      ...node.metadata,
      labels: { ...labels, ...node.metadata.labels, ...own },
      annotations: { ...node.metadata.annotations, [furnishedAnnotation]: machine },
    },
    spec: { ...node.spec, ...(lacking.length > 0 ? { taints: [...present, ...lacking] } : {}) },
  };
}

/** Where its job allows it, another takes its place first. Disruption budgets hold. */
async function evict(task: Task, { context, onRefusal }: Means): Promise<void> {
  const { uid } = task.metadata;
  const reason = `its node ${task.spec.nodeName} leaves its pool`;
  try {
    await evictTask(context.client, task, { reason, preconditions: { uid } });
    onRefusal(task, undefined);
  } catch (error) {
    if (!hasReason(error, 'TooManyRequests')) throw error;
    onRefusal(task, error.message);
  }
}

/** A cache may not know yet who was bound last. */
async function isEmpty({ metadata }: Node, { context, mustLeave }: Means): Promise<boolean> {
  const { items } = await context.client.list(Task, { fieldSelector: `spec.nodeName=${metadata.name}` });
  return !items.some(mustLeave);
}

/** Asks the API server, because the cache may not have the newest volume yet. Its event brings the pool back. */
async function holdsData(node: string | undefined, { context }: Means): Promise<boolean> {
  if (node === undefined) return false;
  const { items } = await context.client.list(PersistentVolume, { fieldSelector: `spec.nodeName=${node}` });
  return items.some((volume) => nodeWithDataOf(volume) !== undefined);
}

async function remove({ metadata: { name, uid } }: Node, { context }: Means): Promise<void> {
  await context.client.delete(Node, { name }, { preconditions: { uid } });
}
