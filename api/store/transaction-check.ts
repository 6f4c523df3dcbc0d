/**
 * Validates a transaction independently of the store's contents. All store implementations apply the same
 * limits.
 */
import { ApiError } from '../meta/api-error.ts';
import { maxValueBytes, type Transaction } from './store.ts';

/**
 * The maximum number of operations in a transaction. The size is limited because every watcher must process a
 * transaction as one atomic step.
 */
export const maxOperations = 10_000;
/**
 * The number of bytes that encoding adds to a request for each key, rounded up. These bytes count toward
 * etcd's request size limit.
 */
const overheadBytes = 100;

/**
 * Validates a transaction and returns its size in bytes. Throws ApiError BadRequest or RequestEntityTooLarge.
 */
export function checkTransaction({ operations, compares }: Transaction): number {
  if (operations.length > maxOperations) {
    throw new ApiError('BadRequest', `a transaction may have at most ${maxOperations} operations`);
  }
  const keys = new Set<string>();
  let sizeBytes = 0;
  for (const operation of operations) {
    if (keys.has(operation.key)) {
      throw new ApiError(
        'BadRequest',
        `invalid transaction: key ${JSON.stringify(operation.key)} is written twice, but a transaction may write each key only once`,
      );
    }
    keys.add(operation.key);
    sizeBytes += overheadBytes + operation.key.length;
    if (operation.type === 'put') sizeBytes += operation.value.byteLength;
  }
  if (keys.has('') || compares.some(({ key }) => key === '')) {
    throw new ApiError('BadRequest', 'a key must not be empty');
  }
  for (const { key } of compares) sizeBytes += overheadBytes + key.length;
  if (sizeBytes <= maxValueBytes) return sizeBytes;
  throw new ApiError(
    'RequestEntityTooLarge',
    `a transaction of ${sizeBytes} bytes is too large: the limit is ${maxValueBytes} bytes`,
  );
}
