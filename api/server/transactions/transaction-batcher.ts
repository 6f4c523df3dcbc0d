/**
 * Batches transactions (group commit) for stores such as etcd, where each transaction costs a network round
 * trip. While one batch is in flight, new transactions queue up to form the next batch. Under light load,
 * transactions are sent without delay.
 *
 * Invariant: each transaction still succeeds or fails independently.
 *
 * - If some preconditions (compares) of a batch fail, the transactions whose own preconditions hold are
 *   retried.
 * - If the store rejects a batch, its transactions are retried in smaller batches, or alone.
 * - If the outcome of a batch is unknown, it is unknown for every transaction in the batch.
 */

import type { Clock } from '../../../lib/clock.ts';
import { hasReason, type Reason } from '../../meta/api-error.ts';
import type {
  Compare,
  KeyValue,
  Operation,
  Revision,
  Store,
  Transaction,
  TransactionResult,
} from '../../store/store.ts';
import { isStoreUnavailable, maxQueuedMs, notSentError } from './store-unavailable.ts';

/** The store interface that writers use. `transact` may go directly to the store or through a batcher. */
export type WriteStore = Pick<Store, 'get' | 'transact'>;

const maxOperations = 1000;
/** etcd's default for --max-txn-ops. It applies once the store has rejected a larger batch. */
const fallbackMaxOperations = 128;
/** Well below etcd's 1.5 MiB per request. */
const maxBytes = 512 * 1024;
/**
 * The maximum number of times that a transaction is tried as part of a batch. If all of those batches fail,
 * the transaction is sent on its own.
 */
const maxBatchAttempts = 3;
/**
 * Errors that one bad transaction can cause for its whole batch, for example by using an expired lease or by
 * writing to a full store. After any of these errors, nothing in the batch has been written.
 */
const rejectionReasons: Reason[] = ['BadRequest', 'NotFound', 'RequestEntityTooLarge', 'InsufficientStorage'];

interface Member {
  transaction: Transaction;
  bytes: number;
  attempts: number;
  arrivedAtMs: number;
  resolve: (result: TransactionResult) => void;
  reject: (error: unknown) => void;
}

export class TransactionBatcher {
  readonly #store: Pick<Store, 'transact'>;
  readonly #clock: Clock;
  #waiting: Member[] = [];
  #isSending = false;
  #maxOperations = maxOperations;

  constructor(store: Pick<Store, 'transact'>, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  transact(transaction: Transaction): Promise<TransactionResult> {
    return new Promise((resolve, reject) => {
      const bytes = transaction.operations.reduce((sum, operation) => sum + sizeOf(operation), 0);
      const arrivedAtMs = this.#clock.monotonicMs();
      this.#waiting.push({ transaction, bytes, attempts: 0, arrivedAtMs, resolve, reject });
      this.#sendMore();
    });
  }

  #sendMore(): void {
    if (this.#isSending || this.#waiting.length === 0) return;
    this.#isSending = true;
    // Requests are handled in groups. Let the pending promise callbacks add their writes to this batch.
    process.nextTick(async () => {
      await this.#send(this.#takeBatch());
      this.#isSending = false;
      this.#sendMore();
    });
  }

  /**
   * Removes the next batch of transactions from the queue. A transaction stays queued if it conflicts on a
   * key with a transaction that is already in the batch.
   */
  #takeBatch(): Batch {
    const batch = new Batch(this.#maxOperations);
    this.#waiting = this.#waiting.filter((member) => !batch.add(member));
    return batch;
  }

  async #send({ members, compares, operations }: Batch): Promise<void> {
    try {
      const result = await this.#store.transact({ compares: [...compares.values()], operations });
      if (result.succeeded || members.length === 1) for (const { resolve } of members) resolve(result);
      else this.#settleFailed(members, [...compares.keys()], result);
    } catch (error) {
      const isLarge = Math.max(compares.size, operations.length) > fallbackMaxOperations;
      if (members.length > 1 && isLarge && hasReason(error, 'BadRequest')) {
        this.#maxOperations = fallbackMaxOperations;
        this.#waiting.unshift(...members);
      } else if (members.length > 1 && hasReason(error, ...rejectionReasons))
        this.#waiting.push(...members.map((member) => ({ ...member, attempts: maxBatchAttempts })));
      else for (const { reject } of members) reject(error);
      if (isStoreUnavailable(error)) this.#refuseWaiting();
    }
  }

