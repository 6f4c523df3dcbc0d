/**
 * Drops the history records from a transaction that would otherwise exceed the store's limits, so that the
 * write itself can succeed.
 */
import { maxValueBytes, type Transaction } from '../../store/store.ts';
import { maxOperations } from '../../store/transaction-check.ts';
import { isVersionKey } from '../objects/keys.ts';

/** The number of bytes reserved for keys and compares. */
const marginBytes = 64 * 1024;

export function fitTransaction(transaction: Transaction): Transaction {
  const { operations } = transaction;
  if (!operations.some(({ key }) => isVersionKey(key))) return transaction;
  const bytes = operations.reduce((sum, each) => sum + (each.type === 'put' ? each.value.length : 0), 0);
  if (bytes <= maxValueBytes - marginBytes && operations.length <= maxOperations) return transaction;
  return { ...transaction, operations: operations.filter(({ key }) => !isVersionKey(key)) };
}
