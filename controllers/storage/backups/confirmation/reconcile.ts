/**
 * The controller that checks whether restored and imported VolumeBackups exist in their repositories. Its reconcile
 * keys are the names of a few data tasks, so that the backups of a whole cluster do not overload a node.
 */
import { shortHash } from '../../../../api/kinds/alerts/receiver.ts';
import { isUnconfirmed } from '../../../../api/kinds/backups/backup-names.ts';
import { systemNamespace } from '../../../../api/kinds/names.ts';
import { BackupTarget, Namespace, Node, Task, VolumeBackup } from '../../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import type { Write } from '../../../../client/client.ts';
import { controller, type ReconcileContext, type Result } from '../../../../client/controller.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { isApiRejection } from '../../../toolkit/ignoring-changes.ts';
import { statusWrite } from '../../../toolkit/writes.ts';
import { dataNodes } from '../data-nodes.ts';
import { claimKeyOf, purposeOf, purposes } from '../restic-tasks.ts';
import type { BackupStep } from '../step.ts';
import { saveTaskSecret } from '../task-secret.ts';
import { afterRefusal, decideConfirmation } from './decide.ts';

const tasksAtOnce = 4;
const byTask = 'confirmation-task';

function taskNamesOf(backup: VolumeBackup): string[] {
  if (!isUnconfirmed(backup)) return [];
  const number = Number.parseInt(shortHash(claimKeyOf(backup)).slice(0, 6), 16) % tasksAtOnce;
  return [`backup-confirmation-${number}`];
}

export const backupConfirmationController = controller(VolumeBackup)
  .when(() => false)
  .index(VolumeBackup, byTask, taskNamesOf)
  .watches(VolumeBackup, taskNamesOf)
  .watches(Task, (task) => (purposeOf(task) === purposes.confirmation ? [task.metadata.name] : []))
  .watches(BackupTarget, (_target, { cache }) => cache(VolumeBackup).list().flatMap(taskNamesOf))
  .reads(Namespace)
  .reads(Node)
  .options({ name: 'backup-confirmations', gatherMs: 200, backoff: { baseMs: 20, maxMs: 10_000 } })
  .reconcileKey(reconcileTask);

async function reconcileTask(taskName: string, context: ReconcileContext): Promise<Result | undefined> {
  const { cache, client, clock } = context;
  const step = decideConfirmation({
    taskName,
    task: await client.get(Task, { namespace: systemNamespace, name: taskName }).catch(undefinedIfNotFound),
    backups: cache(VolumeBackup).by(byTask, taskName),
    targetOf: ({ spec }) => cache(BackupTarget).get(spec.targetName),
    namespaceOf: ({ metadata }) => cache(Namespace).get(metadata.namespace ?? ''),
    nodes: dataNodes(cache(Node).list()),
    nowMs: clock.now(),
  });
  try {
    await act(step, context);
  } catch (error) {
    if (!step.create || !isApiRejection(error)) throw error;
    await act(afterRefusal(step, messageOf(error), clock.now()), context);
  }
  return step.requeueAfterMs === undefined ? undefined : { requeueAfterMs: step.requeueAfterMs };
}

async function act(
  { changes = [], create, remove }: BackupStep,
  { client, events }: ReconcileContext,
): Promise<void> {
  if (create) await saveTaskSecret(client, create.place);
  const writes: Write[] = [
    ...changes.map(({ backup, status }) => statusWrite(VolumeBackup, backup, status)),
    ...(create ? [{ verb: 'create', resource: Task, draft: create.task } as const] : []),
    ...(remove ? [immediateDeletion(remove)] : []),
  ];
  if (writes.length > 0) await client.transact(writes);
  for (const { backup, status } of create ? [] : changes) {
    const { reason = '', message = '' } = conditionOf(status.conditions, 'Ready') ?? {};
    events.record(backup, { type: status.phase === 'Completed' ? 'Normal' : 'Warning', reason, message });
  }
}

/**
 * Deletes a data task without waiting for its node, which may be unreachable. The task only reads, so its
 * replacement can safely run at the same time.
 */
function immediateDeletion({ metadata: { namespace, name, uid } }: Task): Write {
  const options = { gracePeriodSeconds: 0, preconditions: { uid } };
  return { verb: 'delete', resource: Task, key: { namespace, name }, options };
}
