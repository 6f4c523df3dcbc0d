/**
 * Implements the Store interface on etcd, for production and high availability.
 *
 * Linearizable reads and transactions map directly to the corresponding etcd calls. This is the only code
 * that handles etcd's key prefixes, string-encoded int64 values, paging and error codes. If the response to a
 * write is lost, the write fails with Timeout and is never resent.
 */

import { type CallOptions, setLogger } from '@grpc/grpc-js';
import type { Etcd3, IRangeRequest, IRangeResponse, IRequestOp, IWatchRequest, IWatchResponse } from 'etcd3';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Loop } from '../../lib/loop.ts';
import { poll } from '../../lib/poll.ts';
import { type Random, systemRandom } from '../../lib/random.ts';
import { ApiError, hasReason, undefinedIfNotFound } from '../meta/api-error.ts';
import type { EtcdTls } from './etcd-client-options.ts';
import { KeySpace } from './etcd-codec.ts';
import { diskShortage } from './etcd-disk.ts';
import { EtcdEndpoints } from './etcd-endpoints.ts';
import { EtcdLeaseStream } from './etcd-lease-stream.ts';
import { EtcdWatch } from './etcd-watch.ts';
import { newLeaseId } from './lease-table.ts';
import { startCompaction } from './periodic-compaction.ts';
import type {
  KeyValue,
  ListOptions,
  ListResult,
  Operation,
  Revision,
  Store,
  StoreStatus,
  Transaction,
  TransactionResult,
  Watch,
  WatchHandler,
} from './store.ts';
import { expired, futureRevision, storeClosed } from './store-errors.ts';
import { checkTransaction } from './transaction-check.ts';

export interface EtcdOptions {
  /** The `host:port` of each etcd member. */
  endpoints: readonly string[];
  clock: Clock;
  logger: Logger;
  random?: Random;
  /** Prepended to every key, so that several clusters can share one etcd. Default `/gantry/`. */
  prefix?: string;
  tls?: EtcdTls;
  /** The timeout for each request to etcd, in milliseconds. Defaults to 2000. */
  deadlineMs?: number;
  /**
   * The compaction interval. Compaction is disabled by default. It affects the whole etcd cluster, so enable
   * it only if this store owns the etcd cluster.
   */
  compactEverySeconds?: number;
  /**
   * The data directory of the local etcd member, if the API server manages etcd. Puts are rejected while the
   * disk that holds this directory is full.
   */
  dataDirectory?: string | undefined;
  /** Advice for the administrator, added to errors when etcd does not respond. */
  outageAdvice?: string | undefined;
}

/** etcd's default limit on operations per transaction (--max-txn-ops). */
const defaultMaxOperations = 128;
/**
 * The maximum number of keys in one page of a list. Smaller pages are inefficient: in measurements, pages of
 * 500 keys made a list three times as expensive. Much larger pages may miss the request deadline.
 */
const pageSize = 2000;
/** The approximate size limit of a list page, so that pages of large values still meet the deadline. */
const pageBytes = 16 * 1024 * 1024;
const firstPageSize = 64;
/** How many times to check for a NOSPACE alarm after etcd rejects a write. */
const alarmTimeoutMs = 1000;
const alarmPauseMs = 50;

export class EtcdStore implements Store {
  readonly #endpoints: EtcdEndpoints;
  readonly #keys: KeySpace;
  readonly #leases: EtcdLeaseStream;
  readonly #watches = new Set<EtcdWatch>();
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #random: Random;
  readonly #dataDirectory: string | undefined;
  readonly #compaction: Loop | undefined;
  /** The highest compact revision observed so far. */
  #compactRevision: Revision = 0;

