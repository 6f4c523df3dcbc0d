/**
 * Plans the restore of a backup from another cluster, which this cluster replaces. Everything is written, including
 * tasks, so nodes that still run those tasks keep them running. The nodes that have joined this cluster stay, and so
 * does the data that it holds.
 */
import { sameJson } from '../../../lib/json.ts';
import { names } from '../../kinds/names.ts';
import type { Node } from '../../kinds/resources.ts';
import { isDataTask } from '../../kinds/storage/volume-names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { isAllocationKey, kindId, storeKey } from '../objects/keys.ts';
import { type Entry, type Item, ownerUidOf } from './registry-state.ts';
import {
  comparableMetadata,
  isFinished,
  isTerminating,
  type MarkForDeletion,
  type RestoreFacts,
} from './reset-state.ts';
import type { RestorePlan } from './restore-plan.ts';

const nodes = kindId(names.Node);
const tasks = kindId(names.Task);
const serviceRanges = kindId(names.ServiceCIDR);
/** The kinds for which a new UID is a change, because the UID identifies a cluster, a machine, running containers or tokens. */
const identifiedKinds = new Set([names.Namespace, names.Node, names.Task, names.ServiceAccount].map(kindId));

export function replaceState(plan: RestorePlan, { saved, kept, end }: RestoreFacts): void {
  const { now } = plan;
  // The restore replaces the records of the nodes' resources, so no task of this cluster can stay.
  const isKept = (item: Item): boolean =>
    (kept.has(item) && item.kindId !== tasks) || item.kindId === serviceRanges;
  // A namespace that was terminating in the backup must not replace a current one of the same name that holds data.
  const isSpared = (key: string): boolean => {
    const [old, item] = [saved.objects.get(key), now.objects.get(key)];
    return !!old && !!item && isTerminating(old) && kept.isInUse(item);
  };
  const ownerUids = new Set([...now.objects.values()].map(ownerUidOf));
  // Do not report objects with equal content. Every cluster has the same built-in ones, which would hide real changes.
  const isEquivalent = (item: Item, object: AnyObject): boolean =>
    !identifiedKinds.has(item.kindId) &&
    !ownerUids.has(item.object.metadata.uid) &&
    sameJson(contentOf(item.object), contentOf(object));
  for (const old of saved.objects.values()) {
    const item = now.objects.get(old.key);
    if ((item && isKept(item)) || isSpared(old.key)) continue;
    // Skip the terminating objects of a spared namespace. Deleting a VolumeBackup there would also delete its data.
    const { namespace = '' } = old.object.metadata;
    if (isTerminating(old) && isKept(old) && isSpared(storeKey(names.Namespace, namespace))) continue;
    const object = item && old.kindId === nodes ? joinedAgain(old, item) : orEnded(old, end);
    if (item && sameJson(item.object, object)) continue;
    const isReported = ownerUidOf(old) === undefined && !(item && isEquivalent(item, object));
    const effect = item ? 'change' : 'put back';
    plan.put(old, object, isReported ? effect : undefined);
  }
  for (const item of now.objects.values())
    if (!saved.objects.has(item.key) && item.kindId !== nodes && !isKept(item) && !kept.isInUse(item))
      plan.remove(item, 'remove');
  releaseTakenRanges(plan);
  const records = new Map(saved.records);
  for (const record of now.records.values())
    if (isAllocationKey(record.key))
      records.set(record.key, withPresentVolumes(record, saved.records.get(record.key)));
  plan.replaceRecords([...now.records.values()], records);
}

/** Returns the object without its status, and without the metadata that the API server generates. */
function contentOf({ status: _status, metadata, ...content }: AnyObject): object {
  const { uid: _uid, creationTimestamp: _created, ...chosen } = comparableMetadata(metadata);
  return { ...content, metadata: chosen };
}

/**
 * Returns the backup's Node for a machine that has joined this cluster. The Node keeps its current UID and status,
 * and its current task range, because the agent has set up the machine's network for that range.
 */
function joinedAgain(old: Item, { object }: Item): AnyObject {
  const { podCIDR, podCIDRs } = (object as Node).spec;
  return {
    ...old.object,
    metadata: { ...old.object.metadata, uid: object.metadata.uid },
    spec: { ...old.object.spec, ...(podCIDR && { podCIDR }), ...(podCIDRs && { podCIDRs }) },
    ...(object.status === undefined ? {} : { status: object.status }),
  };
}

/** Clears the podCIDR of a restored Node if a current node has it, because their routes would conflict. */
function releaseTakenRanges(plan: RestorePlan): void {
  const joined = new Map(plan.now.ofKind(nodes).map(({ object }) => [object.spec?.['podCIDR'], object]));
  for (const { key, object } of plan.revived(nodes)) {
    const { podCIDR, podCIDRs: _ranges, ...spec } = object.spec ?? {};
    const other = podCIDR === undefined ? undefined : joined.get(podCIDR);
    if (other)
      plan.amend(
        key,
        { ...object, spec } as AnyObject,
        `it loses its task range ${podCIDR}, which node ${other.metadata.name} has now`,
      );
  }
}

/**
 * Marks an unfinished task for deletion if its work must not run twice. Another task may have taken over from one
 * with `runPolicy: AtMostOnce`, and a data task would overwrite a volume that has been in use since.
 */
function orEnded(item: Item, end: MarkForDeletion): AnyObject {
  const { object } = item;
  const runsOnce = object.spec?.['runPolicy'] === 'AtMostOnce' || isDataTask(object);
  return (item.kindId === tasks && runsOnce && !isFinished(item) && end(item)) || object;
}

/** Returns a node's allocation record from the backup, with the disk space of the volumes that the node has now. */
function withPresentVolumes(present: Entry, saved: Entry | undefined): Entry {
  const [{ volumes }, old] = [present, saved].map((record) => JSON.parse(record?.value.toString() ?? '{}'));
  const merged = volumes ? { ...old, volumes: { ...old.volumes, ...volumes } } : old;
  return { ...present, value: Buffer.from(JSON.stringify(merged)) };
}
