/**
 * The on-disk revision log, stored in LevelDB through the classic-level package.
 *
 * Each batch is one atomic, synced write. After a write has failed, it is unknown what a later fsync would
 * persist. The log therefore rejects all further writes until the store is reopened.
 *
 * A nearly full disk is different, because the log detects it before writing. Only the current write is then
 * rejected, and the log stays usable.
 */
import { statfsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { ClassicLevel } from 'classic-level';
import { ApiError } from '../meta/api-error.ts';
import type { LogPosition } from './key-index.ts';
import {
  compactRevisionKey,
  decodeEntry,
  encodeEntry,
  encodeLease,
  leaseKey,
  logKey,
  placeOf,
} from './log-record.ts';
import type { LogBatch, LogEntry, RevisionLog } from './revision-log.ts';
import type { KeyValue, Revision } from './store.ts';

export type Database = ClassicLevel<Buffer, Buffer>;

type Write = { type: 'put'; key: Buffer; value: Buffer } | { type: 'del'; key: Buffer };

/** How much an iterator reads from LevelDB at a time. The default of 16 KiB holds only a dozen objects. */
export const readAheadBytes = 1 << 20;
/**
 * The size limit for one read of past log entries. If a read reaches the limit in the middle of a revision,
 * it still returns the rest of that revision.
 */
const maxReadBytes = 8 << 20;
/**
 * The number of log entries that must have been deleted before a LevelDB compaction is requested. Such a
 * compaction is expensive, because it rewrites the old entries that remain.
 */
const worthReclaiming = 10_000;
/**
 * If a write fails while the disk has fewer free bytes than this, the cause is assumed to be a full disk. The
 * threshold is above zero because the disk may no longer be full when the error is handled. A LevelDB
 * compaction writes about 25 MiB at a time. If it fails, LevelDB deletes the unfinished output, which frees
 * that space again.
 */
const fullBytes = 32 << 20;

export interface LevelLogOptions {
  /** The disk space to keep free for LevelDB's own compaction. */
  reserveBytes: number;
  /**
   * Asks the code that opened the LevelDB database to reopen it, which is necessary after a failed write. The
   * log calls this on every later write attempt, but only once the disk has enough free space for reopening.
   */
  onBroken: () => void;
}

export class LevelLog implements RevisionLog {
  readonly #database: Database;
  readonly #directory: string;
  readonly #reserveBytes: number;
  readonly #onBroken: () => void;
  #failure: ApiError | undefined;
  #forgotten = 0;

  constructor(database: Database, directory: string, { reserveBytes, onBroken }: LevelLogOptions) {
    this.#database = database;
    this.#directory = directory;
    this.#reserveBytes = reserveBytes;
    this.#onBroken = onBroken;
  }

  append({ entries, grantedLeases, revokedLeases }: LogBatch): Promise<void> {
    const writes: Write[] = entries.map((entry) => ({
      type: 'put',
      key: logKey(entry),
      value: encodeEntry(entry),
    }));
    for (const lease of grantedLeases) {
      writes.push({ type: 'put', key: leaseKey(lease.id), value: encodeLease(lease) });
    }
    for (const id of revokedLeases) writes.push({ type: 'del', key: leaseKey(id) });
    const grows = entries.some(({ event }) => event.type === 'put');
    return this.#write(writes, {
      sync: true,
      reserveBytes: grows ? this.#reserveBytes : this.#reserveBytes / 4,
    });
  }

  async read(places: readonly LogPosition[]): Promise<(KeyValue | undefined)[]> {
    if (places.length === 0) return [];
    const records = await this.#database.getMany(places.map(logKey));
    return records.map((record, at) => {
      const event = record && decodeEntry(places[at]!, record).event;
      return event?.type === 'put' ? event.kv : undefined;
    });
  }

  async entries(from: Revision, to: Revision): Promise<LogEntry[]> {
    const found: LogEntry[] = [];
    let sizeBytes = 0;
    const range = {
      gte: logKey({ revision: from, sub: 0 }),
      lt: logKey({ revision: to + 1, sub: 0 }),
      highWaterMarkBytes: readAheadBytes,
    };
    for await (const [key, record] of this.#database.iterator(range)) {
      const place = placeOf(key);
      if (sizeBytes > maxReadBytes && place.revision !== found.at(-1)?.revision) break;
      sizeBytes += record.byteLength;
      found.push(decodeEntry(place, record));
    }
    return found;
  }

  markCompacted(revision: Revision): Promise<void> {
    const mark: Write = { type: 'put', key: compactRevisionKey, value: Buffer.from(String(revision)) };
    return this.#write([mark], { sync: true, reserveBytes: this.#reserveBytes / 4 });
  }

  /**
   * Deletes compacted entries from the revision log, without syncing the deletion to disk. If a crash loses
   * the deletion, the entries are deleted again the next time the store is opened.
   */
  forget(places: readonly LogPosition[]): Promise<void> {
    const writes = places.map((place): Write => ({ type: 'del', key: logKey(place) }));
    this.#forgotten += places.length;
    return this.#write(writes, { sync: false, reserveBytes: this.#reserveBytes / 4 });
  }

  /**
   * Tells LevelDB to compact the old part of the revision log, which frees the disk space of deleted entries.
   * LevelDB compacts automatically only in key ranges that receive writes, and new log entries always go at
   * the end.
   */
  async reclaim(upTo: Revision): Promise<void> {
    if (this.#forgotten < worthReclaiming) return;
    this.#forgotten = 0;
    await this.#database.compactRange(
      logKey({ revision: 0, sub: 0 }),
      logKey({ revision: upTo + 1, sub: 0 }),
    );
  }

  async sizeBytes(): Promise<number> {
    const names = await readdir(this.#directory);
    // LevelDB may delete a file at any time, so count a missing file as zero bytes.
    const sizes = names.map((name) =>
      stat(join(this.#directory, name)).then(
        ({ size }) => size,
        () => 0,
      ),
    );
    return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0);
  }

  shortage(): string | undefined {
    if (this.#freeBytes() >= this.#reserveBytes) return undefined;
    const least = `less than ${this.#reserveBytes >> 20} MiB are free`;
    return `the disk that holds ${this.#directory} is full: ${least}`;
  }

  close(): Promise<void> {
    return this.#database.close();
  }

  async #write(
    writes: Write[],
    { sync, reserveBytes }: { sync: boolean; reserveBytes: number },
  ): Promise<void> {
    if (this.#failure) {
      // An earlier write failed, so LevelDB must be reopened before it can take writes again. Ask the code
      // that opened the database to do that, but only once the disk has free space. Reopening can fail on a
      // full disk, whereas the open database still serves reads.
      if (this.#freeBytes() >= fullBytes) this.#onBroken();
      throw this.#failure;
    }
    this.#assertSpace(reserveBytes);
    try {
      await this.#database.batch(writes, { sync });
    } catch (error) {
      this.#failure = this.#explain(error);
      throw this.#failure;
    }
  }

  /**
   * Throws if the disk has less than `reserveBytes` free. Callers pass a smaller reserve for deletes and
   * compaction than for puts. Deletes and compaction free disk space, but they need some space to run.
   */
  #assertSpace(reserveBytes: number): void {
    if (this.#freeBytes() >= reserveBytes) return;
    throw new ApiError('InsufficientStorage', `${this.shortage()}; nothing was written`);
  }

  /**
   * Returns the free disk space. The call is deliberately synchronous, because it runs on every commit. A
   * synchronous call takes a microsecond, whereas an asynchronous call has to go through the thread pool.
   */
  #freeBytes(): number {
    const { bavail, bsize } = statfsSync(this.#directory);
    return bavail * bsize;
  }

  #explain(error: unknown): ApiError {
    const advice = `after a failed write, the store in ${this.#directory} rejects all writes until the API server restarts`;
    if (this.#freeBytes() < fullBytes) {
      return new ApiError('InsufficientStorage', `the disk is full; ${advice}`, {}, error);
    }
    return new ApiError(
      'Timeout',
      `a write to the data store returned an error, so the change may or may not have been saved; ${advice}`,
      {},
      error,
    );
  }
}
