/**
 * What a restore writes: pure, from the store as it is and as it was. Two cases (docs/design/0027):
 *
 *   the same cluster   what people wish for is put back; what was made of it since, and runs, stays as it is now and is
 *                      adapted by the controllers as after any change
 *   another one        (a new, empty one after a loss) everything is put back, tasks included: nodes that still run them
 *                      go on with them
 *
 * Invariants: nothing that holds data is removed; no task is forgotten while it runs, it is ended; decided again over what
 * was written, there is nothing left to do.
 */

import { names } from '../../kinds/names.ts';
import { isTerminal, type TaskPhase } from '../../kinds/tasks/task-phase.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { isClaimKey, kindId } from '../objects/keys.ts';
import { encodeObject, sameJson } from '../objects/object-bytes.ts';
import { isMachineRecord } from './machine-records.ts';
import { type Entry, type Item, makerOf, type RegistryState } from './registry-state.ts';

export type Effect = 'put back' | 'change' | 'remove' | 'end';

/** One key to write. */
export interface Step {
  key: string;
  /** What the key holds now, 0 for nothing: the step is only right for that. */
  modRevision: number;
  /** Undefined: the key goes. */
  value: Buffer | undefined;
  /** For people; absent for what only follows from other steps. */
  told?: { effect: Effect; object: AnyObject };
}

/** The object as a delete leaves it; undefined when nothing has to be waited for. */
export type EndObject = (item: Item) => AnyObject | undefined;

const tasks = kindId(names.Task);
const nodes = kindId(names.Node);
const namespaces = kindId(names.Namespace);
const claims = kindId(names.PersistentVolumeClaim);
/** What is there, whatever anybody wishes. */
const found = new Set([nodes, claims, kindId(names.PersistentVolume), kindId(names.ServiceCIDR)]);

export function decideRestore(saved: RegistryState, now: RegistryState, end: EndObject): Step[] {
  const isSame = now.cluster !== undefined && now.cluster === saved.cluster;
  const steps = isSame ? new Return(saved, now, end).steps() : replacement(saved, now, end);
  return steps.filter(({ key }) => !isMachineRecord(key, now.objects.has(key)));
}

/** Of the same cluster. */
class Return {
  readonly #saved: RegistryState;
  readonly #now: RegistryState;
  readonly #end: EndObject;
  readonly #staying = new Map<Item, boolean>();
  readonly #claimNamespaces: Set<string | undefined>;
  /** Keys of objects that will be there as they were saved, and as they are now. */
  readonly #back = new Set<string>();
  readonly #kept = new Set<string>();

