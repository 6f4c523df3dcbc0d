/**
 * The node maintenance controller (design 0093). It stores each step in one transaction with the step's cordon
 * or task, so it can be killed at any time, even by a reboot that it ordered. It reconciles one object at a time,
 * so two objects never stop two members of a quorum together.
 */

import { isDeepStrictEqual } from 'node:util';
import type { ActiveNode } from '../../../api/kinds/maintenance/node-maintenance.ts';
import { nextOpenMs } from '../../../api/kinds/maintenance/round.ts';
import { systemNamespace } from '../../../api/kinds/names.ts';
import { Job, Node, NodeMaintenance, Task } from '../../../api/kinds/resources.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { nodeIndex, nodeIndexKeys } from '../../../api/kinds/tasks/tasks-by-node.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { withCondition } from '../../../api/meta/conditions.ts';
import { controllerOf } from '../../../api/meta/object-meta.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { ignoringChanges, isApiRejection, isWritten } from '../../toolkit/ignoring-changes.ts';
import { statusWrite } from '../../toolkit/writes.ts';
import { disownCordon, withoutCordonFinalizer } from './cordons.ts';
import { decideRound, type RoundDecision } from './decide.ts';
import { evictNextBand } from './evictions.ts';
import type { NodeState } from './node-steps.ts';
import { readQuorums } from './quorum.ts';
import { withSummary } from './status.ts';

const recheckMs = 2000;
const idleRecheckMs = 60_000;

export const nodeMaintenanceController: ControllerDefinition = controller(NodeMaintenance)
  .index(Task, nodeIndex, nodeIndexKeys)
  .reads(Node)
  .reads(Job)
  .options({
    name: 'node-maintenance',
    concurrency: 1,
    gatherMs: 200,
    backoff: { baseMs: 200, maxMs: 10_000 },
  })
  .reconcile(reconcileMaintenance);

async function reconcileMaintenance(
  maintenance: NodeMaintenance,
  context: ReconcileContext,
): Promise<Result | undefined> {
  const { client, clock } = context;
  const { metadata, spec, status } = maintenance;
  const isIdle = (status.active ?? []).every(({ failure }) => failure);
  if (metadata.deletionTimestamp && isIdle) return finalize(maintenance, context);
  if (status.phase === 'Complete' && status.round === spec.round) {
    // A complete round ignores nodes that join later.
    const observed = withSummary(maintenance, new Set(), clock.now());
    return ignoringChanges(() => client.updateStatus(NodeMaintenance, { ...maintenance, status: observed }));
  }
  const decision = await decide(maintenance, context);
  await store(maintenance, await withEvictions(maintenance, decision, context), context);
  if (!isIdle || decision.status.phase === 'Running') return { requeueAfterMs: recheckMs };
  const nowMs = clock.now();
  return { requeueAfterMs: Math.min(nextOpenMs(spec, nowMs) - nowMs || idleRecheckMs, idleRecheckMs) };
}

/** Finalizes a NodeMaintenance that is being deleted. Its failed nodes stay cordoned. */
async function finalize(maintenance: NodeMaintenance, { client }: ReconcileContext): Promise<undefined> {
  for (const { name } of maintenance.status.active ?? []) {
    const node = await client.get(Node, { name }).catch(undefinedIfNotFound);
    const writes = node ? disownCordon(node, maintenance) : [];
    if (writes.length > 0) await client.transact(writes);
  }
  return ignoringChanges(() => client.update(NodeMaintenance, withoutCordonFinalizer(maintenance)));
}

/**
 * Decides from the caches first, to find the nodes that would change. Then reads those nodes from the API
 * server and decides again.
 */
