/**
 * Writes API objects to the store with optimistic concurrency. Each write is one transaction, which succeeds
 * only if the revisions that the write was based on are still current. The first attempt is based on the
 * object in the watch cache. If that attempt fails, the write is retried with the object from the store. A
 * stale cache therefore costs an extra read, but never causes a wrong result.
 */
import type { FairTurns } from '../../../lib/fair-turns.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { names } from '../../kinds/names.ts';
import { ApiError, hasReason } from '../../meta/api-error.ts';
import { type AnyObject, keyOf, splitKey } from '../../meta/object-meta.ts';
import type { Operation } from '../../store/store.ts';
import { turnFor } from '../access/request-turns.ts';
import { refuseUnreadable } from '../encryption/unreadable.ts';
import { CachedObject, encodeWrite } from '../objects/cached-object.ts';
import { allocationKey, storeKey } from '../objects/keys.ts';
import { withRevision } from '../objects/object-bytes.ts';
import { conflict, notFound, qualified } from '../objects/object-lifecycle.ts';
import type { VersionConverter } from '../objects/version-converter.ts';
import type { Expiry } from '../transactions/expiry.ts';
import { fitTransaction } from '../transactions/fit-transaction.ts';
import { type Lock, noLock } from '../transactions/keyed-lock.ts';
import type { WriteStore } from '../transactions/transaction-batcher.ts';
import type { User } from '../user.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { AllocatedWrites, compareObject, maxAttempts, type Placement } from './allocated-writes.ts';
import { type Allocation, allocationWrite, readAllocation } from './allocation.ts';
import { allocationEdit, volumeResizeEdit } from './allocation-edit.ts';
import { type AllocationRecords, JointAllocationRecords } from './allocation-records.ts';
import { claimChange, rejectTakenClaims } from './claims.ts';
import type { Guard } from './disruption-guard.ts';
import { type Change, type Decision, isNoOp, type Proposal, propose, proposeOnCached } from './proposal.ts';
import type { SizedWrite, StorageLimits } from './storage-limits.ts';
import { type Author, historyRetentionSeconds, type ObjectChange, versionOperation } from './versions.ts';

export interface Changed {
  type: 'unchanged' | 'changed' | 'removed';
  /** The object after the change, or its last state if it was removed. */
  object: CachedObject;
}

/**
 * The result of a write attempt that stored nothing and must be retried. `object` is the currently stored
 * object, which is the input to the next attempt.
 */
interface Undecided {
  type: 'undecided';
  object: CachedObject;
}

/**
 * The node that a task is bound to, together with the resources allocated on that node. If the task is not
 * bound, `node` is undefined and `allocation` is empty.
 */
export interface AllocatedSpace {
  allocation: Allocation;
  node: CachedObject | undefined;
}

/**
 * A callback that computes a write to a task. It returns the updated task, and the updated record of the
 * resources allocated on the task's node.
 */
export type AllocatedDecision = (
  current: CachedObject,
  space: AllocatedSpace,
) => { object: AnyObject; allocation: Allocation };

export interface WriteOptions {
  dryRun: boolean;
}

export interface ChangeOptions extends WriteOptions {
  /**
   * A function that checks the write against ResourceQuotas or disruption budgets. It returns extra
   * preconditions and store operations, which are added to the write's transaction.
   */
  guard?: Guard;
  /**
   * Who makes this change, and when, as shown by `gantry history`. Every history entry needs an author, so a
   * write without one is left out of the object's history.
   */
  author?: Author | undefined;
  /**
   * The user making the write, for enforcing the namespace's storage limits. If unset, the limits do not
   * apply.
   */
  user?: User;
}

export interface CreateOptions extends ChangeOptions {
  place?: Placement;
}

/** Receives a notification for each committed write. */
export interface WriteObserver {
  /**
   * Reports a committed write, so that it can be recorded for `gantry timeline`. `author` says who made the
   * write. It is set only if the write was also recorded for `gantry history`.
   */
  note(write: ObjectChange & { kind: AnyKind; author?: Author | undefined }): void;
}

export interface ObjectStoreDependencies {
  store: WriteStore;
  cache: WatchCache;
  converter: VersionConverter;
  allocations: AllocationRecords;
  expiry: Expiry;
  lock: Lock;
  journal: WriteObserver;
  storage: StorageLimits;
  turns?: FairTurns | undefined;
  /** Whether `store` is a transaction that several requests share. */
  isJoint?: boolean;
  /**
   * Tracks the size of the stored history of objects. `noteVersion` is called with the size of each old
   * object version, before that version is added to the history.
   */
  history: { noteVersion(key: string, bytes: number): void };
}

