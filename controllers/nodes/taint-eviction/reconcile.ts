/**
 * The taint eviction controller. It evicts tasks from nodes that have a NoExecute taint, either immediately
 * or when their tolerationSeconds expire. The toleration period starts at the taint's timeAdded. That time is
 * stored in the Node, so it survives a leader change.
 */
import { Node, Task } from '../../../api/kinds/resources.ts';
import { disruptionCondition } from '../../../api/kinds/tasks/task-phase.ts';
import { nodeIndex, nodeIndexKeys } from '../../../api/kinds/tasks/tasks-by-node.ts';
import { withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  controller,
  generationChanged,
  type ReconcileContext,
} from '../../../client/controller.ts';
import { ignoringChanges, isWritten } from '../../toolkit/ignoring-changes.ts';
import { decideTaintEvictions, evicts } from './decide.ts';

const againMs = 250;

type Context = Pick<ReconcileContext, 'cache' | 'client' | 'clock' | 'events'>;

export const taintEvictionController = () =>
  controller(Node)
    .when(generationChanged)
    .index(Task, nodeIndex, nodeIndexKeys)
    .watches(Task, taintedNodeOf, (change) => change.type !== 'updated' || isNewlyBound(change))
    .options({ name: 'taint-eviction' })
    .reconcile(reconcileNode);

const isNewlyBound = ({ old, object }: { old: Task; object: Task }): boolean =>
  old.spec.nodeName !== object.spec.nodeName;

function taintedNodeOf({ spec: { nodeName } }: Task, { cache }: Caches): string[] {
  if (nodeName === undefined) return [];
  return cache(Node).get(nodeName)?.spec.taints?.some(evicts) ? [nodeName] : [];
}

async function reconcileNode(node: Node, context: Context): Promise<{ requeueAfterMs: number } | undefined> {
  const { cache, client, clock } = context;
  const taints = node.spec.taints ?? [];
  if (!taints.some(evicts)) return undefined;
  if (taints.some((taint) => evicts(taint) && taint.timeAdded === undefined)) {
    const timeAdded = timestamp(clock.now());
    const dated = taints.map((taint) => (evicts(taint) ? { timeAdded, ...taint } : taint));
    // Write the time at which each NoExecute taint was added, and then return. The watch event for this Node
    // update triggers another reconcile. A conflicting status update does not, so a conflict needs a retry.
    const update = () => client.update(Node, { ...node, spec: { ...node.spec, taints: dated } });
    return (await isWritten(update)) ? undefined : { requeueAfterMs: againMs };
  }
  const { name } = node.metadata;
  const { now, nextMs } = decideTaintEvictions(node, cache(Task).by(nodeIndex, name), clock.now());
  for (const { task, taint } of now)
    await ignoringChanges(() => evict(task, `node ${name} has taint ${taint.key}:NoExecute`, context));
  // The eviction of a task is skipped if the task was modified concurrently. Reconcile the node again
  // shortly, to retry any skipped evictions.
  if (now.length > 0) return { requeueAfterMs: againMs };
  return nextMs === undefined ? undefined : { requeueAfterMs: nextMs };
}

/**
 * Adds a DisruptionTarget condition, so that other controllers know why the task terminated, and then deletes
 * the task. Disruption budgets do not apply.
 */
async function evict(task: Task, message: string, { client, clock, events }: Context): Promise<void> {
  const reason = 'DeletionByTaintManager';
  const condition = { type: disruptionCondition, status: 'True', reason, message } as const;
  const conditions = withCondition(task.status.conditions, condition, clock.now());
  const { metadata } = await client.updateStatus(Task, {
    ...task,
    status: { ...task.status, reason, message, conditions },
  });
  events.record(task, { type: 'Normal', reason: 'TaintManagerEviction', message });
  // A task that has succeeded meanwhile must stay, so that its job does not run it again.
  await client.delete(Task, metadata, { preconditions: { resourceVersion: metadata.resourceVersion } });
}
