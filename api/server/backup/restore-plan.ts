/**
 * The writes of a restore, and the state that results from them. The parts of the planner (decide-restore.ts) read
 * that state, and add or correct writes.
 */
import { sameJson } from '../../../lib/json.ts';
import type { AnyObject, KubeObject } from '../../meta/object-meta.ts';
import type { RestoreChange, RestoreEffect } from '../../meta/restore-report.ts';
import { encodeObject } from '../objects/object-bytes.ts';
import type { Entry, Item, RegistryState } from './registry-state.ts';

/** One write to the store during a restore. */
export interface Step {
  key: string;
  /** The write is applied only if the key has this revision in the store. 0 means that the key must not exist. */
  modRevision: number;
  /** The value to write, or undefined to delete the key. */
  value: Buffer | undefined;
  /** Whether the write protects data from the effects of other writes, and so must be stored before them. */
  isProtection?: boolean | undefined;
}

/** An object with its place in the store. */
export interface Placed<T extends KubeObject = AnyObject> {
  key: string;
  kindId: string;
  object: T;
}

export interface PlannedWrite extends Placed {
  /** Whether the key is deleted. `object` is then the deleted object. */
  isRemoval?: boolean | undefined;
  /** What the restore reports for this write. Unset if the write is a side effect of another, or changes no content. */
  effect?: RestoreEffect | undefined;
  detail?: string | undefined;
  isProtection?: boolean | undefined;
}

export class RestorePlan {
  readonly now: RegistryState;
  readonly writes = new Map<string, PlannedWrite>();
  readonly exceptions: RestoreChange[] = [];
  readonly warnings: string[] = [];
  /** The writes of entries that are not objects, such as allocated addresses. */
  readonly recordSteps: Step[] = [];

  constructor(now: RegistryState) {
    this.now = now;
  }

  put({ key, kindId }: Placed, object: AnyObject, effect?: RestoreEffect): void {
    this.writes.set(key, { key, kindId, object, effect });
  }

  remove({ key, kindId, object }: Placed, effect?: RestoreEffect): void {
    this.writes.set(key, { key, kindId, object, effect, isRemoval: true });
  }

  /** Replaces the object of a planned write, and adds to its explanation. */
  amend(key: string, object: KubeObject, detail?: string): void {
    const write = this.writes.get(key)!;
    const details = [write.detail ?? [], detail ?? []].flat().join('; ');
    const effect = write.effect ?? (detail && (this.now.objects.has(key) ? 'change' : 'put back'));
    this.writes.set(key, {
      ...write,
      object: object as AnyObject,
      detail: details || undefined,
      effect: effect || undefined,
    });
  }

  /** Changes an object so that its data survives the restore. */
  protect({ key, kindId }: Placed<KubeObject>, object: KubeObject, detail: string): void {
    if (!this.writes.has(key))
      this.writes.set(key, {
        key,
        kindId,
        object: object as AnyObject,
        effect: 'change',
        isProtection: true,
      });
    this.amend(key, object, detail);
  }

  /** Reports that an object differs from the backup after the restore. */
  except(effect: 'keep' | 'skip', { kind, metadata }: KubeObject, detail: string): void {
    this.exceptions.push({ effect, kind, namespace: metadata.namespace, name: metadata.name, detail });
  }

  /** Returns the object that the key holds after the restore. */
  after<T extends KubeObject = AnyObject>(key: string): T | undefined {
    const write = this.writes.get(key);
    return (write?.isRemoval ? undefined : (write ?? this.now.objects.get(key))?.object) as T | undefined;
  }

  /** Returns the objects of a kind that exist after the restore. */
  allAfter<T extends KubeObject>(kindId: string): Placed<T>[] {
    const kept = this.now.ofKind(kindId).filter(({ key }) => !this.writes.has(key));
    const written = [...this.writes.values()].filter((one) => one.kindId === kindId && !one.isRemoval);
    return [...kept, ...written] as Placed<KubeObject>[] as Placed<T>[];
  }

  /** Returns the objects that come from the backup and do not exist now, optionally only those of one kind. */
  revived<T extends KubeObject = AnyObject>(kindId?: string): Placed<T>[] {
    const isRevived = (write: PlannedWrite): boolean =>
      (kindId === undefined || write.kindId === kindId) &&
      !write.isRemoval &&
      this.now.objects.get(write.key)?.object.metadata.uid !== write.object.metadata.uid;
    return [...this.writes.values()].filter(isRevived) as Placed<KubeObject>[] as Placed<T>[];
  }

  /** Reports whether the restore deletes an existing object, marks it for deletion, or replaces it with another UID. */
  ends({ key, object: { metadata } }: Item): boolean {
    const after = this.after(key)?.metadata;
    return after?.uid !== metadata.uid || (!!after?.deletionTimestamp && !metadata.deletionTimestamp);
  }

  /** Reports whether the restore gives an existing object another spec. */
  changesSpec({ key, object }: Item): boolean {
    return this.writes.has(key) && !sameJson(this.after(key)?.spec, object.spec);
  }

  /** Makes the entries in `current` equal to those in `wanted`. */
  replaceRecords(current: readonly Entry[], wanted: ReadonlyMap<string, Pick<Entry, 'key' | 'value'>>): void {
    const present = new Map(current.map((record) => [record.key, record]));
    for (const { key, value } of wanted.values()) {
      const record = present.get(key);
      if (!record?.value.equals(value))
        this.recordSteps.push({ key, value, modRevision: record?.modRevision ?? 0 });
    }
    for (const { key, modRevision } of current)
      if (!wanted.has(key)) this.recordSteps.push({ key, modRevision, value: undefined });
  }

  steps(): Step[] {
    const objectSteps = [...this.writes.values()].map(({ key, object, isRemoval, isProtection }) => ({
      key,
      modRevision: this.now.objects.get(key)?.modRevision ?? 0,
      value: isRemoval ? undefined : encodeObject({ group: '' }, object),
      isProtection,
    }));
    return [...objectSteps, ...this.recordSteps];
  }

  changes(): RestoreChange[] {
    return [...this.writes.values()].flatMap(({ effect, detail, object: { kind, metadata } }) =>
      effect ? [{ effect, kind, namespace: metadata.namespace, name: metadata.name, detail }] : [],
    );
  }
}
