/**
 * The node health check controller. It stores each cordon in one transaction with the check's status, so the
 * limit holds across crashes.
 */

import { isDeepStrictEqual } from 'node:util';
import { nodesInMaintenance } from '../../../../api/kinds/maintenance/round.ts';
import { systemNamespace } from '../../../../api/kinds/names.ts';
import { Job, Node, NodeHealthCheck, NodeMaintenance, Task } from '../../../../api/kinds/resources.ts';
import { isTerminal } from '../../../../api/kinds/tasks/task-phase.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { controllerOf } from '../../../../api/meta/object-meta.ts';
import {
  type ControllerDefinition,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../../client/controller.ts';
import { createIfMissing } from '../../../../client/create-if-missing.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { ignoringChanges, isApiRejection, isWritten } from '../../../toolkit/ignoring-changes.ts';
import { statusWrite } from '../../../toolkit/writes.ts';
import { withoutCordonFinalizer } from '../cordons.ts';
import { checkJob } from './check-job.ts';
import { decideHealth, type HealthInput } from './decide.ts';

const recheck: Result = { requeueAfterMs: 5000 };

export const nodeHealthCheckController: ControllerDefinition = controller(NodeHealthCheck)
  .reads(Node)
  .reads(Job)
  .reads(Task)
  .reads(NodeMaintenance)
  .options({ name: 'node-health-check' })
  .reconcile(reconcileCheck);

async function reconcileCheck(
  check: NodeHealthCheck,
  context: ReconcileContext,
): Promise<Result | undefined> {
  const { cache, client, clock } = context;
  if (check.metadata.deletionTimestamp && !check.status.cordoned?.length)
    return ignoringChanges(() => client.update(NodeHealthCheck, withoutCordonFinalizer(check)));
  const { status, writes } = decideHealth(check, {
    ...(await syncJob(check, context)),
    nodes: await readNodes(check, context),
    inMaintenance: nodesInMaintenance(cache(NodeMaintenance).list()),
    nowMs: clock.now(),
  });
  if (isDeepStrictEqual(status, check.status)) return recheck;
  if (await isWritten(() => client.transact([statusWrite(NodeHealthCheck, check, status), ...writes])))
    recordEvents(check, status, context);
  return recheck;
}

/** Reads cordoned nodes from the server, because the cache may not show a new cordon yet. */
async function readNodes(
  { status }: NodeHealthCheck,
  { cache, client }: ReconcileContext,
): Promise<Map<string, Node>> {
  const nodes = new Map(
    cache(Node)
      .list()
      .map((node) => [node.metadata.name, node]),
  );
  for (const { name } of status.cordoned ?? []) {
    const node = await client.get(Node, { name }).catch(undefinedIfNotFound);
    if (node) nodes.set(name, node);
  }
  return nodes;
}

async function syncJob(
  check: NodeHealthCheck,
  { cache, client }: ReconcileContext,
): Promise<Pick<HealthInput, 'tasks' | 'jobProblem'>> {
  const draft = check.metadata.deletionTimestamp ? undefined : checkJob(check);
  const jobs = cache(Job)
    .list(systemNamespace)
    .filter((job) => controllerOf(job)?.uid === check.metadata.uid);
  const current = jobs.find(({ metadata }) => metadata.name === draft?.metadata?.name);
  for (const job of jobs) if (job !== current) await ignoringChanges(() => client.delete(Job, job.metadata));
  try {
    if (draft && !current) await createIfMissing(client, Job, draft);
  } catch (error) {
    if (!isApiRejection(error)) throw error;
    return { tasks: new Map(), jobProblem: messageOf(error) };
  }
  const tasks = (current ? cache(Task).ownedBy(current) : []).filter(
    ({ metadata, status }) => !metadata.deletionTimestamp && !isTerminal(status.phase),
  );
  return { tasks: new Map(tasks.map((task) => [task.spec.nodeName, task])), jobProblem: undefined };
}

function recordEvents(
  check: NodeHealthCheck,
  { cordoned = [] }: NodeHealthCheck['status'],
  { events }: ReconcileContext,
): void {
  const before = check.status.cordoned ?? [];
  for (const { name, message } of cordoned)
    if (!before.some((node) => node.name === name))
      events.record(check, {
        type: 'Warning',
        reason: 'NodeCordoned',
        message: `cordoned node ${name}: ${message}`,
      });
  for (const { name } of before)
    if (!cordoned.some((node) => node.name === name))
      events.record(check, { type: 'Normal', reason: 'NodeReleased', message: `released node ${name}` });
}
