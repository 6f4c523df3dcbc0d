/**
 * The durable store embedded in the API server process: a LevelDB directory, with no separate server to
 * install.
 *
 * Opening it reads the whole log and rebuilds the index (measured: 425,000 revisions in 1.4 s). LevelDB's
 * LOCK file limits the directory to one process at a time, except on network file systems.
 */
import { chmod } from 'node:fs/promises';
import { ClassicLevel } from 'classic-level';
import { ownBuffer } from '../../lib/own-buffer.ts';
import { ApiError } from '../meta/api-error.ts';
import { KeyIndex, valueInLog } from './key-index.ts';
import { type Database, LevelLog, readAheadBytes } from './level-log.ts';
import {
  compactRevisionKey,
  currentFormat,
  decodeEntry,
  decodeLease,
  formatKey,
  placeOf,
} from './log-record.ts';
import { type MvccOptions, MvccStore, type Recovered } from './mvcc-store.ts';
import { defaultCompactEverySeconds } from './periodic-compaction.ts';
import type { KeyValue } from './store.ts';
import { eventKey } from './store-event.ts';

export interface EmbeddedOptions extends MvccOptions {
  /** The number of seconds between automatic compactions. Defaults to 300; 0 disables them. */
  compactEverySeconds?: number;
  /**
   * The disk space to keep free. If less space is free, puts fail with InsufficientStorage. Defaults to 32
   * MiB.
   */
  reserveBytes?: number;
  /**
   * After a write has failed, the store rejects all writes until it is reopened. This callback asks the
   * caller to reopen the store. It is called only when there is enough disk space for reopening.
   */
  onBroken?: () => void;
  /** Values under these key prefixes are not held in memory, so every read of them goes to the disk. */
  diskOnlyPrefixes?: readonly string[];
}

const defaultReserveBytes = 32 << 20;

/**
 * Opens the embedded store in `directory`. Throws ApiError ServiceUnavailable if the directory is in use,
 * cannot be opened, or holds data in a different storage format.
 */
export async function openEmbeddedStore(directory: string, options: EmbeddedOptions): Promise<MvccStore> {
  const database: Database = new ClassicLevel<Buffer, Buffer>(directory, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    // LevelDB maps its open files into memory, so a scan would make the whole store resident. These are the
    // lowest values that it accepts, and allow 64 open tables.
    maxOpenFiles: 74,
    maxFileSize: 1 << 20,
  });
  try {
    await database.open();
  } catch (error) {
    throw openingError(directory, error);
  }
  try {
    await makePrivate(directory, options);
    await assertFormat(database, directory);
    const recovered = await recover(database, options);
    const { reserveBytes = defaultReserveBytes, onBroken = () => {} } = options;
    const log = new LevelLog(database, directory, { reserveBytes, onBroken });
    const { compactEverySeconds = defaultCompactEverySeconds } = options;
    return new MvccStore(log, recovered, { ...options, compactEverySeconds });
  } catch (error) {
    await database.close();
    throw error;
  }
}

/**
 * Restricts the store's directory to its owner. LevelDB creates world-readable files, and these files contain
 * the objects of every namespace.
 */
async function makePrivate(directory: string, { logger }: EmbeddedOptions): Promise<void> {
  await chmod(directory, 0o700).catch((error: unknown) =>
    logger.warn(
      { err: error, directory },
      'cannot set mode 0700 on the store directory; other users may be able to read it',
    ),
  );
}

async function assertFormat(database: Database, directory: string): Promise<void> {
  const format = (await database.get(formatKey))?.toString();
  if (format === currentFormat) return;
  if (format !== undefined) {
    throw new ApiError(
      'ServiceUnavailable',
      `the store in ${directory} has format version ${format}, but this build of Gantry supports only version ${currentFormat}`,
    );
  }
  await database.put(formatKey, Buffer.from(currentFormat), { sync: true });
}

/** Returns the form of a key's newest version that stays in memory. */
function retainedForm(kv: KeyValue, diskOnlyPrefixes: readonly string[]): KeyValue {
  if (diskOnlyPrefixes.some((prefix) => kv.key.startsWith(prefix))) return { ...kv, value: valueInLog };
  const value = ownBuffer(kv.value);
  return value === kv.value ? kv : { ...kv, value };
}

async function recover(database: Database, { diskOnlyPrefixes = [] }: EmbeddedOptions): Promise<Recovered> {
  const compactRevision = Number((await database.get(compactRevisionKey)) ?? 0);
  const index = new KeyIndex((kv) => retainedForm(kv, diskOnlyPrefixes));
  // Recover the store's current revision from the log, but never go below the revision of the last
  // compaction. The log's newest entry may be older than the compaction. This happens if the last write was a
  // deletion and the compaction removed its entry.
  let revision = Math.max(1, compactRevision);
  const range = { gte: Buffer.from('L'), lt: Buffer.from('M'), highWaterMarkBytes: readAheadBytes };
  for await (const [key, record] of database.iterator(range)) {
    const { event, ...place } = decodeEntry(placeOf(key), record);
    const kv = event.type === 'put' ? event.kv : undefined;
    index.add(eventKey(event), { ...place, deleted: kv === undefined, kv });
    revision = Math.max(revision, place.revision);
  }
  const leases = (await database.iterator({ gte: Buffer.from('E'), lt: Buffer.from('F') }).all()).map(
    ([key, value]) => decodeLease(key, value),
  );
  return { revision, compactRevision, index, leases };
}

function openingError(directory: string, error: unknown): ApiError {
  const cause = error instanceof Error ? (error.cause as (Error & { code?: string }) | undefined) : undefined;
  const message =
    cause?.code === 'LEVEL_LOCKED'
      ? `the store in ${directory} is in use by another process`
      : `the store in ${directory} cannot be opened: ${cause?.message ?? String(error)}`;
  return new ApiError('ServiceUnavailable', message, {}, error);
}