  constructor(options: EtcdOptions) {
    const { clock, logger, random = systemRandom, prefix = '/gantry/', compactEverySeconds = 0 } = options;
    // Send gRPC's log messages to the logger. By default, gRPC writes them to stderr as plain text.
    setLogger({
      error: (problem: unknown) =>
        logger.warn({ problem }, 'gRPC reported a problem with an etcd connection'),
    });
    this.#dataDirectory = options.dataDirectory;
    const explainOutage = (): string | undefined =>
      diskShortage(options.dataDirectory) ?? options.outageAdvice;
    this.#endpoints = new EtcdEndpoints({ ...options, explainOutage });
    this.#keys = new KeySpace(prefix);
    this.#leases = new EtcdLeaseStream(this.#endpoints, clock);
    this.#clock = clock;
    this.#logger = logger;
    this.#random = random;
    if (compactEverySeconds > 0) {
      this.#compaction = startCompaction(this, { everySeconds: compactEverySeconds, clock, logger });
    }
  }

  async get(
    key: string,
    { revision }: { revision?: Revision } = {},
  ): Promise<{ revision: Revision; kv: KeyValue | undefined }> {
    const { header, kvs } = await this.#range({ key: this.#keys.key(key) }, revision);
    const [kv] = kvs;
    return { revision: revision ?? Number(header.revision), kv: kv && this.#keys.keyValue(kv) };
  }

  /**
   * Lists the keys under a prefix. A large result is read in pages, and every page is read at the same
   * revision as the first page.
   */
  async list(prefix: string, options: ListOptions = {}): Promise<ListResult> {
    const { limit = Number.POSITIVE_INFINITY, keysOnly = false } = options;
    let { revision, after } = options;
    const items: KeyValue[] = [];
    let count: number | undefined;
    for (let size = keysOnly ? pageSize : firstPageSize; ;) {
      const wanted = Math.min(size, limit - items.length);
      const page = await this.#range(
        { ...this.#keys.range(prefix, after), limit: wanted, keys_only: keysOnly },
        revision,
      );
      revision ??= Number(page.header.revision);
      count ??= Number(page.count);
      for (const kv of page.kvs) items.push(this.#keys.keyValue(kv));
      if (!page.more || items.length >= limit) return { revision, items, more: page.more, count };
      after = items.at(-1)!.key;
      const bytes = page.kvs.reduce((sum, { value }) => sum + value.length, 0);
      size = Math.ceil(Math.min(pageSize, size * 8, (pageBytes * page.kvs.length) / Math.max(bytes, 1)));
    }
  }

  async transact(transaction: Transaction): Promise<TransactionResult> {
    checkTransaction(transaction);
    const diskFull = diskShortage(this.#dataDirectory);
    // Reject puts while the disk of this machine's etcd member is full. Use ServiceUnavailable (503) rather
    // than InsufficientStorage, because clients try another API server only after a 503, and that server's
    // machine may have free space.
    if (diskFull && transaction.operations.some(({ type }) => type === 'put'))
      throw new ApiError('ServiceUnavailable', diskFull);
    const keys = transaction.compares.map(({ key }) => this.#keys.key(key));
    const request = {
      compare: transaction.compares.map(({ modRevision }, at) => ({
        key: keys[at]!,
        target: 'Mod' as const,
        result: 'Equal' as const,
        mod_revision: modRevision,
      })),
      success: transaction.operations.map((operation) => this.#requestOf(operation)),
      failure: keys.map((key) => ({ request_range: { key } })),
    };
    const answer = await this.#endpoints
      .write((client, options) => client.kv.txn(request, options))
      .catch(async (error: unknown) => {
        const shortage =
          hasReason(error, 'InsufficientStorage') && (await this.#shortageSoon().catch(() => ''));
        if (shortage) throw new ApiError('InsufficientStorage', shortage, {}, error);
        throw tooLarge(error, Math.max(request.compare.length, request.success.length));
      });
    const revision = Number(answer.header.revision);
    if (answer.succeeded) return { succeeded: true, revision };
    const current = answer.responses.map(
      ({ response_range: { kvs } }) => kvs[0] && this.#keys.keyValue(kvs[0]),
    );
    return { succeeded: false, revision, current };
  }

  watch(prefix: string, fromRevision: Revision, handler: WatchHandler): Watch {
    const watch: EtcdWatch = new EtcdWatch({
      endpoints: this.#endpoints,
      keys: this.#keys,
      prefix,
      fromRevision,
      handler: {
        onEvents: (events, revision) => handler.onEvents(events, revision),
        onError: (error) => {
          this.#watches.delete(watch);
          handler.onError(error);
        },
      },
      clock: this.#clock,
      logger: this.#logger,
    });
    this.#watches.add(watch);
    return {
      cancel: () => {
        this.#watches.delete(watch);
        watch.cancel();
      },
    };
  }

  async grantLease(ttlSeconds: number): Promise<number> {
    const id = newLeaseId(this.#random);
    await this.#endpoints.write((client, options) =>
      client.leaseClient.leaseGrant({ ID: String(id), TTL: String(ttlSeconds) }, options),
    );
    return id;
  }

  keepLeaseAlive(leaseId: number): Promise<boolean> {
    return this.#leases.keepAlive(leaseId);
  }

  async revokeLease(leaseId: number): Promise<void> {
    await this.#endpoints
      .write((client, options) => client.leaseClient.leaseRevoke({ ID: String(leaseId) }, options))
      .catch(undefinedIfNotFound);
  }

  async compact(revision: Revision): Promise<void> {
    try {
      // Compaction is idempotent, so it can be retried like a read.
      await this.#endpoints.read((client, options) =>
        client.kv.compact({ revision: String(revision) }, options),
      );
    } catch (error) {
      if (!hasReason(error, 'Expired')) throw error;
      const current = await this.#currentRevision();
      if (revision > current) throw futureRevision(revision, current);
    }
    this.#compactRevision = Math.max(this.#compactRevision, revision);
  }

  async status(): Promise<StoreStatus> {
    const [revision, compactRevision, { dbSize }] = await Promise.all([
      this.#currentRevision(),
      this.#findCompactRevision(),
      this.#endpoints.read((client, options) => client.maintenance.status(options)),
    ]);
    return { revision, compactRevision, sizeBytes: Number(dbSize) };
  }

  /**
   * Returns an explanatory message if writes are being rejected for lack of space, and undefined otherwise.
   * etcd raises its NOSPACE alarm when the database reaches `--quota-backend-bytes`. The alarm stays active
   * until it is disarmed.
   */
  async shortage(): Promise<string | undefined> {
    const diskFull = diskShortage(this.#dataDirectory);
    if (diskFull) return diskFull;
    const { alarms } = await this.#endpoints.read((client, options) =>
      client.maintenance.alarm({ action: 'Get' }, options),
    );
    if (!alarms.some(({ alarm }) => alarm === 'Nospace')) return undefined;
    if (this.#dataDirectory !== undefined)
      return 'etcd has reached its storage quota and accepts no writes. The API server will compact and defragment it within a minute. If this message persists, delete objects that have no finalizers or grace period, such as ConfigMaps and Secrets (to delete jobs, use --cascade=background)';
    const remedy = `'etcdctl compact ${await this.#currentRevision()}', 'etcdctl defrag' and 'etcdctl alarm disarm'`;
    return `etcd has reached its storage quota and accepts no writes: delete objects that can be removed immediately (no finalizers or grace period), such as ConfigMaps and Secrets, then run ${remedy}`;
  }

  /**
   * Checks repeatedly, for a short time, whether etcd has raised its NOSPACE alarm. A single check is not
   * enough: when a write exceeds etcd's quota, etcd rejects the write first and raises the alarm shortly
   * afterwards.
   */
  #shortageSoon(): Promise<string | undefined> {
    return poll(() => this.shortage(), {
      clock: this.#clock,
      intervalMs: alarmPauseMs,
      timeoutMs: alarmTimeoutMs,
    });
  }

  async close(): Promise<void> {
    await this.#compaction?.stop();
    for (const watch of [...this.#watches]) watch.fail(storeClosed());
    this.#leases.close();
    this.#endpoints.close();
  }

  async #range(request: IRangeRequest, revision: Revision | undefined): Promise<IRangeResponse> {
    const full = revision === undefined ? request : { ...request, revision: String(revision) };
    try {
      return await this.#endpoints.read((client, options) => client.kv.range(full, options));
    } catch (error) {
      if (revision === undefined || !hasReason(error, 'Expired')) throw error;
      // etcd returns the same status code for a compacted revision and for a future revision. Read the
      // current revision to tell the two cases apart.
      const current = await this.#currentRevision();
      if (revision > current) throw futureRevision(revision, current);
      throw expired(revision, await this.#findCompactRevision());
    }
  }

  #requestOf(operation: Operation): IRequestOp {
    const key = this.#keys.key(operation.key);
    if (operation.type === 'delete') return { request_delete_range: { key } };
    return { request_put: { key, value: operation.value, lease: operation.leaseId ?? 0 } };
  }

  /**
   * A key to use in requests that concern the whole store, such as reading the current revision. The key is
   * under the store's prefix, because this client's etcd role may not have permission for other keys.
   */
  get #anyKey(): Buffer {
    return this.#keys.range('').key;
  }

  async #currentRevision(): Promise<Revision> {
    const { header } = await this.#endpoints.read((client, options) =>
      client.kv.range({ key: this.#anyKey, count_only: true }, options),
    );
    return Number(header.revision);
  }

  /**
   * Finds the revision up to which etcd has compacted its history. etcd has no API for this, so the method
   * uses two steps. It first reads at an old revision, which etcd rejects if that revision has been
   * compacted. It then starts a watch at that revision. etcd cancels the watch and reports the compact
   * revision.
   */
  async #findCompactRevision(): Promise<Revision> {
    const known = Math.max(1, this.#compactRevision);
    const probe = { key: this.#anyKey, revision: String(known) };
    try {
      await this.#endpoints.read((client, options) => client.kv.range(probe, options));
    } catch (error) {
      if (!hasReason(error, 'Expired')) throw error;
      const stream = await this.#endpoints.openStream((client, options) =>
        compactRevisionBeyond(probe, client, { ...options, deadline: this.#endpoints.deadline() }),
      );
      this.#compactRevision = Math.max(this.#compactRevision, stream);
    }
    return this.#compactRevision;
  }
}

/**
 * Returns etcd's compact revision. To obtain it, starts a watch at a revision that is already compacted. etcd
 * cancels that watch and includes the compact revision in its response. Returns 0 if the stream fails.
 */
async function compactRevisionBeyond(
  { key, revision }: { key: Buffer; revision: string },
  client: Etcd3,
  options: CallOptions,
): Promise<Revision> {
  const stream = await client.watchClient.watch(options);
  const request: IWatchRequest = { create_request: { key, start_revision: revision } };
  return new Promise((resolve) => {
    stream.on('data', ({ canceled, compact_revision }: IWatchResponse) => {
      if (!canceled) return;
      resolve(Number(compact_revision));
      stream.cancel();
    });
    stream.on('error', () => resolve(0));
    stream.on('end', () => resolve(0));
    stream.write(request);
  });
}

/**
 * Adds advice to the error for exceeding etcd's limit on operations per transaction. Returns other errors
 * unchanged.
 */
function tooLarge(error: unknown, operations: number): unknown {
  if (operations <= defaultMaxOperations || !hasReason(error, 'BadRequest')) return error;
  const message = `etcd rejected a transaction of ${operations} operations; start etcd with --max-txn-ops=10000`;
  return new ApiError('BadRequest', message, {}, error);
}