async function decide(maintenance: NodeMaintenance, context: ReconcileContext): Promise<RoundDecision> {
  const { cache, client, clock } = context;
  const { active = [], deferred = [] } = maintenance.status;
  const aboutToStop = [...deferred, ...active.filter(({ task }) => task === undefined)].map(
    ({ name }) => name,
  );
  const quorums = await readQuorums(client, clock, aboutToStop);
  const all =
    aboutToStop.length > 0 ? (await client.list(NodeMaintenance)).items : cache(NodeMaintenance).list();
  const states = new Map<string, NodeState | undefined>();
  const observe = (name: string, node: Node | undefined, tasks: readonly Task[]): void =>
    void states.set(name, node && { node, ...classify(tasks, maintenance, context) });
  for (const { name } of active) observe(name, cache(Node).get(name), cache(Task).by(nodeIndex, name));
  for (let cached = active; ;) {
    const decision = decideRound(maintenance, {
      nodes: cache(Node).list(),
      states,
      all,
      quorums,
      nowMs: clock.now(),
    });
    const next = new Map(decision.status.active?.map((entry) => [entry.name, entry]));
    const changed = cached.filter((entry) => !isDeepStrictEqual(entry, next.get(entry.name)));
    if (changed.length === 0) return decision;
    for (const { name } of changed) {
      const { items } = await client.list(Task, { fieldSelector: `spec.nodeName=${name}` });
      observe(name, await client.get(Node, { name }).catch(undefinedIfNotFound), items);
    }
    cached = cached.filter((entry) => !changed.includes(entry));
  }
}

function classify(
  tasks: readonly Task[],
  { metadata }: NodeMaintenance,
  { cache }: ReconcileContext,
): Omit<NodeState, 'node'> {
  const isOwn = (task: Task): boolean =>
    task.metadata.namespace === systemNamespace && controllerOf(task)?.uid === metadata.uid;
  const isDaemon = (task: Task): boolean =>
    cache(Job).get(`${task.metadata.namespace}/${task.spec.job}`)?.spec.type === 'PerNode';
  const others = tasks.filter((task) => !isOwn(task) && !isTerminal(task.status.phase));
  return {
    own: tasks.filter(isOwn),
    daemons: others.filter(isDaemon),
    workload: others.filter((task) => !isDaemon(task)),
  };
}

/** Requests the evictions, and adds their problems to the status. */
async function withEvictions(
  maintenance: NodeMaintenance,
  decision: RoundDecision,
  context: ReconcileContext,
): Promise<RoundDecision> {
  const active: ActiveNode[] = [];
  for (const { evictionProblem: _previous, ...entry } of decision.status.active ?? []) {
    const tasks = decision.evictions.get(entry.name);
    const evictionProblem = tasks && (await evictNextBand(tasks, { maintenance, entry }, context));
    active.push(evictionProblem ? { ...entry, evictionProblem } : entry);
  }
  return { ...decision, status: { ...decision.status, active } };
}

async function store(
  maintenance: NodeMaintenance,
  { status, writes }: RoundDecision,
  context: ReconcileContext,
): Promise<void> {
  const { client, clock } = context;
  if (isDeepStrictEqual(status, maintenance.status)) return;
  try {
    if (
      await isWritten(() => client.transact([statusWrite(NodeMaintenance, maintenance, status), ...writes]))
    )
      recordEvents(maintenance, status, context);
  } catch (error) {
    if (!isApiRejection(error)) throw error;
    // Remove the hash from the task's name. It changes with every status write, so the message would
    // otherwise change too, and cause another write.
    const message = messageOf(error).replaceAll(/-[0-9a-f]{10}\b/g, '');
    const rejected = { type: 'Progressing', status: 'False', reason: 'Rejected', message } as const;
    const conditions = withCondition(maintenance.status.conditions, rejected, clock.now());
    await ignoringChanges(() =>
      client.updateStatus(NodeMaintenance, { ...maintenance, status: { ...maintenance.status, conditions } }),
    );
  }
}

function recordEvents(
  maintenance: NodeMaintenance,
  status: NodeMaintenance['status'],
  { events }: ReconcileContext,
): void {
  const { updated = [], active = [] } = maintenance.status;
  for (const name of status.updated?.slice(updated.length) ?? [])
    events.record(maintenance, { type: 'Normal', reason: 'NodeUpdated', message: `updated node ${name}` });
  for (const { name, failure, message } of status.active ?? [])
    if (failure && !active.some((before) => before.name === name && before.failure))
      events.record(maintenance, { type: 'Warning', reason: failure, message: `node ${name}: ${message}` });
}