export class ObjectStore {
  readonly #store: WriteStore;
  readonly #cache: WatchCache;
  readonly #converter: VersionConverter;
  readonly #expiry: Expiry;
  readonly #allocations: AllocationRecords;
  readonly #allocated: AllocatedWrites;
  readonly #lock: Lock;
  readonly #journal: ObjectStoreDependencies['journal'];
  readonly #storage: StorageLimits;
  readonly #isJoint: boolean;
  readonly #turns: FairTurns | undefined;
  readonly #history: ObjectStoreDependencies['history'];

  constructor({
    store,
    cache,
    converter,
    allocations,
    expiry,
    lock,
    journal,
    storage,
    history,
    turns,
    isJoint = false,
  }: ObjectStoreDependencies) {
    this.#isJoint = isJoint;
    this.#turns = turns;
    this.#storage = storage;
    this.#history = history;
    this.#converter = converter;
    this.#lock = lock;
    this.#journal = journal;
    this.#allocations = allocations;
    this.#allocated = new AllocatedWrites({ store, cache, allocations });
    this.#store = store;
    this.#cache = cache;
    this.#expiry = expiry;
  }

  /** Returns an ObjectStore whose writes all join the given transaction. */
  within(transaction: WriteStore): ObjectStore {
    return new ObjectStore({
      store: transaction,
      isJoint: true,
      cache: this.#cache,
      converter: this.#converter,
      allocations: new JointAllocationRecords(this.#cache),
      expiry: this.#expiry,
      lock: noLock,
      turns: this.#turns,
      journal: this.#journal,
      storage: this.#storage,
      history: this.#history,
    });
  }

  /** Reads an object directly from the store, bypassing the cache. */
  async fetch(kind: AnyKind, key: string): Promise<CachedObject | undefined> {
    const { kv } = await this.#store.get(storeKey(kind, key));
    return kv && CachedObject.fromStore(key, kv);
  }

  /**
   * Creates an object. Throws ApiError AlreadyExists, NotFound if the namespace is missing, or Forbidden if
   * it is terminating.
   */
  create(kind: AnyKind, object: AnyObject, options: CreateOptions): Promise<CachedObject> {
    return kind.conversion
      ? this.#createConverted(kind, object, options)
      : this.#create(kind, object, options);
  }

  async #createConverted(kind: AnyKind, object: AnyObject, options: CreateOptions): Promise<CachedObject> {
    const stored = await this.#converter.toStorage(kind, object);
    return this.#converter.read(kind, await this.#create(kind, stored, options));
  }

