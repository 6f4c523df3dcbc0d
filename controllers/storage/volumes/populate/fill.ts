/**
 * Fills a new PersistentVolume from a source by running a data task, and repeats the task until it succeeds or
 * has no attempt left (paused-attempts.ts). Claims with a data source and local snapshots both use this.
 *
 * Invariant: a data task starts only on a volume that is marked as unpopulated, and the mark is removed only
 * after a data task has copied and synced everything.
 */

import { systemNamespace } from '../../../../api/kinds/names.ts';
import { PersistentVolume, Task } from '../../../../api/kinds/resources.ts';
import {
  isUnpopulated,
  nodeUnreachableReason,
  unpopulatedAnnotation,
} from '../../../../api/kinds/storage/data-source.ts';
import { awaitsDirectory } from '../../../../api/kinds/storage/directory-volume.ts';
import { isEncryptedVolume } from '../../../../api/kinds/storage/encrypted-volume.ts';
import {
  dataMissingAnnotation,
  dataTaskLabel,
  dataTaskVolumes,
  hasDataAnnotation,
  isDataMissing,
  volumeProtection,
} from '../../../../api/kinds/storage/volume-names.ts';
import { hasReason, undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { controller, type ReconcileContext } from '../../../../client/controller.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { ignoringChanges, isApiRejection } from '../../../toolkit/ignoring-changes.ts';
import { dataTask, fillPurpose } from '../data-task.ts';
import { chooseNode } from './node-choice.ts';
import { failedCopiesAnnotation, failureAnnotations, whyAbandoned } from './paused-attempts.ts';
import { encryptedSource, isProblem, type SourceData, type SourceProblem, targetPath } from './source.ts';

export interface FillState extends SourceProblem {
  /** Whether the state is reported as a warning, because the user may have to act. */
  isWarning?: boolean;
  requeueAfterMs?: number;
}

/** How long a failed data task is kept, with its logs, before the next attempt. */
const retryMs = 30_000;

/** Creates a volume that no task can use until it is filled. Returns the error if the volume's node cannot take it. */
export async function createUnpopulated(
  volume: PersistentVolume,
  { client }: ReconcileContext,
): Promise<string | undefined> {
  const annotations = { ...volume.metadata.annotations, [unpopulatedAnnotation]: 'true' };
  try {
    await client.create(PersistentVolume, { ...volume, metadata: { ...volume.metadata, annotations } });
  } catch (error) {
    if (hasReason(error, 'Conflict', 'NotFound')) return messageOf(error);
    if (!hasReason(error, 'AlreadyExists')) throw error;
  }
  return undefined;
}

const taskNameOf = ({ metadata }: PersistentVolume): string => `populate-${metadata.uid}`;

export function fillTaskOf(
  volume: PersistentVolume,
  { cache }: Pick<ReconcileContext, 'cache'>,
): Task | undefined {
  return cache(Task).get(`${systemNamespace}/${taskNameOf(volume)}`);
}

/** Returns the name of the volume that a task fills, or undefined for any other task. */
export function filledVolumeOf({ metadata, spec }: Task): string | undefined {
  if (metadata.namespace !== systemNamespace || metadata.labels?.[dataTaskLabel] !== fillPurpose)
    return undefined;
  const mount = spec.containers[0]?.volumeMounts?.find(({ mountPath }) => mountPath === targetPath);
  return spec.volumes?.find(({ name }) => name === mount?.name)?.persistentVolume?.name;
}

/** Takes the next step in filling an unpopulated volume, and returns the state to show to the user. */
export async function fillVolume(
  volume: PersistentVolume,
  source: SourceData | SourceProblem,
  context: ReconcileContext,
): Promise<FillState> {
  const { clock } = context;
  const task = fillTaskOf(volume, context);
  const abandoned = whyAbandoned(volume);
  if (abandoned !== undefined) {
    if (task) await deleteTask(task, context);
    return { reason: 'CopyAbandoned', message: abandoned, isWarning: true };
  }
  if (!task) return isProblem(source) ? { ...source, isWarning: true } : startTask(volume, source, context);
  const { spec, status } = task;
  if (status.phase === 'Unknown') {
    const message = `node ${spec.nodeName} became unreachable during the copy; the copy continues if the node returns; if its machine is gone, run 'gantry remove ${spec.nodeName}'`;
    return { reason: nodeUnreachableReason, message, isWarning: true };
  }
  if (isDataMissing(volume)) {
    await deleteTask(task, context);
    return startingAgain(spec.nodeName);
  }
  const { waiting, terminated } = status.containerStatuses?.[0]?.state ?? {};
  if (status.phase === 'Succeeded') {
    if (await areVolumesIntact(task, context))
      await annotate(volume, { [unpopulatedAnnotation]: null, [failedCopiesAnnotation]: null }, context);
    else await deleteTask(task, context);
  } else if (status.phase === 'Failed') {
    const cause = (terminated?.message || status.message || `exit code ${terminated?.exitCode}`)
      .trim()
      .slice(-600);
    const message = `the copy on node ${spec.nodeName} failed and will be repeated: ${cause}`;
    const failed = { reason: 'CopyFailed', message, isWarning: true };
    const annotations = failureAnnotations(volume, task, cause);
    if (annotations) {
      // The change of the volume triggers the next step.
      await annotate(volume, annotations, context);
      return copying(spec.nodeName);
    }
    const waitMs =
      Date.parse(status.finishTime ?? task.metadata.creationTimestamp ?? '') + retryMs - clock.now();
    if (waitMs > 0) return { ...failed, requeueAfterMs: waitMs };
    await deleteTask(task, context);
    return failed;
  } else if (waiting?.message && waiting.reason !== 'ContainerCreating') {
    // Without its source the task cannot start, and it would block every drain of its node.
    if (isProblem(source) && waiting.reason === 'FailedMount') {
      await deleteTask(task, context);
      return { ...source, isWarning: true };
    }
    const message = `the copy on node ${spec.nodeName} cannot start yet: ${waiting.message}`;
    return { reason: 'CopyWaiting', message, isWarning: true };
  }
  return copying(spec.nodeName);
}

async function annotate(
  { metadata: { name, uid } }: PersistentVolume,
  annotations: Record<string, string | null>,
  { client }: ReconcileContext,
): Promise<void> {
  await client.patch(PersistentVolume, { name }, { type: 'merge', body: { metadata: { uid, annotations } } });
}

const copying = (node = ''): FillState => ({
  reason: 'Copying',
  message: `copying the data on node ${node}`,
});

const startingAgain = (node = ''): FillState => ({
  reason: 'Provisioning',
  message: `node ${node} has lost the unfinished copy, so the copy starts again`,
});

async function startTask(
  volume: PersistentVolume,
  source: SourceData,
  context: ReconcileContext,
): Promise<FillState> {
  const { client } = context;
  if (source.isEncrypted && !isEncryptedVolume(volume)) return { ...encryptedSource, isWarning: true };
  if (awaitsDirectory(volume)) return { reason: 'Provisioning', message: "creating the volume's directory" };
  const node = chooseNode({ only: source.node, volumes: [volume, source.volume ?? []].flat() }, context);
  if (node === undefined) {
    const where = source.node === undefined ? '' : `; the source is on node ${source.node}`;
    const message = `no ready node can both read the source and mount the new volume ${volume.metadata.name}${where}`;
    return { reason: 'CopyWaiting', message, isWarning: true, requeueAfterMs: retryMs };
  }
  // Read the live volume. The task empties the volume, so a stale cache must not start it on one that is in use.
  const live = await client.get(PersistentVolume, { name: volume.metadata.name });
  if (!isUnpopulated(live) || live.metadata.uid !== volume.metadata.uid || whyAbandoned(live))
    return copying(node);
  const name = taskNameOf(volume);
  if (await client.get(Task, { namespace: systemNamespace, name }).catch(undefinedIfNotFound))
    return copying(node);
  if (isDataMissing(live)) {
    // The agent creates the volume again. No earlier task is left whose success could mark the empty volume as filled.
    await annotate(live, { [hasDataAnnotation]: null, [dataMissingAnnotation]: null }, context);
    return startingAgain(node);
  }
  const work = await source.work({ name, node, volume: volume.metadata.name }, context);
  const script = `find ${targetPath} -mindepth 1 -delete\n(\n${work.script}\n)\nsync -f ${targetPath}`;
  const mounts = { ...work.mounts, [targetPath]: { persistentVolume: { name: volume.metadata.name } } };
  try {
    await client.create(Task, dataTask({ ...work, name, node, purpose: fillPurpose, script, mounts }));
  } catch (error) {
    // Conflict means that the node has no room for another task.
    if (!hasReason(error, 'Conflict') && !isApiRejection(error)) throw error;
    const message = `the copy on node ${node} cannot start yet: ${messageOf(error)}`;
    return { reason: 'CopyWaiting', message, isWarning: true, requeueAfterMs: retryMs };
  }
  return copying(node);
}

/**
 * Reports whether the task's volumes still have their data. The deletion of a source may have begun just before
 * the task was created, in which case the task has copied only a part of it.
 */
async function areVolumesIntact(task: Task, { client }: ReconcileContext): Promise<boolean> {
  for (const name of dataTaskVolumes(task)) {
    const volume = await client.get(PersistentVolume, { name }).catch(undefinedIfNotFound);
    if (!volume?.metadata.finalizers?.includes(volumeProtection)) return false;
  }
  return true;
}

async function deleteTask({ metadata }: Task, { client }: ReconcileContext): Promise<void> {
  const { name, uid = '', deletionTimestamp } = metadata;
  if (deletionTimestamp !== undefined) return;
  await ignoringChanges(() =>
    client.delete(Task, { namespace: systemNamespace, name }, { preconditions: { uid } }),
  );
}

/** Deletes a data task once its volume is filled, or is no longer wanted. */
export const fillTaskController = controller(Task)
  .when(({ object }) => filledVolumeOf(object) !== undefined)
  .watches(PersistentVolume, (volume) => [`${systemNamespace}/${taskNameOf(volume)}`])
  .options({ name: 'populate-tasks' })
  .reconcile(async (task, context) => {
    const name = filledVolumeOf(task);
    if (name === undefined) return;
    const volume =
      context.cache(PersistentVolume).get(name) ??
      (await context.client.get(PersistentVolume, { name }).catch(undefinedIfNotFound));
    if (!volume || !isUnpopulated(volume) || volume.status.phase === 'Released')
      await deleteTask(task, context);
  });
