/**
 * Computes the writes that restore a backup, by comparing the backup with the current store contents. Has no
 * side effects. There are two cases (docs/design/0027):
 *
 * - A restore to the same cluster resets the desired state. It does not touch objects that controllers
 *   created, such as running tasks. The controllers then reconcile those objects as after any other change.
 * - A restore to a different cluster writes everything, including tasks. This is for a new, empty cluster
 *   that replaces a lost one. Nodes that still run the restored tasks keep them running.
 *
 * Invariants: objects that hold data are never deleted. A running task is terminated rather than dropped from
 * the store. Planning the same restore again afterwards yields no further writes.
 */

import { sameJson } from '../../../lib/json.ts';
import { names } from '../../kinds/names.ts';
import { isTerminal, type TaskPhase } from '../../kinds/tasks/task-phase.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { isClaimKey, kindId } from '../objects/keys.ts';
import { encodeObject } from '../objects/object-bytes.ts';
import { isMachineRecord } from './machine-records.ts';
import { type Entry, type Item, ownerUidOf, type RegistryState } from './registry-state.ts';

export type Effect = 'put back' | 'change' | 'remove' | 'end';

/** One write to the store during a restore. */
export interface Step {
  key: string;
  /**
   * The revision that the key is expected to have in the store, or 0 if the key must not exist. The write is
   * applied only if this expectation holds.
   */
  modRevision: number;
  /** The value to write, or undefined to delete the key. */
  value: Buffer | undefined;
  /**
   * The change that the restore reports to the user for this write. Unset for internal writes that are only a
   * side effect of another reported change.
   */
  reportedChange?: { effect: Effect; object: AnyObject };
}

/**
 * Returns a version of the object that is marked for deletion. Returns undefined if the object can be removed
 * immediately, because it has no finalizers and no grace period.
 */
export type MarkForDeletion = (item: Item) => AnyObject | undefined;

const tasks = kindId(names.Task);
const nodes = kindId(names.Node);
const namespaces = kindId(names.Namespace);
const claims = kindId(names.PersistentVolumeClaim);
const backups = kindId(names.VolumeBackup);
const maintenances = kindId(names.NodeMaintenance);
const volumeRestores = kindId(names.VolumeRestore);
/**
 * Kinds that describe existing infrastructure or data rather than desired state. When a backup is restored to
 * the cluster that it was taken from, objects of these kinds are neither deleted nor rolled back.
 */
const infrastructureKinds = new Set([
  nodes,
  claims,
  kindId(names.PersistentVolume),
  kindId(names.VolumeSnapshot),
  kindId(names.VolumeSnapshotContent),
  backups,
  kindId(names.ServiceCIDR),
  // An earlier spec.round would start a round, and so update and reboot all nodes.
  maintenances,
]);

export function decideRestore(saved: RegistryState, now: RegistryState, end: MarkForDeletion): Step[] {
  const isSame = now.cluster !== undefined && now.cluster === saved.cluster;
  const steps = isSame ? new SameClusterRestore(saved, now, end).steps() : replacement(saved, now, end);
  return steps.filter(({ key }) => !isMachineRecord(key, now.objects.has(key)));
}

/** Plans how to restore a backup into the same cluster that it was taken from. */
class SameClusterRestore {
  readonly #saved: RegistryState;
  readonly #now: RegistryState;
  readonly #end: MarkForDeletion;
  readonly #staying = new Map<Item, boolean>();
  readonly #claimNamespaces: Set<string | undefined>;
  /**
   * The store keys of the objects that are reset to their state in the backup, or recreated from it. They get
   * back the IP addresses and ports that they had at backup time. Objects that survive the restore without
   * being reset (`#retained`) keep their current addresses and ports instead.
   */
  readonly #restored = new Set<string>();
  readonly #retained = new Set<string>();