  async #create(
    kind: AnyKind,
    object: AnyObject,
    { dryRun, guard, place, author, user }: CreateOptions,
  ): Promise<CachedObject> {
    const key = keyOf(object);
    const value = encodeWrite(kind, object);
    const sized = user && { user, kind, key, bytes: value.length };
    if (sized) this.#checkCreation(sized);
    const claims = claimChange(kind, undefined, object);
    const past = dryRun ? [] : await this.#historyOperations(kind, { next: object }, author);
    let namespace = this.#cachedNamespace(object);
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      if (kind.namespaced) namespace = await this.#openNamespace(kind, object, namespace);
      const definition = this.#openDefinition(kind);
      const guarded = await guard?.();
      if (dryRun) return this.#dryCreate(kind, key, value);
      const own = [{ key: storeKey(kind, key), modRevision: 0 }, ...claims.compares];
      const transaction = fitTransaction({
        compares: [
          ...own,
          ...compareObject(names.Namespace, namespace),
          ...compareObject(names.CustomResourceDefinition, definition),
          ...(guarded?.compares ?? []),
        ],
        operations: [
          await this.#put(kind, key, value),
          ...claims.operations,
          ...past,
          ...(guarded?.operations ?? []),
        ],
      });
      const result = await this.#allocated.create(place, transaction);
      if (result.succeeded) {
        if (sized) this.#storage.charge(sized);
        const created = this.#cache.wrote(kind, key, { value, modRevision: result.revision });
        this.#journal.note({ kind, next: object, ...(past.length > 0 ? { author } : {}) });
        return created.inVersion(kind);
      }
      if (result.current[0]) throw alreadyExists(kind, object.metadata.name);
      rejectTakenClaims(kind, object.metadata.name, claims, result.current.slice(1));
      namespace = undefined;
      if (definition) await this.#cache.waitUntilCurrent();
    }
    throw conflict(
      kind,
      object.metadata.name,
      "other requests kept modifying this object's Namespace while the object was being created; please try again",
    );
  }

  /**
   * Calls `decide` with the current object, and updates or removes the object according to the result. The
   * returned object is in the API version that `kind` specifies. `decide` must be pure, because it is called
   * again if its copy of the object turns out to be stale. Throws ApiError NotFound, or any error from
   * `decide`.
   */
  change(kind: AnyKind, key: string, decide: Decision, options: ChangeOptions): Promise<Changed> {
    if (kind.conversion) return this.changeAfter(kind, key, async (current) => decide(current), options);
    return this.#lock.run(storeKey(kind, key), async () => {
      const { type, object } = await this.#change(kind, key, decide, options);
      return { type, object: object.inVersion(kind) };
    });
  }

  async #change(kind: AnyKind, key: string, decide: Decision, options: ChangeOptions): Promise<Changed> {
    // For a dry run, read the object from the store instead of the cache. A real write detects a stale cached
    // object through its revision check, but a dry run writes nothing.
    const cached = options.dryRun ? undefined : this.#cache.kind(kind).get(key);
    const turn = cached && this.#turnFor(cached, options);
    if (turn) await turn;
    const quick = cached && proposeOnCached(kind, cached, decide);
    let result: Changed | Undecided = quick
      ? await this.#write(kind, quick, options)
      : { type: 'undecided', object: await this.#fetchExisting(kind, key) };
    for (let attempt = 0; result.type === 'undecided'; attempt++) {
      if (attempt === maxAttempts)
        throw conflict(
          kind,
          splitKey(key).name,
          'the object was modified concurrently too many times; please try again',
        );
      await this.#turnFor(result.object, options);
      const proposal = propose(kind, result.object, decide);
      result = isNoOp(proposal)
        ? await this.#keep(kind, proposal.current, options)
        : await this.#write(kind, proposal, options);
    }
    return result;
  }

  /**
   * Updates or deletes an object when working out the change is slow, for example because it calls admission
   * webhooks. The `decide` callback gets the current object and produces the change. The object is not locked
   * while the callback runs. If another write changes the object meanwhile, the callback runs again with the
   * new state.
   */
  async changeAfter(
    kind: AnyKind,
    key: string,
    decide: (current: CachedObject) => Promise<Change>,
    options: ChangeOptions,
  ): Promise<Changed> {
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const current = await this.#fetchExisting(kind, key);
      const shown = await this.#converter.read(kind, current);
      await this.#turnFor(current, options);
      const change = await this.#inStorageVersion(kind, await decide(shown));
      const proposal = propose(kind, current, () => change);
      if (isNoOp(proposal)) {
        if ((await this.#keep(kind, current, options)).type === 'undecided') continue;
        return { type: 'unchanged', object: shown };
      }
      const { type, object } = await this.#lock.run(storeKey(kind, key), () =>
        this.#write(kind, proposal, options),
      );
      if (type !== 'undecided') return { type, object: await this.#converter.read(kind, object) };
    }
    throw conflict(
      kind,
      splitKey(key).name,
      'the object was modified concurrently too many times; please try again',
    );
  }

  /** Ends a write that changes nothing. The other writes of its transaction depend on the object staying as it is. */
  async #keep(kind: AnyKind, current: CachedObject, { dryRun }: ChangeOptions): Promise<Changed | Undecided> {
    if (this.#isJoint && !dryRun) {
      const { succeeded } = await this.#store.transact({
        compares: compareObject(kind, current),
        operations: [],
      });
      if (!succeeded) return { type: 'undecided', object: await this.#fetchExisting(kind, current.key) };
    }
    return { type: 'unchanged', object: current };
  }

  /** Queues for the tenant's share of the event loop again, because waiting for a lock or the store gave it up. */
  #turnFor({ key, bytes }: CachedObject, { user }: ChangeOptions): Promise<void> | undefined {
    return (
      this.#turns && turnFor(this.#turns, { user, namespace: splitKey(key).namespace, bytes: bytes.length })
    );
  }

  async #inStorageVersion(kind: AnyKind, change: Change): Promise<Change> {
    if (!kind.conversion || change.type === 'remove') return change;
    return { type: 'put', object: await this.#converter.toStorage(kind, change.object) };
  }

  /**
   * Writes a proposed change to the store. When the store is out of space, it accepts only transactions that
   * add no data. A deletion normally adds an entry to the object's history, so it can fail for lack of space.
   * In that case, the deletion is retried without the history entry.
   */
  async #write(kind: AnyKind, proposal: Proposal, options: ChangeOptions): Promise<Changed | Undecided> {
    try {
      return await this.#commit(kind, proposal, options);
    } catch (error) {
      if (proposal.value || !options.author || !hasReason(error, 'InsufficientStorage')) throw error;
      return this.#commit(kind, proposal, { ...options, author: undefined });
    }
  }

  async #commit(
    kind: AnyKind,
    { current, object, value, old }: Proposal,
    { dryRun, guard, author, user }: ChangeOptions,
  ): Promise<Changed | Undecided> {
    const { key } = current;
    if (object) refuseUnreadable(kind, current);
    const sized = user && value && { user, kind, key, bytes: value.length, current };
    if (sized) this.#storage.check(sized);
    const guarded = await guard?.();
    if (dryRun) return dryOutcome(kind, current, value);
    const own = value ? [await this.#put(kind, key, value)] : removals(kind, key);
    const edit =
      allocationEdit(kind, current, object) ?? volumeResizeEdit(kind, { current, next: object }, this.#cache);
    const claims = claimChange(kind, current, object);
    const past = await this.#historyOperations(kind, { current, old, next: object }, author);
    const transaction = fitTransaction({
      compares: [...compareObject(kind, current), ...claims.compares, ...(guarded?.compares ?? [])],
      operations: [...own, ...claims.operations, ...past, ...(guarded?.operations ?? [])],
    });
    const result = await (edit
      ? this.#allocated.transact(transaction, edit)
      : this.#store.transact(transaction));
    if (result.succeeded) {
      if (sized) this.#storage.charge(sized);
      const { revision: modRevision } = result;
      this.#journal.note({ kind, current, old, next: object, ...(past.length > 0 ? { author } : {}) });
      if (!value) return outcome(current, value, modRevision);
      return { type: 'changed', object: this.#cache.wrote(kind, key, { value, modRevision }) };
    }
    const [stored, ...claimed] = result.current;
    const { name } = splitKey(key);
    if (!stored) throw notFound(kind, name);
    if (stored.modRevision === current.revision) rejectTakenClaims(kind, name, claims, claimed);
    return { type: 'undecided', object: CachedObject.fromStore(key, stored) };
  }

  /**
   * Checks the namespace's storage limits for a create. If the object already exists, throws AlreadyExists
   * instead of a limit error. Clients that create an object only if it is missing rely on that error, even in
   * a full namespace.
   */
  #checkCreation(write: SizedWrite): void {
    try {
      this.#storage.check(write);
    } catch (error) {
      const { kind, key } = write;
      throw this.#cache.kind(kind).get(key) ? alreadyExists(kind, splitKey(key).name) : error;
    }
  }

  async #fetchExisting(kind: AnyKind, key: string): Promise<CachedObject> {
    const object = await this.fetch(kind, key);
    if (!object) throw notFound(kind, splitKey(key).name);
    return object;
  }

  async #fetchNode(name: string): Promise<CachedObject | undefined> {
    const { kv } = await this.#store.get(storeKey(names.Node, name));
    return kv && CachedObject.fromStore(name, kv);
  }

  async #dryCreate(kind: AnyKind, key: string, value: Buffer): Promise<CachedObject> {
    const { kv, revision } = await this.#store.get(storeKey(kind, key));
    if (kv) throw alreadyExists(kind, splitKey(key).name);
    return new CachedObject(key, revision, withRevision(value, revision)).inVersion(kind);
  }

  async #put(kind: AnyKind, key: string, value: Buffer): Promise<Operation> {
    const { ttlSeconds } = kind.strategy;
    const lease = ttlSeconds === undefined ? {} : { leaseId: await this.#expiry.lease(ttlSeconds) };
    return { type: 'put', key: storeKey(kind, key), value, ...lease };
  }

  async #historyOperations(
    kind: AnyKind,
    change: ObjectChange,
    author: Author | undefined,
  ): Promise<Operation[]> {
    const operation = author && versionOperation(kind, change, author);
    if (operation) this.#history.noteVersion(operation.key, operation.value.length);
    return operation ? [{ ...operation, leaseId: await this.#expiry.lease(historyRetentionSeconds) }] : [];
  }

  #cachedNamespace({ metadata }: AnyObject): CachedObject | undefined {
    return this.#cache.kind(names.Namespace).get(metadata.namespace ?? '');
  }

  /**
   * Returns the CRD of a custom kind. The transaction that creates a custom resource checks that this CRD is
   * unchanged. Without that check, the custom resource could be created just after the CRD and all of its
   * existing resources were deleted.
   */
  #openDefinition(kind: AnyKind): CachedObject | undefined {
    if (kind.storageVersion === undefined || kind.earlierVersions) return undefined;
    const name = qualified(kind);
    const definition = this.#cache.kind(names.CustomResourceDefinition).get(name);
    if (!definition || definition.terminating) throw notFound(names.CustomResourceDefinition, name);
    return definition;
  }

  /**
   * Returns the Namespace that the object belongs to, and reads it from the store if it is not cached. Throws
   * if the Namespace does not exist or is terminating.
   */
  async #openNamespace(
    kind: AnyKind,
    { metadata }: AnyObject,
    known: CachedObject | undefined,
  ): Promise<CachedObject> {
    const name = metadata.namespace ?? '';
    let namespace = known;
    if (!namespace) {
      const { kv } = await this.#store.get(storeKey(names.Namespace, name));
      if (!kv) throw notFound(names.Namespace, name);
      namespace = CachedObject.fromStore(name, kv);
    }
    if (!namespace.terminating) return namespace;
    throw new ApiError(
      'Forbidden',
      `${qualified(kind)} ${JSON.stringify(metadata.name)} is forbidden: unable to create new content in namespace ${name} because it is being terminated`,
      {
        name: metadata.name,
        group: kind.group,
        kind: kind.plural,
        causes: [
          {
            field: 'metadata.namespace',
            message: `namespace ${name} is being terminated`,
            reason: 'NamespaceTerminating',
          },
        ],
      },
    );
  }

  /**
   * Updates a task and its node's allocation record in one transaction. `decide` must be pure, because it is
   * called again after a conflict. Throws ApiError NotFound, or any error from `decide`.
   */
  changeWithAllocation(
    kind: AnyKind,
    key: string,
    decide: AllocatedDecision,
    { dryRun }: WriteOptions,
  ): Promise<Changed> {
    return this.#lock.run(storeKey(kind, key), async () => {
      for (let attempt = 0; attempt < maxAttempts; attempt++) {
        const current = await this.#fetchExisting(kind, key);
        const node = current.field(kind, 'spec.nodeName') ?? '';
        const changed = await this.#allocations.take(node, () =>
          this.#changeAllocated(kind, current, { node, decide, dryRun }),
        );
        if (changed) return { type: changed.type, object: changed.object.inVersion(kind) };
      }
      throw conflict(
        kind,
        splitKey(key).name,
        'the task or its node was modified concurrently too many times; please try again',
      );
    });
  }

  /**
   * Performs one attempt of `changeWithAllocation`: updates a task, and in the same transaction the record of
   * the resources allocated on its node. Returns undefined on a write conflict.
   */
  async #changeAllocated(
    kind: AnyKind,
    current: CachedObject,
    { node, decide, dryRun }: WriteOptions & { node: string; decide: AllocatedDecision },
  ): Promise<Changed | undefined> {
    const [{ kv: record }, host] = await Promise.all([
      this.#store.get(allocationKey(node)),
      node === '' ? undefined : this.#fetchNode(node),
    ]);
    const decided = decide(current.inVersion(kind), { allocation: readAllocation(record), node: host });
    const value = encodeWrite(kind, decided.object, { current });
    if (isNoOp({ current, value })) return { type: 'unchanged', object: current };
    if (dryRun) return dryOutcome(kind, current, value);
    const write = allocationWrite(node, record, decided.allocation);
    const result = await this.#store.transact({
      compares: [...compareObject(kind, current), write.compare, ...compareObject(names.Node, host)],
      operations: [await this.#put(kind, current.key, value), ...(write.operation ? [write.operation] : [])],
    });
    if (!result.succeeded) return undefined;
    this.#allocations.wrote(node, write.operation, result.revision);
    return outcome(current, value, result.revision);
  }
}

function removals(kind: AnyKind, key: string): Operation[] {
  const { removesWith } = kind.strategy;
  const kinds = removesWith ? [kind, removesWith] : [kind];
  return kinds.map((each) => ({ type: 'delete', key: storeKey(each, key) }));
}

function outcome(current: CachedObject, value: Buffer | undefined, revision: number): Changed {
  return value
    ? { type: 'changed', object: new CachedObject(current.key, revision, withRevision(value, revision)) }
    : { type: 'removed', object: current.atRevision(revision) };
}

/** The result of a dry run has the resourceVersion that the object already has. */
function dryOutcome(kind: AnyKind, current: CachedObject, value: Buffer | undefined): Changed {
  return outcome(current, value, kind.view ? current.viewRevision : current.revision);
}

function alreadyExists(kind: AnyKind, name: string): ApiError {
  return new ApiError('AlreadyExists', `${qualified(kind)} ${JSON.stringify(name)} already exists`, {
    name,
    group: kind.group,
    kind: kind.plural,
  });
}
