/**
 * Plans a restore that resets the desired state of a running cluster, or of one of its namespaces. It does not touch
 * objects that controllers created, such as running tasks. The controllers reconcile those as after any other change.
 *
 * Invariant: a running task is terminated rather than dropped from the store.
 */
import { sameJson } from '../../../lib/json.ts';
import { names } from '../../kinds/names.ts';
import { isTerminal, type TaskPhase } from '../../kinds/tasks/task-phase.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { inheritedFromOwners } from '../../meta/owner-walk.ts';
import { isClaimKey, kindId } from '../objects/keys.ts';
import type { KeptObjects } from './kept-objects.ts';
import { type Entry, holderOf, type Item, ownerUidOf, type RegistryState } from './registry-state.ts';
import type { RestorePlan } from './restore-plan.ts';

/**
 * Returns a version of the object that is marked for deletion. Returns undefined if the object can be removed
 * immediately, because it has no finalizers and no grace period.
 */
export type MarkForDeletion = (item: Item) => AnyObject | undefined;

export interface RestoreFacts {
  saved: RegistryState;
  kept: KeptObjects;
  end: MarkForDeletion;
  /** Reports whether an existing object is outside the namespace that is restored. */
  isOutOfScope(item: Item): boolean;
}

const tasks = kindId(names.Task);
const namespaces = kindId(names.Namespace);
/**
 * The kinds that describe machines. Their objects are not reset, deleted or recreated. An earlier NodeMaintenance
 * would update and reboot all nodes again.
 */
const machineKinds = new Set([names.Node, names.NodeMaintenance].map(kindId));
const serviceRanges = kindId(names.ServiceCIDR);

export function resetState(plan: RestorePlan, facts: RestoreFacts): void {
  new StateReset(plan, facts).run();
}

class StateReset {
  readonly #plan: RestorePlan;
  readonly #facts: RestoreFacts;
  readonly #stays = inheritedFromOwners(
    (item: Item) => this.#plan.now.withUid(ownerUidOf(item) ?? ''),
    (item) => this.#decideStays(item),
  );
  readonly #isRestored = inheritedFromOwners(
    (item: Item) => this.#deletedOwner(item),
    (item) => this.#decideRestored(item),
  );
  /**
   * The store keys of the objects that are reset to their state in the backup, or recreated from it. They get
   * back the IP addresses and ports that they had at backup time. Objects that survive the restore without
   * being reset (`#retained`) keep their current addresses and ports instead.
   */
  readonly #restored = new Set<string>();
  readonly #retained = new Set<string>();

  constructor(plan: RestorePlan, facts: RestoreFacts) {
    this.#plan = plan;
    this.#facts = facts;
  }

  run(): void {
    const { now } = this.#plan;
    for (const item of now.objects.values()) this.#planPresent(item);
    for (const old of this.#facts.saved.objects.values())
      if (!now.objects.has(old.key) && this.#isRestored(old)) this.#planAbsent(old);
    this.#planAddresses();
  }

  #isUntouched(item: Item): boolean {
    const { kept, isOutOfScope } = this.#facts;
    return (
      machineKinds.has(item.kindId) || item.kindId === serviceRanges || kept.has(item) || isOutOfScope(item)
    );
  }

  /** Decides what the restore does with an object that exists in the cluster. */
  #planPresent(item: Item): void {
    const old = this.#facts.saved.objects.get(item.key);
    if (this.#stays(item)) {
      // The agent may have stopped the containers of a terminating task, so its deletion cannot be cancelled.
      const isStopping = item.kindId === tasks && isTerminating(item);
      // If the object was terminating in the backup, do not delete it again. It may have been recreated, or an
      // earlier restore may have cancelled its deletion, and controllers would delete the claims that depend on it.
      const isDesiredState =
        old &&
        ownerUidOf(item) === undefined &&
        !this.#isUntouched(item) &&
        !isTerminating(old) &&
        !isStopping;
      (isDesiredState ? this.#restored : this.#retained).add(item.key);
      const object = isDesiredState && withRestoredSpec(old, item);
      if (object) this.#plan.put(item, object, 'change');
    } else if (old && item.kindId !== tasks && this.#isRestored(old)) {
      this.#restored.add(item.key);
      this.#plan.put(item, old.object, 'change');
    } else this.#planDeletion(item);
  }

  #planDeletion(item: Item): void {
    const effect = item.kindId === tasks ? 'end' : ownerUidOf(item) === undefined ? 'remove' : undefined;
    const ending = this.#facts.end(item);
    if (!ending) this.#plan.remove(item, effect);
    else if (!sameJson(ending, item.object)) this.#plan.put(item, ending, effect);
  }

  /** Recreates an object that was deleted since the backup. */
  #planAbsent(old: Item): void {
    this.#restored.add(old.key);
    const object = old.kindId === tasks && !isFinished(old) ? unscheduled(old.object) : old.object;
    this.#plan.put(old, object, ownerUidOf(old) === undefined ? 'put back' : undefined);
  }

  /**
   * Returns whether an existing object survives the restore, or undefined if it shares the fate of its
   * owner. No cycle of owners survives. Most other objects survive only if they are in the backup.
   */
  #decideStays(item: Item): boolean | undefined {
    const { saved, kept } = this.#facts;
    if (this.#isUntouched(item) || kept.isInUse(item)) return true;
    if (ownerUidOf(item) !== undefined) return undefined;
    return saved.objects.get(item.key)?.object.metadata.uid === item.object.metadata.uid;
  }

  /**
   * Returns whether to restore an object that has been deleted since the backup. If the object has a
   * controlling owner, it is restored only if the owner was also deleted and is being restored. If the owner
   * still exists, the owner's controller decides whether to recreate the object.
   */
  #decideRestored(item: Item): boolean | undefined {
    if (item.object.metadata.deletionTimestamp !== undefined || machineKinds.has(item.kindId)) return false;
    if (ownerUidOf(item) === undefined) return true;
    if (item.kindId === tasks && !isFinished(item)) return false;
    const owner = this.#deletedOwner(item);
    // Do not restore the claim of an ephemeral volume, because a task that starts again gets a new claim.
    if (owner?.kindId === tasks && item.kindId === kindId(names.PersistentVolumeClaim)) return false;
    return undefined;
  }

  #deletedOwner(item: Item): Item | undefined {
    const uid = ownerUidOf(item) ?? '';
    return this.#plan.now.withUid(uid) ? undefined : this.#facts.saved.withUid(uid);
  }

  /** Makes the records of allocated IP addresses and ports match the objects that exist after the restore. */
  #planAddresses(): void {
    const { now } = this.#plan;
    const wanted = new Map<string, Entry>();
    for (const [state, holders] of [
      [now, this.#retained],
      [this.#facts.saved, this.#restored],
    ] as const)
      for (const record of state.records.values())
        if (isClaimKey(record.key) && holders.has(holderOf(record))) wanted.set(record.key, record);
    this.#plan.replaceRecords(
      [...now.records.values()].filter(({ key }) => isClaimKey(key)),
      wanted,
    );
  }
}

export function isTerminating({ object }: Item): boolean {
  return object.metadata.deletionTimestamp !== undefined;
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

/** Returns the metadata to compare. It omits `generation` and `managedFields`, which only track changes. */
export function comparableMetadata({
  generation: _generation,
  managedFields: _fields,
  ...rest
}: AnyObject['metadata']): AnyObject['metadata'] {
  return rest;
}

export function isFinished({ object }: Item): boolean {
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