  constructor(saved: RegistryState, now: RegistryState, end: EndObject) {
    [this.#saved, this.#now, this.#end] = [saved, now, end];
    const withData = [...now.objects.values()].filter((item) => item.kindId === claims);
    this.#claimNamespaces = new Set(withData.map(({ object }) => object.metadata.namespace));
  }

  steps(): Step[] {
    const present = [...this.#now.objects.values()].flatMap((item) => this.#presentStep(item) ?? []);
    const absent = [...this.#saved.objects.values()].flatMap((item) => this.#absentStep(item) ?? []);
    return [...present, ...absent, ...this.#claimSteps()];
  }

  /** For an object that there is. */
  #presentStep(item: Item): Step | undefined {
    const { key, modRevision } = item;
    const old = this.#saved.objects.get(key);
    if (this.#stays(item)) {
      const isWish = old && makerOf(item) === undefined && !found.has(item.kindId) && !isFormer(old, item);
      (isWish ? this.#back : this.#kept).add(key);
      const object =
        item.kindId === claims ? this.#withoutRemovedOwners(item) : isWish && wishedAgain(old, item);
      return object ? { ...putStep(item, object), told: { effect: 'change', object } } : undefined;
    }
    if (old && item.kindId !== tasks && this.#comesBack(old)) {
      this.#back.add(key);
      return { key, modRevision, value: old.value, told: { effect: 'change', object: old.object } };
    }
    return endStep(item, this.#end, makerOf(item) === undefined || item.kindId === tasks);
  }

  /** The garbage collector would delete a claim together with an owner that the restore removes. Undefined: it has none. */
  #withoutRemovedOwners({ object }: Item): AnyObject | undefined {
    const { ownerReferences: before = [], ...metadata } = object.metadata;
    const ownerReferences = before.filter(({ uid }) => {
      const owner = this.#now.withUid(uid);
      // A claim of a task is ephemeral, or is already being deleted by a scale-down.
      return !owner || owner.kindId === tasks || this.#stays(owner);
    });
    if (ownerReferences.length === before.length) return undefined;
    return { ...object, metadata: ownerReferences.length > 0 ? { ...metadata, ownerReferences } : metadata };
  }

  /** For an object that there was. */
  #absentStep(item: Item): Step | undefined {
    if (this.#now.objects.has(item.key) || !this.#comesBack(item)) return undefined;
    this.#back.add(item.key);
    const object = item.kindId === tasks && !isOver(item) ? unplaced(item.object) : item.object;
    const told = makerOf(item) === undefined ? { told: { effect: 'put back' as const, object } } : {};
    return { ...putStep({ key: item.key, modRevision: 0 }, object), ...told };
  }

  /** What somebody made stays with whom it was made for; the rest if it was there. */
  #stays(item: Item): boolean {
    const known = this.#staying.get(item);
    if (known !== undefined) return known;
    // Whoever is its own owner, in a circle, is nobody's.
    this.#staying.set(item, false);
    const stays = this.#hasReason(item);
    this.#staying.set(item, stays);
    return stays;
  }

  #hasReason(item: Item): boolean {
    const { uid, name } = item.object.metadata;
    if (found.has(item.kindId)) return true;
    if (item.kindId === namespaces && this.#claimNamespaces.has(name)) return true;
    const maker = makerOf(item);
    if (maker === undefined) return this.#saved.objects.get(item.key)?.object.metadata.uid === uid;
    const owner = this.#now.withUid(maker);
    return owner !== undefined && this.#stays(owner);
  }

  /** Whoever looks after what is gone decides whether it is to be there. */
  #comesBack(item: Item): boolean {
    const maker = makerOf(item);
    if (item.object.metadata.deletionTimestamp !== undefined || item.kindId === nodes) return false;
    if (maker === undefined) return true;
    if (item.kindId === tasks && !isOver(item)) return false;
    const owner = this.#now.withUid(maker) ? undefined : this.#saved.withUid(maker);
    return owner !== undefined && owner !== item && this.#comesBack(owner);
  }

  /** Addresses and ports belong to whoever has them afterwards. */
  #claimSteps(): Step[] {
    const wanted = new Map<string, Entry>();
    for (const [state, holders] of [
      [this.#now, this.#kept],
      [this.#saved, this.#back],
    ] as const)
      for (const record of state.records.values())
        if (isClaim(record) && holders.has(holderOf(record))) wanted.set(record.key, record);
    return recordSteps(wanted, [...this.#now.records.values()].filter(isClaim));
  }
}

/** The backup has an earlier namespace of this name that was being deleted: restoring that would delete the new claims. */
function isFormer({ object: { metadata } }: Item, item: Item): boolean {
  return metadata.deletionTimestamp !== undefined && metadata.uid !== item.object.metadata.uid;
}

/** `item` as it was wished for; undefined when that is what it is. What was seen of it since stays true. */
function wishedAgain(old: Item, item: Item): AnyObject | undefined {
  const { status: _before, metadata, ...wish } = old.object;
  const { status, metadata: current, ...present } = item.object;
  // A namespace that is going says so there.
  const observed = item.kindId === namespaces ? old.object.status : status;
  const isOther = !sameJson(wish, present);
  const isSame = !isOther && sameJson(settled(metadata), settled(current)) && sameJson(observed, status);
  if (isSame) return undefined;
  const { generation = 1 } = current;
  const next = { ...metadata, generation: isOther ? generation + 1 : generation };
  return { ...wish, metadata: next, ...(observed === undefined ? {} : { status: observed }) } as AnyObject;
}

/** Without what only counts and tells of changes. */
function settled({
  generation: _generation,
  managedFields: _fields,
  ...rest
}: AnyObject['metadata']): object {
  return rest;
}

/** Of another cluster: all is as it was, but for the nodes that have joined. */
function replacement(saved: RegistryState, now: RegistryState, end: EndObject): Step[] {
  const steps: Step[] = [];
  for (const old of saved.objects.values()) {
    const item = now.objects.get(old.key);
    const place = { key: old.key, modRevision: item?.modRevision ?? 0 };
    const object = item && old.kindId === nodes ? joinedAgain(old, item) : orEnded(old, end);
    if (item && sameJson(item.object, object)) continue;
    steps.push({
      ...putStep(place, object),
      ...(makerOf(old) === undefined ? { told: { effect: item ? 'change' : 'put back', object } } : {}),
    });
  }
  for (const { key, modRevision, kindId: kind, object } of now.objects.values())
    if (!saved.objects.has(key) && kind !== nodes)
      steps.push({ key, modRevision, value: undefined, told: { effect: 'remove', object } });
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

/** A copy of a task that must never run twice may have followed it after the backup: it is ended, not gone on with. */
function orEnded(item: Item, end: EndObject): AnyObject {
  const mustEnd = item.kindId === tasks && item.object.spec?.['runPolicy'] === 'AtMostOnce' && !isOver(item);
  return (mustEnd && end(item)) || item.object;
}

function putStep({ key, modRevision }: Pick<Step, 'key' | 'modRevision'>, object: AnyObject): Step {
  return { key, modRevision, value: encodeObject({ group: '' }, object) };
}

function endStep(item: Item, end: EndObject, isTold: boolean): Step | undefined {
  const { key, modRevision, object } = item;
  const isTask = item.kindId === tasks;
  const told = isTold ? { told: { effect: isTask ? ('end' as const) : ('remove' as const), object } } : {};
  const ending = end(item);
  if (!ending) return { key, modRevision, value: undefined, ...told };
  return sameJson(ending, object) ? undefined : { ...putStep(item, ending), ...told };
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

/** The key of the object that has it. */
function holderOf({ value }: Entry): string {
  return JSON.parse(value.toString()) as string;
}

function isOver({ object }: Item): boolean {
  return isTerminal(object.status?.['phase'] as TaskPhase | undefined);
}

/** A task nobody would make again, to be placed anew: its node may have given its room away. */
function unplaced({ status: _status, spec, ...rest }: AnyObject): AnyObject {
  const { nodeName: _node, ...wish } = spec ?? {};
  return { ...rest, spec: wish, status: { phase: 'Pending' } };
}
