/**
 * Wraps the destination store of a data migration, so that its revisions continue where those of the source
 * store ended. As a result, every resourceVersion issued after the migration is newer than all earlier ones.
 * A new etcd cluster counts revisions from 1, so the wrapper applies an offset. It adds the offset to the
 * revisions that it returns, and subtracts it from the revisions that callers pass in.
 *
 * Invariant: a read or watch at a revision from before the migration fails with Expired. A transaction's
 * comparison with such a revision always fails.
 */
import { ApiError, asApiError } from '../meta/api-error.ts';
import type {
  KeyValue,
  ListOptions,
  ListResult,
  Revision,
  Store,
  StoreEvent,
  StoreStatus,
  Transaction,
  TransactionResult,
  Watch,
  WatchHandler,
} from './store.ts';
import { expired, RevisionError } from './store-errors.ts';

/**
 * The store key that holds the progress of a data migration into this store. It cannot collide with the API
 * server's keys, because they all begin with a slash.
 */
export const migrationRecordKey = 'moved';

/**
 * The record that `gantry store move` writes to the destination store before it copies any data. It lets the
 * API server refuse a partly copied store. It also holds the revision from which the destination continues
 * counting.
 */
export interface MigrationRecord {
  /** The last revision of the store from which the data is migrated. */
  revision: Revision;
  /** Whether the migration has copied all keys from the source store. */
  isComplete: boolean;
}

export async function readMigrationRecord(store: Store): Promise<MigrationRecord | undefined> {
  const { kv } = await store.get(migrationRecordKey);
  return kv && (JSON.parse(kv.value.toString()) as MigrationRecord);
}

/**
 * A revision that no key ever has. It is used to force a transaction's revision check (an etcd compare) to
 * fail.
 */
const never = Number.MAX_SAFE_INTEGER;

export class MigratedStore implements Store {
  readonly #store: Store;
  readonly #read: () => Promise<Revision>;
  /**
   * If the data was migrated from another store, this is that store's last revision. It is added to every
   * revision of the wrapped store. The value is 0 if there was no migration, and undefined until it has been
   * loaded.
   */
  #offset: Revision | undefined;
  #pendingOffset: Promise<Revision> | undefined;

  /**
   * Wraps `store` and adds an offset to all of its revisions, so that resourceVersions keep increasing after
   * a migration from another store. The `read` callback loads that offset during the first store operation.
   * If loading fails, the next operation tries again.
   */
  constructor(store: Store, read: () => Promise<Revision> = () => continuedFrom(store)) {
    this.#store = store;
    this.#read = read;
  }

  async get(
    key: string,
    { revision }: { revision?: Revision } = {},
  ): Promise<{ revision: Revision; kv: KeyValue | undefined }> {
    const offset = this.#offset ?? (await this.#loadOffset());
    const found = await this.#store.get(key, before(revision, offset)).catch(laterError(offset));
    return { revision: found.revision + offset, kv: found.kv && later(found.kv, offset) };
  }

  async list(prefix: string, { revision, ...options }: ListOptions = {}): Promise<ListResult> {
    const offset = this.#offset ?? (await this.#loadOffset());
    const page = await this.#store
      .list(prefix, { ...options, ...before(revision, offset) })
      .catch(laterError(offset));
    for (const kv of page.items) later(kv, offset);
    return { ...page, revision: page.revision + offset };
  }

