/**
 * The Store interface: an ordered map of keys to versioned values, with a single revision counter.
 *
 * The semantics are etcd's. Every successful transaction that changes something creates exactly one revision;
 * a failed transaction, or a delete of a missing key, creates none. `memory`, `embedded` and `etcd` implement
 * it and pass the same contract suite (test/api/store/contract.ts). Only the API server uses it.
 *
 * Errors are ApiErrors:
 *   Expired                the requested revision was compacted (the message names the compact revision)
 *   BadRequest             the requested revision is in the future
 *   NotFound               the lease of a put does not exist; nothing was written
 *   RequestEntityTooLarge  the transaction exceeds `maxValueBytes`; nothing was written, the connection stays usable
 *   Timeout                no response: the transaction was applied once or not at all, and is never retried here
 *   ServiceUnavailable     the store is unreachable or closed; nothing was written
 *   InsufficientStorage    the disk or quota is full; nothing was written
 */

/**
 * etcd's request size limit of 1.5 MiB. The size of a request is that of its keys and values, plus about 100
 * bytes of overhead per key.
 */
export const maxValueBytes = 1_572_864;

/**
 * A store revision. The API represents a revision as a string, but the store uses a number. A JavaScript safe
 * integer is large enough: at 10,000 revisions per second, reaching 2^53 takes 28,000 years.
 */
export type Revision = number;

export interface KeyValue {
  key: string;
  value: Buffer;
  createRevision: Revision;
  modRevision: Revision;
  /** The number of puts to the key since it was created, starting at 1. */
  version: number;
  /** The ID of the key's lease, or 0 if it has none. */
  leaseId: number;
}

export interface ListOptions {
  /** The revision to read at. Defaults to the latest. */
  revision?: Revision;
  /** The maximum number of keys to return. Unlimited by default. */
  limit?: number;
  /** Return only keys after this one, usually the last key of the previous page. */
  after?: string;
  /** The caller ignores the values, so the store may return them empty. */
  keysOnly?: boolean;
}

export interface ListResult {
  /** The revision the read was served at: `options.revision`, or the latest. */
  revision: Revision;
  items: KeyValue[];
  /** Whether more keys follow the last item in this page. */
  more: boolean;
  /**
   * The number of matching keys in this page and all later pages. Keys that were skipped with the `after`
   * option are not counted.
   */
  count: number;
}

/**
 * A precondition of a transaction, like a compare in etcd. It holds if the key's modRevision equals
 * `modRevision`. A value of 0 means that the key must not exist.
 */
export interface Compare {
  key: string;
  modRevision: Revision;
}

/**
 * A put or a delete. The store retains the `value` buffer without copying it, so the caller must not modify
 * it afterwards.
 */
export type Operation =
  { type: 'put'; key: string; value: Buffer; leaseId?: number } | { type: 'delete'; key: string };

export interface Transaction {
  compares: readonly Compare[];
  /**
   * The operations are applied atomically, at one revision, if every compare holds. Each key may appear only
   * once. There may be at most 10,000 operations. etcd's default limit is 128, so start etcd with
   * --max-txn-ops=10000.
   */
  operations: readonly Operation[];
}

export type TransactionResult =
  | { succeeded: true; revision: Revision }
  /**
   * The transaction failed because one of its preconditions (compares) did not hold. `current` holds the
   * present value of each compared key, in the same order as the compares.
   */
  | { succeeded: false; revision: Revision; current: (KeyValue | undefined)[] };

export type StoreEvent =
  { type: 'put'; kv: KeyValue } | { type: 'delete'; key: string; modRevision: Revision };

export interface WatchHandler {
  /**
   * Receives all events of one or more revisions, in order. The events of one revision are never split over
   * two calls. `revision` is the last revision in the batch. The handler must not modify the array, because
   * other watchers share it. It should copy the values that it keeps, which may be views into one large buffer.
   */
  onEvents(events: StoreEvent[], revision: Revision): void;
  /**
   * The store calls this callback to say that the handler has received every event up to `revision`, even if
   * none of the watched keys changed. Do not rely on it: a store that would have to poll for this information
   * never calls it.
   */
  onProgress?(revision: Revision): void;
  /**
   * Reports that the watch has ended because it expired or the store was closed. Called at most once; no
   * events follow.
   */
  onError(error: Error): void;
}

export interface Watch {
  /** Ends the watch. No handler is called after this method returns. */
  cancel(): void;
}

export interface StoreStatus {
  revision: Revision;
  compactRevision: Revision;
  /** The size of the store's data in bytes, on disk or in memory. The value may be an estimate. */
  sizeBytes: number;
}

export interface Store {
  /** Reads one key. The read is linearizable unless a revision is given. */
  get(
    key: string,
    options?: { revision?: Revision },
  ): Promise<{ revision: Revision; kv: KeyValue | undefined }>;
  /** All keys that begin with `prefix`, in byte order. Linearizable unless a revision is given. */
  list(prefix: string, options?: ListOptions): Promise<ListResult>;
  transact(transaction: Transaction): Promise<TransactionResult>;
  /**
   * Watches the keys that begin with `prefix`, starting at `fromRevision` (inclusive), which may be in the
   * future. No event is lost or repeated across reconnects.
   */
  watch(prefix: string, fromRevision: Revision, handler: WatchHandler): Watch;
  /**
   * Creates a lease and returns its ID. Keys attached to the lease are deleted if it is not renewed for
   * `ttlSeconds`.
   */
  grantLease(ttlSeconds: number): Promise<number>;
  /** Renews a lease. Returns false if it no longer exists. */
  keepLeaseAlive(leaseId: number): Promise<boolean>;
  revokeLease(leaseId: number): Promise<void>;
  /** Discards the versions that were superseded at or before `revision`. Idempotent. */
  compact(revision: Revision): Promise<void>;
  status(): Promise<StoreStatus>;
  /**
   * Returns a message with advice for the administrator if the store is out of space, otherwise undefined.
   */
  shortage(): Promise<string | undefined>;
  close(): Promise<void>;
}
