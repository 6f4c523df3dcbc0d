/** The BackupTarget controller. It runs the data tasks that check a target, and reports the result. */

import { systemNamespace } from '../../../../api/kinds/names.ts';
import { BackupTarget, Node, Secret, Task } from '../../../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { conditionOf, isConditionTrue } from '../../../../api/meta/conditions.ts';
import { keyOf } from '../../../../api/meta/object-meta.ts';
import type { Write } from '../../../../client/client.ts';
import {
  type Caches,
  controller,
  type ReconcileContext,
  type Result,
} from '../../../../client/controller.ts';
import { ignoringChanges, isWritten } from '../../../toolkit/ignoring-changes.ts';
import { deletionOf, statusWrite } from '../../../toolkit/writes.ts';
import { dataNodes } from '../data-nodes.ts';
import { checkTask, checkTaskName, inputOf } from '../restic-tasks.ts';
import { saveTaskSecret } from '../task-secret.ts';
import { decideTarget } from './decide.ts';

export const backupTargetController = controller(BackupTarget)
  .watches(Secret, targetsThatUse, ({ object }) => object.metadata.namespace === systemNamespace)
  .watches(Task, (task) => [inputOf(task, 'TARGET_NAME') ?? []].flat())
  .watches(Node, (_node, { cache }) =>
    cache(BackupTarget)
      .list()
      .filter(({ status }) => !isConditionTrue(status.conditions, 'Ready'))
      .map(keyOf),
  )
  .options({ name: 'backup-targets' })
  .reconcileKey(reconcileTarget);

function targetsThatUse({ metadata }: Secret, { cache }: Caches): string[] {
  return cache(BackupTarget)
    .list()
    .filter(({ spec }) => spec.secretName === metadata.name)
    .map(keyOf);
}

async function reconcileTarget(name: string, context: ReconcileContext): Promise<Result | undefined> {
  const { cache, client, clock, events } = context;
  const task = await client
    .get(Task, { namespace: systemNamespace, name: checkTaskName(name) })
    .catch(undefinedIfNotFound);
  const target = await client.get(BackupTarget, { name }).catch(undefinedIfNotFound);
  if (!target) return ignoringChanges(async () => task && client.transact([deletionOf(task)]));
  const secretKey = { namespace: systemNamespace, name: target.spec.secretName };
  const { status, startOn, deletesTask, requeueAfterMs } = decideTarget(target, {
    secret: await client.get(Secret, secretKey).catch(undefinedIfNotFound),
    task,
    nodes: dataNodes(cache(Node).list()),
    nowMs: clock.now(),
  });
  if (startOn) await saveTaskSecret(client, { target });
  const writes: Write[] = [
    ...(status ? [statusWrite(BackupTarget, target, status)] : []),
    ...(startOn ? [{ verb: 'create', resource: Task, draft: checkTask(target, startOn) } as const] : []),
    ...(task && deletesTask ? [deletionOf(task)] : []),
  ];
  if (writes.length > 0 && (await isWritten(() => client.transact(writes)))) {
    const { status: ready, reason = '', message = '' } = conditionOf(status?.conditions, 'Ready') ?? {};
    if (ready === 'False') events.record(target, { type: 'Warning', reason, message });
  }
  return requeueAfterMs === undefined ? undefined : { requeueAfterMs };
}
