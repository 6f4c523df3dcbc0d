/**
 * Moves all data of one store into another, empty one, such as the embedded store of a first server into the etcd of
 * several. Nothing may write to either meanwhile.
 *
 * A note in the target says from which revision on it continues (api/store/continued-store.ts). It is there from the first key on and
 * complete with the last: a move that was cut off is seen, and begins anew when it is run again.
 */
import { ApiError } from '../../api/meta/api-error.ts';
import { type MoveNote, noteKey, readMoveNote } from '../../api/store/continued-store.ts';
import type { KeyValue, Operation, Store } from '../../api/store/store.ts';

const pageSize = 1000;
/** etcd's usual limits for one transaction are 128 operations and 1.5 MiB. */
const maxOperations = 100;
const maxBytes = 1024 * 1024;
/** What goes by itself (events) is kept for as long as it would be at most. */
const passingSeconds = 3600;

/** How many keys there are now. Throws ApiError Conflict when `to` holds data of its own. `to` is to be opened anew afterwards. */
export async function moveStore(from: Store, to: Store): Promise<number> {
  if ((await from.list('', { limit: 1 })).items.length === 0)
    throw new ApiError('Conflict', 'the store to move is empty: nothing was changed');
  const note = await readMoveNote(to);
  const { items } = await to.list('', { limit: 1 });
  if (note?.isComplete || (!note && items.length > 0))
    throw new ApiError('Conflict', 'the store to move to is not empty: nothing was changed');
  const { revision } = await from.status();
  await writeNote(to, { revision, isComplete: false });
  await removeAll(to);
  const leaseId = await to.grantLease(passingSeconds);
  let moved = 0;
  for await (const { items } of pagesOf(from)) {
    for (const operations of batchesOf(items, leaseId)) await to.transact({ compares: [], operations });
    moved += items.length;
  }
  await writeNote(to, { revision, isComplete: true });
  return moved;
}

async function writeNote(store: Store, note: MoveNote): Promise<void> {
  const value = Buffer.from(JSON.stringify(note));
  await store.transact({ compares: [], operations: [{ type: 'put', key: noteKey, value }] });
}

/** What an earlier move has left. */
async function removeAll(store: Store): Promise<void> {
  for await (const { items } of pagesOf(store))
    for (let at = 0; at < items.length; at += maxOperations) {
      const keys = items.slice(at, at + maxOperations).filter(({ key }) => key !== noteKey);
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
    if (key === noteKey) continue;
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
