/**
 * Tracks the latest known allocation record of each node. An allocation record is a store entry that lists
 * the resources allocated on one node.
 *
 * Every bind and task termination on a node writes that node's record. A lock per node keeps these writes
 * from conflicting within this API server. Transaction preconditions detect writes by other API servers.
 */
import type { Revision } from '../../store/store.ts';
import { type Lock, noLock } from '../transactions/keyed-lock.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import type { AllocationRecord, AllocationWrite, PlannedRecord } from './allocation.ts';

interface Written {
  /** The serialized record of the resources allocated on a node, or undefined if that record was deleted. */
  value: Buffer | undefined;
  revision: Revision;
}

export class AllocationRecords {
  readonly #cache: WatchCache;
  readonly #lock: Lock;
  /**
   * The allocation records that this API server has written, but that its watch cache has not received yet.
   * An allocation record lists the resources allocated on one node. The key is the node name.
   */
  readonly #written = new Map<string, Written>();

  constructor(cache: WatchCache, lock: Lock) {
    this.#cache = cache;
    this.#lock = lock;
  }

  take<T>(node: string, act: () => Promise<T>): Promise<T> {
    return this.#lock.run(node, act);
  }

  /** Runs `act` while holding the locks of several nodes. */
  takeAll<T>(nodes: readonly string[], act: () => Promise<T>): Promise<T> {
    return this.#lock.runAll(nodes, act);
  }

  get(node: string): AllocationRecord | PlannedRecord | undefined {
    const written = this.#written.get(node);
    if (!written) return this.#cache.allocation(node);
    if (this.#cache.revision >= written.revision) {
      this.#written.delete(node);
      return this.#cache.allocation(node);
    }
    return written.value && { value: written.value, modRevision: written.revision };
  }

  /**
   * After a write conflict, chooses which copy of a node's allocation record (the list of resources allocated
   * on the node) the retry starts from. This implementation always chooses `stored`, the copy just read from
   * the store. The subclass for multi-request transactions may instead choose a copy that includes the
   * transaction's uncommitted changes.
   */
  after(_node: string, stored: AllocationRecord | undefined): AllocationRecord | PlannedRecord | undefined {
    return stored;
  }

  /**
   * Called before the API server submits a transaction that changes the resources allocated on a node. Does
   * nothing here. The subclass JointAllocationRecords uses it to remember the uncommitted change, so that
   * later requests in the same transaction see it.
   */
  plan(_node: string, _write: AllocationWrite): void {}

  /**
   * Remembers that this server has written or deleted a node's allocation record, which holds the resources
   * allocated on the node. Later writes then do not have to wait for the change to reach the watch cache.
   */
  wrote(
    node: string,
    operation: { type: 'put'; value: Buffer } | { type: 'delete' } | undefined,
    revision: Revision,
  ): void {
    if (!operation) return;
    this.#written.set(node, { value: operation.type === 'put' ? operation.value : undefined, revision });
  }
}

/**
 * A node's allocation record lists the resources allocated on that node. This class tracks those records
 * while several requests are combined into one transaction. Each request sees the uncommitted changes of the
 * earlier requests. Only the final value of each record is stored (joint-transaction.ts).
 */
export class JointAllocationRecords extends AllocationRecords {
  readonly #planned = new Map<string, PlannedRecord>();

  constructor(cache: WatchCache) {
    super(cache, noLock);
  }

  override get(node: string): AllocationRecord | PlannedRecord | undefined {
    return this.#planned.get(node) ?? super.get(node);
  }

  override after(
    node: string,
    stored: AllocationRecord | undefined,
  ): AllocationRecord | PlannedRecord | undefined {
    const planned = this.#planned.get(node);
    return planned?.modRevision === stored?.modRevision ? planned : stored;
  }

  override plan(node: string, { compare: { modRevision }, next }: AllocationWrite): void {
    this.#planned.set(node, { allocation: next, modRevision });
  }

  /**
   * Intentionally empty. The base class caches a node's allocation record after a commit, so that later
   * transactions need not wait for the watch cache. An instance of this subclass serves only one transaction,
   * so nothing would read the cached record.
   */
  override wrote(): void {}
}