  constructor(saved: RegistryState, now: RegistryState, end: MarkForDeletion) {
    [this.#saved, this.#now, this.#end] = [saved, now, end];
    const withData = [...now.objects.values()].filter((item) => [claims, backups].includes(item.kindId));
    this.#claimNamespaces = new Set(withData.map(({ object }) => object.metadata.namespace));
  }

  steps(): Step[] {
    const present = [...this.#now.objects.values()].flatMap((item) => this.#presentStep(item) ?? []);
    const absent = [...this.#saved.objects.values()].flatMap((item) => this.#absentStep(item) ?? []);
    return [...present, ...absent, ...this.#claimSteps()];
  }

  /**
   * Decides what the restore does with an object that currently exists in the cluster. Returns the write to
   * perform, or undefined if no write is needed.
   */
  #presentStep(item: Item): Step | undefined {
    const { key, modRevision } = item;
    const old = this.#saved.objects.get(key);
    if (this.#stays(item)) {
      const isDesiredState =
        old &&
        ownerUidOf(item) === undefined &&
        !infrastructureKinds.has(item.kindId) &&
        !isFormer(old, item);
      (isDesiredState ? this.#restored : this.#retained).add(key);
      const object =
        item.kindId === claims
          ? this.#withoutRemovedOwners(item)
          : isDesiredState && withRestoredSpec(old, item);
      return object ? { ...putStep(item, object), reportedChange: { effect: 'change', object } } : undefined;
    }
    if (old && item.kindId !== tasks && this.#isRestored(old)) {
      this.#restored.add(key);
      return { key, modRevision, value: old.value, reportedChange: { effect: 'change', object: old.object } };
    }
    return endStep(item, this.#end, ownerUidOf(item) === undefined || item.kindId === tasks);
  }

  /**
   * Protects a PersistentVolumeClaim when the restore deletes one of its owners. Returns the claim without
   * the references to those owners, so that the garbage collector does not delete the claim too. Returns
   * undefined if no reference needs to be removed.
   */
  #withoutRemovedOwners({ object }: Item): AnyObject | undefined {
    const { ownerReferences: before = [], ...metadata } = object.metadata;
    const ownerReferences = before.filter(({ uid }) => {
      const owner = this.#now.withUid(uid);
      // Keep owner references that point to a task. Only PersistentVolumeClaims have such a reference, and it
      // makes sure that the claim is deleted with the task. It is set on the claims of ephemeral volumes, and
      // on claims that a scale-down is removing.
      return !owner || owner.kindId === tasks || this.#stays(owner);
    });
    if (ownerReferences.length === before.length) return undefined;
    return { ...object, metadata: ownerReferences.length > 0 ? { ...metadata, ownerReferences } : metadata };
  }

  /**
   * Handles an object that is in the backup but no longer exists in the cluster. Returns the write that
   * recreates the object, or undefined if it should not be recreated.
   */
  #absentStep(item: Item): Step | undefined {
    if (this.#now.objects.has(item.key) || !this.#isRestored(item)) return undefined;
    this.#restored.add(item.key);
    const object = item.kindId === tasks && !isFinished(item) ? unscheduled(item.object) : item.object;
    const reported =
      ownerUidOf(item) === undefined ? { reportedChange: { effect: 'put back' as const, object } } : {};
    return { ...putStep({ key: item.key, modRevision: 0 }, object), ...reported };
  }

  /**
   * Returns whether an existing object survives the restore. An object that a controller owns survives if its
   * owner survives. Most other objects survive only if they are in the backup.
   */
  #stays(item: Item): boolean {
    const known = this.#staying.get(item);
    if (known !== undefined) return known;
    // Provisionally record that the object does not survive the restore, before recursing to its owner. If
    // the owner references form a cycle, this entry stops the recursion, and no object in the cycle survives.
    this.#staying.set(item, false);
    const stays = this.#hasReason(item);
    this.#staying.set(item, stays);
    return stays;
  }

  #hasReason(item: Item): boolean {
    const { uid, name } = item.object.metadata;
    if (infrastructureKinds.has(item.kindId)) return true;
    if (item.kindId === namespaces && this.#claimNamespaces.has(name)) return true;
    const maker = ownerUidOf(item);
    if (maker === undefined) return this.#saved.objects.get(item.key)?.object.metadata.uid === uid;
    const owner = this.#now.withUid(maker);
    return owner !== undefined && this.#stays(owner);
  }

  /**
   * Returns whether to restore an object that has been deleted since the backup. If the object has a
   * controlling owner, it is restored only if the owner was also deleted and is being restored. If the owner
   * still exists, the owner's controller decides whether to recreate the object.
   */
  #isRestored(item: Item): boolean {
    const maker = ownerUidOf(item);
    if (item.object.metadata.deletionTimestamp !== undefined || item.kindId === nodes) return false;
    // An unfinished VolumeRestore would run again, and overwrite the present data of its claim.
    if (item.kindId === volumeRestores) return false;
    // A NodeMaintenance would repeat the updates that it made after the backup.
    if (item.kindId === maintenances) return false;
    if (maker === undefined) return true;
    if (item.kindId === tasks && !isFinished(item)) return false;
    const owner = this.#now.withUid(maker) ? undefined : this.#saved.withUid(maker);
    return owner !== undefined && owner !== item && this.#isRestored(owner);
  }

  /**
   * The store has one key for each allocated IP address or port. The value of the key identifies the object
   * that holds the address or port. This method returns the writes that make these keys match the objects
   * that exist after the restore.
   */
  #claimSteps(): Step[] {
    const wanted = new Map<string, Entry>();
    for (const [state, holders] of [
      [this.#now, this.#retained],
      [this.#saved, this.#restored],
    ] as const)
      for (const record of state.records.values())
        if (isClaim(record) && holders.has(holderOf(record))) wanted.set(record.key, record);
    return recordSteps(wanted, [...this.#now.records.values()].filter(isClaim));
  }
}

/**
 * Returns whether an object in the backup was terminating, and the cluster now has a different object with
 * the same name. The object from the backup must not be restored in that case. For example, restoring a
 * terminating namespace would delete the PersistentVolumeClaims of the new namespace that has its name.
 */
function isFormer({ object: { metadata } }: Item, item: Item): boolean {
  return metadata.deletionTimestamp !== undefined && metadata.uid !== item.object.metadata.uid;
}

/**
 * Returns the current object (`item`) with the desired state from its backup (`old`). The object keeps its
 * current status. Returns undefined if this would change nothing.
 */
function withRestoredSpec(old: Item, item: Item): AnyObject | undefined {
  const { status: _before, metadata, ...desired } = old.object;
  const { status, metadata: current, ...present } = item.object;
  // An object normally keeps its current status during a restore. A Namespace gets its status from the backup
  // instead, because that status records whether the Namespace is terminating.
  const observed = item.kindId === namespaces ? old.object.status : status;
  const isOther = !sameJson(desired, present);
  const isSame =
    !isOther &&
    sameJson(comparableMetadata(metadata), comparableMetadata(current)) &&
    sameJson(observed, status);
  if (isSame) return undefined;
  const { generation = 1 } = current;
  const next = { ...metadata, generation: isOther ? generation + 1 : generation };
  return { ...desired, metadata: next, ...(observed === undefined ? {} : { status: observed }) } as AnyObject;
}

/**
 * Returns the metadata without `generation` and `managedFields`, which only track changes and are ignored in
 * comparisons.
 */
function comparableMetadata({
  generation: _generation,
  managedFields: _fields,
  ...rest
}: AnyObject['metadata']): object {
  return rest;
}

/**
 * Plans the restore of a backup that was taken from a different cluster. The backup replaces the contents of
 * the store, but the nodes that have already joined this cluster are retained.
 */
function replacement(saved: RegistryState, now: RegistryState, end: MarkForDeletion): Step[] {
  const steps: Step[] = [];
  for (const old of saved.objects.values()) {
    const item = now.objects.get(old.key);
    const place = { key: old.key, modRevision: item?.modRevision ?? 0 };
    const object = item && old.kindId === nodes ? joinedAgain(old, item) : orEnded(old, end);
    if (item && sameJson(item.object, object)) continue;
    steps.push({
      ...putStep(place, object),
      ...(ownerUidOf(old) === undefined
        ? { reportedChange: { effect: item ? 'change' : 'put back', object } }
        : {}),
    });
  }
  for (const { key, modRevision, kindId: kind, object } of now.objects.values())
    if (!saved.objects.has(key) && kind !== nodes)
      steps.push({ key, modRevision, value: undefined, reportedChange: { effect: 'remove', object } });
  return [...steps, ...recordSteps(saved.records, [...now.records.values()])];
}

function joinedAgain(old: Item, { object }: Item): AnyObject {
  const { uid } = object.metadata;
  return {
    ...old.object,
    metadata: { ...old.object.metadata, ...(uid === undefined ? {} : { uid }) },
    ...(object.status === undefined ? {} : { status: object.status }),
  };
}

/**
 * Returns the object to write during a restore. If it is an unfinished task with `runPolicy: AtMostOnce`, it
 * is marked for deletion. Such a task's work must not run twice, and another task may have taken over that
 * work since the backup was taken.
 */
function orEnded(item: Item, end: MarkForDeletion): AnyObject {
  const mustEnd =
    item.kindId === tasks && item.object.spec?.['runPolicy'] === 'AtMostOnce' && !isFinished(item);
  return (mustEnd && end(item)) || item.object;
}

function putStep({ key, modRevision }: Pick<Step, 'key' | 'modRevision'>, object: AnyObject): Step {
  return { key, modRevision, value: encodeObject({ group: '' }, object) };
}

function endStep(item: Item, end: MarkForDeletion, isReported: boolean): Step | undefined {
  const { key, modRevision, object } = item;
  const isTask = item.kindId === tasks;
  const reported = isReported
    ? { reportedChange: { effect: isTask ? ('end' as const) : ('remove' as const), object } }
    : {};
  const ending = end(item);
  if (!ending) return { key, modRevision, value: undefined, ...reported };
  return sameJson(ending, object) ? undefined : { ...putStep(item, ending), ...reported };
}

function recordSteps(wanted: ReadonlyMap<string, Entry>, current: readonly Entry[]): Step[] {
  const present = new Map(current.map((record) => [record.key, record]));
  const puts = [...wanted.values()].flatMap(({ key, value }) => {
    const record = present.get(key);
    return record?.value.equals(value) ? [] : [{ key, value, modRevision: record?.modRevision ?? 0 }];
  });
  const gone = current.filter(({ key }) => !wanted.has(key));
  return [...puts, ...gone.map(({ key, modRevision }) => ({ key, modRevision, value: undefined }))];
}

const isClaim = ({ key }: Entry): boolean => isClaimKey(key);

/**
 * Takes a store entry that records an allocated IP address or port. Returns the store key of the object that
 * owns the address or port.
 */
function holderOf({ value }: Entry): string {
  return JSON.parse(value.toString()) as string;
}

function isFinished({ object }: Item): boolean {
  return isTerminal(object.status?.['phase'] as TaskPhase | undefined);
}

/**
 * Resets a restored task to Pending and unbinds it, so that it is scheduled again. Its former node may no
 * longer have capacity for it. This applies to tasks that have no controller, because nothing would recreate
 * them.
 */
function unscheduled({ status: _status, spec, ...rest }: AnyObject): AnyObject {
  const { nodeName: _node, ...desired } = spec ?? {};
  return { ...rest, spec: desired, status: { phase: 'Pending' } };
}
