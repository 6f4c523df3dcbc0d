/**
 * The attach and detach controllers. The first creates a VolumeAttachment for each node on which a task uses a
 * CSI volume or a ReadWriteOnce shared volume. The second deletes it when the node has unmounted the volume
 * (docs/design/0070).
 */
import { isDeepStrictEqual } from 'node:util';
import {
  CSIDriver,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  Task,
  VolumeAttachment,
} from '../../../api/kinds/resources.ts';
import {
  attachmentName,
  type CsiVolumeId,
  csiSourceOf,
  needsAttachment,
  uniqueVolumeName,
} from '../../../api/kinds/storage/csi-volumes.ts';
import { sharedAttachmentId } from '../../../api/kinds/storage/shared-storage.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { claimKeysOf } from '../../../api/kinds/tasks/task-references.ts';
import { referencedNames } from '../../../api/kinds/tasks/volume-references.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import type { Write } from '../../../client/client.ts';
import {
  type Caches,
  controller,
  type Predicate,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { isWritten } from '../../toolkit/ignoring-changes.ts';
import { decideAttach, decideDetach, isOutOfService, listedVolumes, multiAttachMessage } from './decide.ts';

/** Indexes active tasks by the keys of their claims, and by the names of the volumes that they mount directly. */
const userIndex = 'volume-user';
const userNodeIndex = 'volume-user-node';
/** Indexes PersistentVolumes by their unique name. Several can refer to the same volume of a driver. */
const uniqueNameIndex = 'csi-volume';
const attachedNodeIndex = 'attached-node';

function usedVolumes(task: Task): string[] {
  const { nodeName, volumes } = task.spec;
  if (!volumes || nodeName === undefined || isTerminal(task.status.phase)) return [];
  return [...claimKeysOf(task), ...referencedNames(task.spec, 'PersistentVolume')];
}

const whenUseChanges: Predicate<Task> = (change) => {
  const useOf = (task: Task): string =>
    usedVolumes(task)
      .map((key) => `${key} ${task.spec.nodeName}`)
      .join();
  return useOf(change.object) !== (change.type === 'updated' ? useOf(change.old) : '');
};

const whenServiceChanges: Predicate<Node> = (change) =>
  change.type !== 'updated' || isOutOfService(change.old) !== isOutOfService(change.object);

const whenVolumesChange: Predicate<Node> = (change) => {
  const volumesOf = ({ status }: Node): unknown[] => [status.volumesInUse, status.volumesAttached];
  return (
    whenServiceChanges(change) ||
    (change.type === 'updated' && !isDeepStrictEqual(volumesOf(change.old), volumesOf(change.object)))
  );
};

export const attachController = controller(PersistentVolume)
  .when(({ object }) => attachedIdOf(object) !== undefined)
  .index(Task, userIndex, usedVolumes)
  .index(Task, userNodeIndex, (task) => (usedVolumes(task).length > 0 ? [task.spec.nodeName!] : []))
  .index(PersistentVolume, uniqueNameIndex, (volume) => [uniqueNameOf(volume) ?? []].flat())
  .watches(Task, volumeNamesOf, whenUseChanges)
  .watches(PersistentVolumeClaim, ({ spec }) => [spec.volumeName ?? []].flat())
  .watches(VolumeAttachment, (attachment, caches) => volumesOf(attachment, caches).map(keyOf))
  .watches(CSIDriver, (_driver, caches) => csiVolumeNames(caches))
  .watches(
    Node,
    ({ metadata }, caches) =>
      caches
        .cache(Task)
        .by(userNodeIndex, metadata.name)
        .flatMap((task) => volumeNamesOf(task, caches)),
    whenServiceChanges,
  )
  // Two PersistentVolumes with the same handle must not be attached concurrently.
  .options({ name: 'volume-attach', concurrency: 1 })
  .reconcile(attach);

export const detachController = controller(Node)
  .when(whenVolumesChange)
  .index(Task, userIndex, usedVolumes)
  .index(PersistentVolume, uniqueNameIndex, (volume) => [uniqueNameOf(volume) ?? []].flat())
  .index(VolumeAttachment, attachedNodeIndex, ({ metadata, spec }) =>
    metadata.name.startsWith('csi-') && spec.source.persistentVolumeName ? [spec.nodeName] : [],
  )
  .reads(PersistentVolumeClaim)
  .watches(Task, ({ spec }) => [spec.nodeName ?? []].flat(), whenUseChanges)
  .watches(VolumeAttachment, ({ spec }) => [spec.nodeName])
  .options({ name: 'volume-detach' })
  .reconcileKey(detach);

async function attach(volume: PersistentVolume, context: ReconcileContext): Promise<undefined> {
  const { cache, client, events } = context;
  const source = attachedIdOf(volume);
  if (!source || !needsAttachment(cache(CSIDriver).get(source.driver))) return;
  const tasks = usersOf(volume, context).filter(({ spec }) => {
    const node = cache(Node).get(spec.nodeName!);
    return node && !isOutOfService(node);
  });
  const wanted = [...new Set(tasks.map(({ spec }) => spec.nodeName!))];
  if (wanted.every((node) => cache(VolumeAttachment).get(attachmentName(source, node)))) return;
  const attachments = await liveAttachments(volume, context);
  const { name } = volume.metadata;
  const decision = decideAttach(volume, wanted, attachments);
  for (const nodeName of decision.attach)
    attachments.push(
      await client.create(VolumeAttachment, {
        metadata: { name: attachmentName(source, nodeName) },
        spec: { attacher: source.driver, nodeName, source: { persistentVolumeName: name } },
      }),
    );
  for (const task of tasks.filter(({ spec }) => decision.waiting.includes(spec.nodeName!))) {
    const message = multiAttachMessage(name, attachments[0]!);
    events.record(task, { type: 'Warning', reason: 'FailedAttachVolume', message });
  }
}

/** Lists a volume's attachments from the API server, because the cache may lack one that was just created. */
async function liveAttachments(
  volume: PersistentVolume,
  context: ReconcileContext,
): Promise<VolumeAttachment[]> {
  const lists = aliasesOf(volume, context).map(({ metadata }) =>
    context.client.list(VolumeAttachment, {
      fieldSelector: `spec.source.persistentVolumeName=${metadata.name}`,
    }),
  );
  return (await Promise.all(lists)).flatMap(({ items }) => items);
}

async function detach(name: string, context: ReconcileContext): Promise<Result | undefined> {
  const { cache, client } = context;
  const attachments = cache(VolumeAttachment).by(attachedNodeIndex, name);
  const cached = cache(Node).get(name);
  if (attachments.length === 0 && !cached?.status.volumesAttached?.length) return undefined;
  const node = cached ?? (await client.get(Node, { name }).catch(undefinedIfNotFound));
  const all = attachments.map((attachment) => {
    const [volume] = volumesOf(attachment, context);
    const isNeeded = !!volume && usersOf(volume, context).some(({ spec }) => spec.nodeName === name);
    return { attachment, volume: volume && uniqueNameOf(volume), isNeeded };
  });
  const { detach, attached } = decideDetach(node, all);
  // The cache may show an attachment that was just deleted. Check, so as not to add it back to `volumesAttached`.
  const added = attached.filter((volume) => node && !listedVolumes(node).includes(volume));
  for (const { attachment, volume } of all)
    if (volume && added.includes(volume) && !(await isCurrent(attachment, context))) return undefined;
  const writes = detach.map(
    ({ metadata: { name, uid, resourceVersion } }): Write => ({
      verb: 'delete',
      resource: VolumeAttachment,
      key: { name },
      options: { preconditions: { uid, resourceVersion } },
    }),
  );
  if (node && !isDeepStrictEqual(listedVolumes(node), attached)) {
    const volumesAttached = attached.map((name) => ({ name, devicePath: '' }));
    const object: Node = { ...node, status: { ...node.status, volumesAttached } };
    writes.push({ verb: 'update', resource: Node, object, subresource: 'status' });
  }
  if (writes.length === 0 || (await isWritten(() => client.transact(writes)))) return undefined;
  // The write conflicted. Requeue, because most changes of a Node do not trigger this controller.
  return { requeueAfterMs: 0 };
}

/** Returns whether the cached attachment is up to date. If it is not, its watch event triggers a reconcile. */
async function isCurrent({ metadata }: VolumeAttachment, { client }: ReconcileContext): Promise<boolean> {
  const live = await client.get(VolumeAttachment, { name: metadata.name }).catch(undefinedIfNotFound);
  return live?.metadata.resourceVersion === metadata.resourceVersion;
}

function attachedIdOf(volume: PersistentVolume): CsiVolumeId | undefined {
  return csiSourceOf(volume) ?? sharedAttachmentId(volume);
}

function uniqueNameOf(volume: PersistentVolume): string | undefined {
  const source = attachedIdOf(volume);
  return source && uniqueVolumeName(source);
}

/** Returns the PersistentVolumes with the same driver and handle as this one, including itself. */
function aliasesOf(volume: PersistentVolume, { cache }: Caches): readonly PersistentVolume[] {
  return cache(PersistentVolume).by(uniqueNameIndex, uniqueNameOf(volume) ?? '');
}

function volumesOf({ spec }: VolumeAttachment, caches: Caches): readonly PersistentVolume[] {
  const volume = caches.cache(PersistentVolume).get(spec.source.persistentVolumeName ?? '');
  return volume ? aliasesOf(volume, caches) : [];
}

function csiVolumeNames({ cache }: Caches): string[] {
  return cache(PersistentVolume).list().filter(csiSourceOf).map(keyOf);
}

function volumeNamesOf(task: Task, { cache }: Caches): string[] {
  return usedVolumes(task).map((key) => cache(PersistentVolumeClaim).get(key)?.spec.volumeName ?? key);
}

/** Returns the active tasks that use the volume, oldest first. */
function usersOf(volume: PersistentVolume, caches: Caches): Task[] {
  const keys = aliasesOf(volume, caches).flatMap(({ metadata: { name }, spec: { claimRef } }) => {
    const key = `${claimRef?.namespace}/${claimRef?.name}`;
    const claim = caches.cache(PersistentVolumeClaim).get(key);
    const isBound = claim?.spec.volumeName === name && claim.metadata.uid === claimRef?.uid;
    return isBound ? [name, key] : [name];
  });
  const createdAt = ({ metadata }: Task): string => metadata.creationTimestamp ?? '';
  return keys
    .flatMap((key) => caches.cache(Task).by(userIndex, key))
    .sort((left, right) => createdAt(left).localeCompare(createdAt(right)));
}
