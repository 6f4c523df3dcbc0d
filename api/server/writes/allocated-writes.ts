/**
 * Runs transactions that also update a node's allocation record, which is the store entry that lists the
 * resources allocated on that node. All tasks on a node share the record, so it is locked during the write. A
 * transaction is retried if its only conflict was on the record.
 */
import type { AnyKind } from '../../kinds/define-kind.ts';
import { names } from '../../kinds/names.ts';
import { hasReason } from '../../meta/api-error.ts';
import type { Compare, Transaction, TransactionResult } from '../../store/store.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { storeKey } from '../objects/keys.ts';
import { notFound } from '../objects/object-lifecycle.ts';
import type { WriteStore } from '../transactions/transaction-batcher.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { type Allocation, allocationWrite, readAllocation } from './allocation.ts';
import type { AllocationEdit } from './allocation-edit.ts';
import type { AllocationRecords } from './allocation-records.ts';

/**
 * The maximum number of attempts at a write that keeps conflicting with other writes. After the last attempt,
 * the conflict error is returned to the caller.
 */
export const maxAttempts = 16;

/**
 * The node of a new task that already has `spec.nodeName` set, and a function that allocates the task's
 * resources there. Such a task skips the scheduler, so the API server allocates the resources in the same
 * transaction that creates the task.
 */
export interface Placement {
  node: string;
  /**
   * Adds the task to the record of the node's allocated resources, and returns the new record. Has no side
   * effects. Throws ApiError Conflict if the task does not fit on the node.
   */
  take: (allocation: Allocation, node: CachedObject) => Allocation;
}

interface AllocatedWritesParts {
  store: WriteStore;
  cache: WatchCache;
  allocations: AllocationRecords;
}

export class AllocatedWrites {
  readonly #parts: AllocatedWritesParts;

  constructor(parts: AllocatedWritesParts) {
    this.#parts = parts;
  }

  /**
   * Commits the transaction that creates an object. If `place` is set, the object is a task that already
   * names its node, and the transaction also allocates the task's resources on that node. Throws ApiError
   * NotFound if the node does not exist, or Conflict if the task does not fit.
   */
  async create(place: Placement | undefined, transaction: Transaction): Promise<TransactionResult> {
    const { store, cache } = this.#parts;
    if (!place) return store.transact(transaction);
    const { node, take } = place;
    const attempt = async (): Promise<TransactionResult> => {
      const host = cache.kind(names.Node).get(node);
      if (!host) throw notFound(names.Node, node);
      const compares = [...transaction.compares, ...compareObject(names.Node, host)];
      const edit = (allocation: Allocation): Allocation => take(allocation, host);
      return this.transact({ ...transaction, compares }, { node, edit });
    };
    try {
      return await attempt();
    } catch (error) {
      if (!hasReason(error, 'Conflict', 'NotFound')) throw error;
      // The write may have failed because the cached Node object is stale. Wait for the cache to catch up,
      // and retry once.
      await cache.waitUntilCurrent();
      return attempt();
    }
  }

  transact(transaction: Transaction, { node, edit }: AllocationEdit): Promise<TransactionResult> {
    const { store, allocations } = this.#parts;
    return allocations.take(node, async () => {
      let record = allocations.get(node);
      for (let attempt = 1; ; attempt++) {
        const write = allocationWrite(node, record, edit(readAllocation(record)));
        allocations.plan(node, write);
        const result = await store.transact({
          compares: [...transaction.compares, write.compare],
          operations: [...transaction.operations, ...(write.operation ? [write.operation] : [])],
        });
        if (result.succeeded) allocations.wrote(node, write.operation, result.revision);
        if (result.succeeded || attempt === maxAttempts) return result;
        const { current } = result;
        const hasOwnConflict = transaction.compares.some(
          ({ modRevision }, at) => (current[at]?.modRevision ?? 0) !== modRevision,
        );
        if (hasOwnConflict) return result;
        record = allocations.after(node, current[transaction.compares.length]);
      }
    });
  }
}

export function compareObject(
  kind: Pick<AnyKind, 'group' | 'plural'>,
  object: CachedObject | undefined,
): Compare[] {
  return object ? [{ key: storeKey(kind, object.key), modRevision: object.revision }] : [];
}