  /**
   * Called after a store call has failed because the store is unavailable. Rejects the queued transactions
   * that have been waiting for at least `maxQueuedMs`.
   */
  #refuseWaiting(): void {
    const latestMs = this.#clock.monotonicMs() - maxQueuedMs;
    for (const { arrivedAtMs, reject } of this.#waiting) if (arrivedAtMs <= latestMs) reject(notSentError());
    this.#waiting = this.#waiting.filter(({ arrivedAtMs }) => arrivedAtMs > latestMs);
  }

  #settleFailed(members: readonly Member[], keys: readonly string[], { revision, current }: Failed): void {
    const found = new Map(keys.map((key, index) => [key, current[index]]));
    for (const member of members) {
      const failure = ownFailure(member.transaction, found, revision);
      if (failure) member.resolve(failure);
      else this.#waiting.push({ ...member, attempts: member.attempts + 1 });
    }
  }
}

type Failed = Extract<TransactionResult, { succeeded: false }>;

/**
 * A batch of transactions fails if any of their preconditions (compares) fails. This function checks one
 * transaction of a failed batch. Returns a failure result if one of that transaction's own preconditions
 * failed, and undefined otherwise.
 */
export function ownFailure(
  { compares }: Transaction,
  found: ReadonlyMap<string, KeyValue | undefined>,
  revision: Revision,
): Failed | undefined {
  const current = compares.map(({ key }) => found.get(key));
  const holds = compares.every(({ modRevision }, at) => (current[at]?.modRevision ?? 0) === modRevision);
  return holds ? undefined : { succeeded: false, revision, current };
}

class Batch {
  readonly members: Member[] = [];
  /**
   * The preconditions (compares) of the batch, by store key. Several transactions in the batch may check the
   * same key, but they must all expect the same revision.
   */
  readonly compares = new Map<string, Compare>();
  readonly operations: Operation[] = [];
  readonly #written = new Set<string>();
  readonly #maxOperations: number;
  #bytes = 0;

  constructor(maxOperations: number) {
    this.#maxOperations = maxOperations;
  }

  /**
   * Adds a transaction to the batch. Returns false if it conflicts with a transaction already in the batch,
   * or if the batch would exceed its size limits.
   */
  add(member: Member): boolean {
    if (this.members.length > 0 && !this.#takes(member)) return false;
    const { compares, operations } = member.transaction;
    this.members.push(member);
    this.#bytes += member.bytes;
    for (const compare of compares) this.compares.set(compare.key, compare);
    for (const operation of operations) {
      this.operations.push(operation);
      this.#written.add(operation.key);
    }
    return true;
  }

  #takes({ transaction: { compares, operations }, bytes, attempts }: Member): boolean {
    if (attempts >= maxBatchAttempts || this.members[0]!.attempts >= maxBatchAttempts) return false;
    if (this.#bytes + bytes > maxBytes) return false;
    if (this.operations.length + operations.length > this.#maxOperations) return false;
    if (this.compares.size + compares.length > this.#maxOperations) return false;
    return (
      compares.every(
        ({ key, modRevision }) =>
          !this.#written.has(key) && (this.compares.get(key)?.modRevision ?? modRevision) === modRevision,
      ) && operations.every(({ key }) => !this.#written.has(key) && !this.compares.has(key))
    );
  }
}

function sizeOf(operation: Operation): number {
  return operation.key.length + (operation.type === 'put' ? operation.value.length : 0);
}
