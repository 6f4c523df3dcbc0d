/**
 * Copies all data from one store into an empty store. A typical use is moving a single server from its
 * embedded store to etcd. Nothing may write to either store during the move.
 *
 * The move writes a marker key to the target store. The marker records the revision number from which the
 * target's own revisions continue (api/store/migrated-store.ts). The marker is written before the data is
 * copied, and is flagged as complete afterwards. If a move is interrupted, the next attempt finds an
 * incomplete marker and starts over.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import {
  type MigrationRecord,
  migrationRecordKey,
  readMigrationRecord,
} from '../../api/store/migrated-store.ts';
import type { KeyValue, Operation, Store } from '../../api/store/store.ts';

const pageSize = 1000;
/**
 * The maximum number of operations and bytes to copy in one transaction. Both stay below etcd's usual limits
 * of 128 operations and 1.5 MiB.
 */
const maxOperations = 100;
const maxBytes = 1024 * 1024;
/**
 * When an expiring key is copied to the new store, the copy gets this TTL. Events are the only keys that
 * expire, so the value is the maximum lifetime of an Event.
 */
const leaseTtlSeconds = 3600;

/**
 * Copies all keys from the store `from` to the store `to`, and returns how many were copied. Throws ApiError
 * Conflict if `from` is empty or `to` already has data. The caller must reopen `to` before using it.
 */
export async function moveStore(from: Store, to: Store): Promise<number> {
  if ((await from.list('', { limit: 1 })).items.length === 0)
    throw new ApiError('Conflict', 'the source store is empty; nothing was changed');
  const note = await readMigrationRecord(to);
  const { items } = await to.list('', { limit: 1 });
  if (note?.isComplete || (!note && items.length > 0))
    throw new ApiError('Conflict', 'the destination store is not empty; nothing was changed');
  const { revision } = await from.status();
  await writeNote(to, { revision, isComplete: false });
  await removeAll(to);
  const leaseId = await to.grantLease(leaseTtlSeconds);
  let moved = 0;
  for await (const { items } of pagesOf(from)) {
    for (const operations of batchesOf(items, leaseId)) await to.transact({ compares: [], operations });
    moved += items.length;
  }
  await writeNote(to, { revision, isComplete: true });
  return moved;
}

async function writeNote(store: Store, note: MigrationRecord): Promise<void> {
  const value = Buffer.from(JSON.stringify(note));
  await store.transact({ compares: [], operations: [{ type: 'put', key: migrationRecordKey, value }] });
}

/**
 * Deletes the keys that an interrupted data migration left in the target store. Keeps only the key that
 * records the migration's progress.
 */
async function removeAll(store: Store): Promise<void> {
  for await (const { items } of pagesOf(store))
    for (let at = 0; at < items.length; at += maxOperations) {
      const keys = items.slice(at, at + maxOperations).filter(({ key }) => key !== migrationRecordKey);
      const operations = keys.map(({ key }): Operation => ({ type: 'delete', key }));
      if (operations.length > 0) await store.transact({ compares: [], operations });
    }
}

async function* pagesOf(store: Store): AsyncGenerator<{ items: KeyValue[] }> {
  let page = await store.list('', { limit: pageSize });
  const { revision } = page;
  yield page;
  while (page.more) {
    page = await store.list('', { limit: pageSize, revision, after: page.items.at(-1)!.key });
    yield page;
  }
}

function* batchesOf(items: readonly KeyValue[], passing: number): Generator<Operation[]> {
  let batch: Operation[] = [];
  let bytes = 0;
  for (const { key, value, leaseId } of items) {
    if (key === migrationRecordKey) continue;
    const size = key.length + value.length + 100;
    if (batch.length === maxOperations || (batch.length > 0 && bytes + size > maxBytes)) {
      yield batch;
      batch = [];
      bytes = 0;
    }
    batch.push({ type: 'put', key, value, ...(leaseId === 0 ? {} : { leaseId: passing }) });
    bytes += size;
  }
  if (batch.length > 0) yield batch;
}
