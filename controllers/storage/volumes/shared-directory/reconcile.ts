/** The controller that creates and reclaims the subdirectories of volumes in a shared directory. */
import { isDeepStrictEqual } from 'node:util';
import { systemNamespace } from '../../../../api/kinds/names.ts';
import { Node, PersistentVolume, PersistentVolumeClaim, Task } from '../../../../api/kinds/resources.ts';
import { directoryFinalizer, isDirectoryVolume } from '../../../../api/kinds/storage/directory-volume.ts';
import { hasData, hasDataAnnotation } from '../../../../api/kinds/storage/volume-names.ts';
import { hasReason } from '../../../../api/meta/api-error.ts';
import { conditionOf, withCondition } from '../../../../api/meta/conditions.ts';
import { controllerOf, withoutFinalizer } from '../../../../api/meta/object-meta.ts';
import { controller, type ReconcileContext, type Result } from '../../../../client/controller.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { ignoringChanges } from '../../../toolkit/ignoring-changes.ts';
import { type DirectoryAction, decideDirectory, retryMs } from './decide.ts';
import { type DirectoryOperation, directoryTask } from './directory-task.ts';

/** The condition on a claim whose subdirectory cannot be created. */
const failedCondition = 'ProvisioningFailed';

export const sharedDirectoryController = controller(PersistentVolume)
  .when(({ object }) => isDirectoryVolume(object))
  .watches(Task, (task) => {
    const owner = task.metadata.namespace === systemNamespace ? controllerOf(task) : undefined;
    return owner?.kind === PersistentVolume.kind ? [owner.name] : [];
  })
  .reads(Node)
  .reads(PersistentVolumeClaim)
  .options({ name: 'shared-directories' })
  .reconcile(reconcileVolume);

async function reconcileVolume(
  volume: PersistentVolume,
  context: ReconcileContext,
): Promise<Result | undefined> {
  if (!isDirectoryVolume(volume)) return undefined;
  const { cache, clock } = context;
  // Ignore tasks outside kube-system, because a tenant can create a task that names the volume as its owner.
  const tasks = cache(Task)
    .ownedBy(volume)
    .filter(({ metadata }) => metadata.namespace === systemNamespace);
  for (const action of decideDirectory(volume, { tasks, nodes: cache(Node).list(), nowMs: clock.now() }))
    await ignoringChanges(() => act(action, volume, context));
  const isIdle = hasData(volume) && volume.metadata.deletionTimestamp === undefined;
  return isIdle ? undefined : { requeueAfterMs: retryMs / 3 };
}

async function act(
  action: DirectoryAction,
  volume: PersistentVolume,
  context: ReconcileContext,
): Promise<unknown> {
  const { client } = context;
  const { name, resourceVersion = '' } = volume.metadata;
  switch (action.do) {
    case 'run':
      return client.create(Task, directoryTask(volume, action)).catch((error: unknown) => {
        if (hasReason(error, 'AlreadyExists')) return;
        return report(volume, { operation: action.operation, problem: messageOf(error) }, context);
      });
    case 'deleteTask':
      return client.delete(Task, { namespace: systemNamespace, name: action.task.metadata.name });
    case 'report':
      return report(volume, action, context);
    case 'markCreated': {
      await setFailure(volume, undefined, context);
      const body = { metadata: { annotations: { [hasDataAnnotation]: 'true' } } };
      return client.patch(PersistentVolume, { name }, { type: 'merge', body });
    }
    case 'deleteVolume':
      return client.delete(PersistentVolume, { name }, { preconditions: { resourceVersion } });
    case 'dropFinalizer':
      return client.update(PersistentVolume, withoutFinalizer(volume, directoryFinalizer));
  }
}

async function report(
  volume: PersistentVolume,
  { operation, problem }: { operation: DirectoryOperation; problem: string },
  context: ReconcileContext,
): Promise<void> {
  if (operation === 'create-directory')
    return setFailure(volume, `cannot create the volume's directory: ${problem}`, context);
  const message = `failed to delete the volume's data: ${problem}`;
  context.events.record(volume, { type: 'Warning', reason: 'VolumeFailedDelete', message });
}

/** Sets the condition of the volume's claim and records an event, or removes the condition. */
async function setFailure(
  { spec: { claimRef } }: PersistentVolume,
  message: string | undefined,
  { cache, client, clock, events }: ReconcileContext,
): Promise<void> {
  const claim = cache(PersistentVolumeClaim).get(`${claimRef?.namespace}/${claimRef?.name}`);
  if (!claim || claim.metadata.uid !== claimRef?.uid) return;
  const { conditions: before = [] } = claim.status;
  const reason = failedCondition;
  const conditions =
    message === undefined
      ? before.filter(({ type }) => type !== failedCondition)
      : withCondition(before, { type: failedCondition, status: 'True', reason, message }, clock.now());
  if (isDeepStrictEqual(conditionOf(before, failedCondition), conditionOf(conditions, failedCondition)))
    return;
  await client.updateStatus(PersistentVolumeClaim, { ...claim, status: { ...claim.status, conditions } });
  if (message !== undefined) events.record(claim, { type: 'Warning', reason, message });
}
