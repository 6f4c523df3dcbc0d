/**
 * The append-only revision log in which the store's MVCC core keeps its data. `MemoryLog` keeps the log in a
 * map, and `LevelLog` keeps it on disk. A log only stores and returns entries. All other logic is in the MVCC
 * core.
 */
import type { LogPosition } from './key-index.ts';
import type { KeyValue, Revision, StoreEvent } from './store.ts';

export interface LogEntry extends LogPosition {
  event: StoreEvent;
}

export interface LeaseRecord {
  id: number;
  ttlSeconds: number;
}

export interface LogBatch {
  entries: readonly LogEntry[];
  grantedLeases: readonly LeaseRecord[];
  revokedLeases: readonly number[];
}

export interface RevisionLog {
  /**
   * Appends a batch atomically; it is durable once the promise resolves. After a failure with an unknown
   * outcome, all further appends fail.
   */
  append(batch: LogBatch): Promise<void>;
  /**
   * Returns the key-value pair that is stored at each of these log positions. An element of the result is
   * undefined if compaction has deleted that log entry.
   */
  read(places: readonly LogPosition[]): Promise<(KeyValue | undefined)[]>;
  /**
   * Returns the log entries of the revisions from `from` up to `to`, in order. If the entries are large, the
   * result may end before `to`, but never in the middle of a revision.
   */
  entries(from: Revision, to: Revision): Promise<LogEntry[]>;
  /** Durably records the compact revision. Called before any entries are deleted. */
  markCompacted(revision: Revision): Promise<void>;
  forget(places: readonly LogPosition[]): Promise<void>;
  /** Called after a compaction, so that the log can release the space of deleted entries. */
  reclaim(upTo: Revision): Promise<void>;
  sizeBytes(): Promise<number>;
  /**
   * Returns an error message if the log is currently rejecting new entries for lack of space. Otherwise
   * returns undefined.
   */
  shortage(): string | undefined;
  close(): Promise<void>;
}
