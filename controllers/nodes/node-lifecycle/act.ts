/**
 * Executes the actions that `decideNodes` returns. Caches may be stale, so a live read precedes every
 * irreversible action. The read confirms that the node's lease was not renewed, or that the node was deleted.
 *
 * A write that fails with a conflict is not retried. The controller decides again one second later, and then
 * sees the newer version of the object.
 */
import { nodeLeaseNamespace } from '../../../api/kinds/names.ts';
import { taints } from '../../../api/kinds/nodes/taints.ts';
import { Lease, Node, Task } from '../../../api/kinds/resources.ts';
import { disconnectedCondition } from '../../../api/kinds/tasks/task-phase.ts';
import { undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { withCondition } from '../../../api/meta/conditions.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { Client } from '../../../client/client.ts';
import type { EventRecorder } from '../../../client/event-recorder.ts';
import type { Clock } from '../../../lib/clock.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { nodeExists } from '../../toolkit/node-exists.ts';
import { hasUnreachableTaint, type NodeAction } from './decide.ts';

export interface NodeActContext {
  client: Client;
  clock: Clock;
  events: EventRecorder;
}

export async function actOnNode(action: NodeAction, context: NodeActContext): Promise<void> {
  await ignoringChanges(() => actOnce(action, context));
}

function actOnce(action: NodeAction, context: NodeActContext): Promise<void> {
  switch (action.type) {
    case 'markUnreachable':
      return markUnreachable(action, context);
    case 'markReachable':
      return markReachable(action.node, context);
    case 'taint':
      return taint(action, context);
    case 'markTask':
      return markTask(action, context);
    case 'fence':
      return fence(action, context);
    case 'removeLease':
      return removeLease(action, context);
  }
}

async function markUnreachable(
  { node, renewTime }: Extract<NodeAction, { type: 'markUnreachable' }>,
  { client, clock, events }: NodeActContext,
): Promise<void> {
  if ((await liveRenewTime(node.metadata.name, client)) !== renewTime) return;
  const conditions = withCondition(
    node.status.conditions,
    {
      type: 'Ready',
      status: 'Unknown',
      reason: 'NodeStatusUnknown',
      message: 'The node agent stopped renewing its lease.',
    },
    clock.now(),
  );
  const marked = await client.updateStatus(Node, { ...node, status: { ...node.status, conditions } });
  events.record(node, {
    type: 'Warning',
    reason: 'NodeNotReady',
    message: 'The node agent stopped renewing its lease.',
  });
  if (hasUnreachableTaint(marked)) return;
  const taint = { key: taints.unreachable, effect: 'NoSchedule' as const, timeAdded: timestamp(clock.now()) };
  await client.update(Node, {
    ...marked,
    spec: { ...marked.spec, taints: [...(marked.spec.taints ?? []), taint] },
  });
}

async function liveRenewTime(name: string, client: Client): Promise<string | undefined> {
  const lease = await client.get(Lease, { namespace: nodeLeaseNamespace, name }).catch(undefinedIfNotFound);
  return lease?.spec.renewTime;
}

async function markReachable(node: Node, { client, events }: NodeActContext): Promise<void> {
  const kept = (node.spec.taints ?? []).filter(({ key }) => key !== taints.unreachable);
  const { taints: _taints, ...spec } = node.spec;
  await client.update(Node, { ...node, spec: kept.length > 0 ? { ...spec, taints: kept } : spec });
  events.record(node, {
    type: 'Normal',
    reason: 'NodeReachable',
    message: 'The node agent is renewing its lease again.',
  });
}

async function taint(
  { node, taints: wanted }: Extract<NodeAction, { type: 'taint' }>,
  { client }: NodeActContext,
): Promise<void> {
  const { taints: _taints, ...spec } = node.spec;
  await client.update(Node, { ...node, spec: wanted.length > 0 ? { ...spec, taints: wanted } : spec });
}

async function markTask(
  { task, isGivenUp, renewTime }: Extract<NodeAction, { type: 'markTask' }>,
  { client, clock }: NodeActContext,
): Promise<void> {
  if (isAtMostOnce(task) && (await liveRenewTime(task.spec.nodeName ?? '', client)) !== renewTime) return;
  const nowMs = clock.now();
  const wasUnknown = task.status.phase === 'Unknown';
  // Drop any Disconnected condition that is left from an earlier outage of the node. The time until eviction
  // must be counted from the current outage.
  const before = (task.status.conditions ?? []).filter(
    ({ type }) => wasUnknown || type !== disconnectedCondition,
  );
  const unready = withCondition(before, { type: 'Ready', status: 'Unknown', reason: 'NodeLost' }, nowMs);
  const conditions = withCondition(
    unready,
    {
      type: disconnectedCondition,
      status: isGivenUp ? 'True' : 'False',
      reason: isGivenUp ? 'NodeLost' : 'EvictionHeldBack',
    },
    nowMs,
  );
  const status: Task['status'] = {
    ...task.status,
    phase: 'Unknown',
    reason: 'NodeLost',
    message: `Node ${task.spec.nodeName} is unreachable.`,
    conditions,
  };
  await client.updateStatus(Task, { ...task, status });
}

async function fence(
  { nodeName, tasks, renewTime }: Extract<NodeAction, { type: 'fence' }>,
  { client }: NodeActContext,
): Promise<void> {
  if (await nodeExists(nodeName, client)) return;
  const hasObservedRenewal =
    tasks.some(isAtMostOnce) && (await liveRenewTime(nodeName, client)) !== renewTime;
  for (const task of tasks) {
    if (hasObservedRenewal && isAtMostOnce(task)) continue;
    const { metadata } = task;
    const preconditions = metadata.uid === undefined ? {} : { uid: metadata.uid };
    await client
      .delete(Task, metadata, { gracePeriodSeconds: 0, preconditions })
      .catch(undefinedIf('NotFound', 'Conflict'));
  }
}

async function removeLease(
  { nodeName, lease: { metadata } }: Extract<NodeAction, { type: 'removeLease' }>,
  { client }: NodeActContext,
): Promise<void> {
  if (await nodeExists(nodeName, client)) return;
  await client.delete(Lease, metadata, { preconditions: { resourceVersion: metadata.resourceVersion } });
}

function isAtMostOnce({ spec }: Task): boolean {
  return spec.runPolicy === 'AtMostOnce';
}