  async transact({ compares, operations }: Transaction): Promise<TransactionResult> {
    const offset = this.#offset ?? (await this.#loadOffset());
    const result = await this.#store.transact({
      compares: compares.map(({ key, modRevision }) => ({ key, modRevision: compared(modRevision, offset) })),
      operations,
    });
    const revision = result.revision + offset;
    if (result.succeeded) return { ...result, revision };
    return { ...result, revision, current: result.current.map((kv) => kv && later(kv, offset)) };
  }

  watch(prefix: string, fromRevision: Revision, handler: WatchHandler): Watch {
    if (this.#offset !== undefined)
      return this.#watch(prefix, fromRevision, { handler, offset: this.#offset });
    let watch: Watch | undefined;
    let isOver = false;
    this.#loadOffset().then(
      (offset) => {
        if (!isOver) watch = this.#watch(prefix, fromRevision, { handler, offset });
      },
      (error: unknown) => {
        if (!isOver) handler.onError(asApiError(error));
      },
    );
    return {
      cancel: () => {
        isOver = true;
        watch?.cancel();
      },
    };
  }

  grantLease(ttlSeconds: number): Promise<number> {
    return this.#store.grantLease(ttlSeconds);
  }

  keepLeaseAlive(leaseId: number): Promise<boolean> {
    return this.#store.keepLeaseAlive(leaseId);
  }

  revokeLease(leaseId: number): Promise<void> {
    return this.#store.revokeLease(leaseId);
  }

  async compact(revision: Revision): Promise<void> {
    const offset = this.#offset ?? (await this.#loadOffset());
    if (revision > offset) await this.#store.compact(revision - offset).catch(laterError(offset));
  }

  async status(): Promise<StoreStatus> {
    const offset = this.#offset ?? (await this.#loadOffset());
    const { revision, compactRevision, sizeBytes } = await this.#store.status();
    return { revision: revision + offset, compactRevision: compactRevision + offset, sizeBytes };
  }

  shortage(): Promise<string | undefined> {
    return this.#store.shortage();
  }

  close(): Promise<void> {
    return this.#store.close();
  }

  #watch(
    prefix: string,
    fromRevision: Revision,
    { handler, offset }: { handler: WatchHandler; offset: Revision },
  ): Watch {
    if (offset === 0) return this.#store.watch(prefix, fromRevision, handler);
    if (fromRevision <= offset) {
      let isOver = false;
      queueMicrotask(() => {
        if (!isOver) handler.onError(expired(fromRevision, offset));
      });
      return { cancel: () => void (isOver = true) };
    }
    return this.#store.watch(prefix, fromRevision - offset, {
      onEvents: (events, revision) => {
        const moved = events.map((event) => laterEvent(event, offset));
        handler.onEvents(moved, revision + offset);
      },
      onProgress: (revision) => handler.onProgress?.(revision + offset),
      onError: (error) => handler.onError(error instanceof RevisionError ? error.later(offset) : error),
    });
  }

  #loadOffset(): Promise<Revision> {
    this.#pendingOffset ??= this.#read()
      .then((offset) => (this.#offset = offset))
      .finally(() => {
        this.#pendingOffset = undefined;
      });
    return this.#pendingOffset;
  }
}

/**
 * If this store's data was migrated from another store, returns the last revision of that other store.
 * Otherwise returns 0. Throws ApiError ServiceUnavailable while a migration is incomplete.
 */
async function continuedFrom(store: Store): Promise<Revision> {
  const note = await readMigrationRecord(store);
  if (note && !note.isComplete)
    throw new ApiError(
      'ServiceUnavailable',
      'the migration of data into this store was interrupted; run "gantry store move" again',
    );
  return note?.revision ?? 0;
}

/**
 * Converts a revision that clients see to a revision of the underlying store. It subtracts `offset`, which is
 * the last revision of the store from which the data was migrated. Throws ApiError Expired for a revision
 * from before the migration.
 */
function before(revision: Revision | undefined, offset: Revision): { revision?: Revision } {
  if (revision === undefined) return {};
  if (offset > 0 && revision <= offset) throw expired(revision, offset);
  return { revision: revision - offset };
}

/**
 * Returns an error handler that adds `offset` to the revisions in an etcd error, and then rethrows the error.
 * After a migration to etcd, callers see revisions that are `offset` higher than etcd's own, and errors must
 * use the same numbers.
 */
function laterError(offset: Revision): (error: unknown) => never {
  return (error) => {
    throw error instanceof RevisionError ? error.later(offset) : error;
  };
}

function compared(modRevision: Revision, offset: Revision): Revision {
  if (modRevision === 0) return 0;
  return modRevision > offset ? modRevision - offset : never;
}

/**
 * Adds `offset` to the revisions of a key that was read from etcd. After a data migration, the offset makes
 * revisions continue where those of the old store ended. Modifies `kv` in place, which is safe because etcd
 * responses are not shared.
 */
function later(kv: KeyValue, offset: Revision): KeyValue {
  kv.createRevision += offset;
  kv.modRevision += offset;
  return kv;
}

function laterEvent(event: StoreEvent, offset: Revision): StoreEvent {
  if (event.type === 'put') return { type: 'put', kv: later(event.kv, offset) };
  return { ...event, modRevision: event.modRevision + offset };
}
