/**
 * A transaction that changes an object may also save the object's previous version in the history. If the
 * transaction would exceed the store's limits, the history writes are dropped, so that the change itself can
 * succeed.
 */
import { maxValueBytes, type Transaction } from '../../store/store.ts';
import { maxOperations } from '../../store/transaction-check.ts';
import { isVersionKey } from '../objects/keys.ts';

/**
 * The part of the store's transaction size limit that is reserved for keys and preconditions (compares), in
 * bytes.
 */
const marginBytes = 64 * 1024;

export function fitTransaction(transaction: Transaction): Transaction {
  const { operations } = transaction;
  if (!operations.some(({ key }) => isVersionKey(key))) return transaction;
  const bytes = operations.reduce((sum, each) => sum + (each.type === 'put' ? each.value.length : 0), 0);
  if (bytes <= maxValueBytes - marginBytes && operations.length <= maxOperations) return transaction;
  return { ...transaction, operations: operations.filter(({ key }) => !isVersionKey(key)) };
}
