/**
 * Combines the writes of several concurrent writers into one store transaction. Each writer uses this class
 * like a normal store. Its write is held until every other writer has either submitted a write or finished
 * without one. All writes are then committed together.
 *
 * Invariant: either all writes are stored or none are. If a writer's preconditions (compares) do not hold,
 * that writer receives the conflict and retries while the others wait. If one writer fails with an error, all
 * of them fail.
 */
import { ApiError } from '../../meta/api-error.ts';
import type { Compare, Operation, Transaction, TransactionResult } from '../../store/store.ts';
import { checkTransaction } from '../../store/transaction-check.ts';
import { isSharedKey } from '../objects/keys.ts';
import { fitTransaction } from './fit-transaction.ts';
import { ownFailure, type WriteStore } from './transaction-batcher.ts';

interface Waiting {
  transaction: Transaction;
  resolve: (result: TransactionResult) => void;
  reject: (error: unknown) => void;
}

export class JointTransaction implements WriteStore {
  readonly #store: WriteStore;
  /** The number of requests that share this transaction and have not finished yet. */
  #writers: number;
  #waiting: Waiting[] = [];
  #failed = false;

  constructor(store: WriteStore, writers: number) {
    this.#store = store;
    this.#writers = writers;
  }

  get: WriteStore['get'] = (key, options) => this.#store.get(key, options);

  transact(transaction: Transaction): Promise<TransactionResult> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ transaction, resolve, reject });
      this.#next();
    });
  }

  /**
   * Tells the transaction to stop waiting for one of its writers. Each writer is one API operation, such as a
   * create, in a batch that must be stored atomically.
   *
   * The commit waits until every writer has submitted a write or has ended. Call this once for each writer,
   * even one that wrote nothing, or the others may wait forever. An outcome of `failed` aborts the
   * uncommitted writes of all other writers.
   */
  end(outcome: 'done' | 'failed'): void {
    this.#writers--;
    this.#failed ||= outcome === 'failed';
    this.#next();
  }

  #next(): void {
    if (!this.#failed && this.#waiting.length < this.#writers) return;
    const members = this.#waiting;
    this.#waiting = [];
    if (this.#failed) for (const { reject } of members) reject(abandoned());
    else if (members.length > 0) void this.#commit(members);
  }

  async #commit(members: readonly Waiting[]): Promise<void> {
    try {
      const compares = members.flatMap(({ transaction }) => transaction.compares);
      const distinct = new Map(compares.map((compare) => [idOf(compare), compare]));
      const operations = withoutOverwritten(operationsOf(members.map(({ transaction }) => transaction)));
      const transaction = fitTransaction({ compares: [...distinct.values()], operations });
      // Validate the transaction here. It may later be batched with unrelated transactions, and an invalid
      // one would make the whole batch fail.
      checkTransaction(transaction);
      const result = await (isContradictory(transaction.compares)
        ? this.#failureOf(transaction)
        : this.#store.transact(transaction));
      if (result.succeeded) for (const { resolve } of members) resolve(result);
      else this.#settleFailed(members, transaction.compares, result);
    } catch (error) {
      for (const { reject } of members) reject(error);
    }
  }

  async #failureOf({ compares }: Transaction): Promise<TransactionResult> {
    const reads = await Promise.all(compares.map(({ key }) => this.get(key)));
    return {
      succeeded: false,
      revision: Math.max(...reads.map(({ revision }) => revision)),
      current: reads.map(({ kv }) => kv),
    };
  }

  #settleFailed(
    members: readonly Waiting[],
    compares: readonly Compare[],
    { revision, current }: Extract<TransactionResult, { succeeded: false }>,
  ): void {
    const found = new Map(compares.map(({ key }, index) => [key, current[index]]));
    const failures = members.map(({ transaction }) => ownFailure(transaction, found, revision));
    this.#waiting.push(...members.filter((_member, at) => !failures[at]));
    for (const [at, failure] of failures.entries()) if (failure) members[at]!.resolve(failure);
  }
}

/**
 * Returns the operations of all writers. Deleting a Service also deletes the key of its Endpoints, without a
 * precondition. Such a deletion is left out if another writer deletes or writes that object explicitly.
 */
function operationsOf(transactions: readonly Transaction[]): Operation[] {
  const isChecked = ({ compares }: Transaction, { key }: Operation): boolean =>
    compares.some((compare) => compare.key === key);
  const explicit = new Set(
    transactions.flatMap((each) =>
      each.operations.filter((one) => isChecked(each, one)).map(({ key }) => key),
    ),
  );
  return transactions.flatMap((each) =>
    each.operations.filter((one) => one.type !== 'delete' || !explicit.has(one.key) || isChecked(each, one)),
  );
}

/**
 * Several requests in one transaction may write the same store key (see `isSharedKey`). This function keeps
 * only the last write to each such key.
 *
 * No data is lost, because there are only two types of shared key:
 * - A node's list of allocated resources. The last write includes all earlier changes
 *   (allocation-records.ts).
 * - A namespace's ResourceQuota key. It has no content, and is written only to make concurrent creates
 *   conflict.
 */
function withoutOverwritten(operations: readonly Operation[]): Operation[] {
  const last = new Map(operations.map((operation) => [operation.key, operation]));
  return operations.filter(
    (operation) => !isSharedKey(operation.key) || last.get(operation.key) === operation,
  );
}

/** Reports whether two writers read different revisions of one key. The batcher would check only one of them. */
function isContradictory(distinct: readonly Compare[]): boolean {
  return new Set(distinct.map(({ key }) => key)).size < distinct.length;
}

function idOf({ key, modRevision }: Compare): string {
  return `${modRevision} ${key}`;
}

/**
 * Returns the error for a write that is aborted because another write in the same transaction failed. Clients
 * do not see this error; they get the error of the write that failed.
 */
function abandoned(): ApiError {
  return new ApiError(
    'Conflict',
    'this write was aborted because another write in the same transaction failed',
  );
}
