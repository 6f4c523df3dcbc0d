/**
 * The watch cache holds everything under /registry in memory, grouped by kind and updated by a single store
 * watch. The API server serves reads from it once it has reached the required revision.
 *
 * Invariant: the cache equals the store's state at `revision`, and events at or before that revision are
 * ignored. If the watch breaks or the store's revision decreases, the cache relists and all watches end with
 * 410. The same happens after a restore, so clients never see a partial restore.
 */

import type { Clock, Timer } from '../../../lib/clock.ts';
import { addToGroup } from '../../../lib/group-by.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { ownBuffer } from '../../../lib/own-buffer.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { KeyValue, Revision, Store, StoreEvent, Watch } from '../../store/store.ts';
import { CachedObject } from '../objects/cached-object.ts';
import {
  kindId,
  parseStoreKey,
  progressKey,
  registryPrefix,
  restoringKey,
  storeKey,
} from '../objects/keys.ts';
import { auditPage } from './cache-audit.ts';
import { expireEventsEveryMs, KindCache } from './kind-cache.ts';
import { NamespaceSizes } from './namespace-sizes.ts';

/** How long a read waits for the cache to reach a revision before it fails with 504. */
const freshnessTimeoutMs = 3000;
const nudgeAfterMs = 50;
/**
 * The number of keys per page when listing the store. For every page, etcd scans all remaining keys, so a few
 * large pages are faster than many small ones. With 500 keys per page, listing 60,000 keys would take twice
 * as long.
 */
const listPage = 5000;
const auditIntervalMs = 5 * 60_000;
const auditPageIntervalMs = 30_000;

interface Waiter {
  revision: Revision;
  resolve: () => void;
  timer: Timer;
}

/**
 * Returns the error for a request whose resourceVersion is newer than any that this server has seen. The
 * error has the cause ResourceVersionTooLarge, which tells clients to retry.
 */
export function tooLargeVersion(message: string): ApiError {
  return new ApiError('Timeout', message, {
    causes: [
      {
        field: 'resourceVersion',
        message: 'Too large resource version',
        reason: 'ResourceVersionTooLarge',
      },
    ],
    retryAfterSeconds: 1,
  });
}

export class WatchCache {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #kinds = new Map<string, KindCache>();
  readonly #computed = new Map<string, KindCache>();
  /**
   * The stored allocation record of each node. An allocation record lists the tasks that are bound to the
   * node.
   */
  readonly #allocations = new Map<string, KeyValue>();
  #revision: Revision = 0;
  #fillRevision: Revision = 0;
  /** The time at which the cache last started to list all objects from the store, on the monotonic clock. */
  #fillMs = 0;
  #watch: Watch | undefined;
  #broken: Promise<void> = Promise.resolve();
  #reportBreak: () => void = () => {};
  readonly #waiters = new Set<Waiter>();
  #nudging = false;
  #probeRunning: Promise<unknown> | undefined;
  #probeQueued: Promise<Revision> | undefined;
  readonly #loops: Loop[];
  #firstFill: Promise<void>;
  #reportFill: () => void = () => {};
  readonly namespaceSizes = new NamespaceSizes();
  synced = false;
  /**
   * Whether any API server is restoring a backup. If so, the cache holds the state from before the restore
   * and must not be used.
   */
  isRestoring = false;
  /**
   * The objects that this server has written but whose watch events have not arrived yet, keyed by store key.
   * When an event arrives, the cache reuses the object from this map instead of decoding it again.
   */
  readonly #written = new Map<string, CachedObject>();
  /**
   * The number of cached objects that the consistency check found to differ from the store. Should always be
   * 0.
   */
  driftTotal = 0;
  /** The last key that the current pass of the audit has compared. */
  #audited: string | undefined;

  constructor(options: { store: Store; clock: Clock; logger: Logger }) {
    this.#store = options.store;
    this.#clock = options.clock;
    this.#logger = options.logger;
    const { clock, logger } = options;
    this.#firstFill = new Promise((resolve) => {
      this.#reportFill = resolve;
    });
    this.#loops = [
      new Loop({
        name: 'watch-cache-fill',
        step: (signal) => this.#fillAndFollow(signal),
        intervalMs: 100,
        clock,
        logger,
      }),
      new Loop({
        name: 'watch-cache-expiry',
        step: async () => {
          for (const cache of [...this.#kinds.values(), ...this.#computed.values()]) cache.expireEvents();
        },
        intervalMs: expireEventsEveryMs,
        clock,
        logger,
      }),
      new Loop({
        name: 'watch-cache-audit',
        step: async (signal) => {
          await this.#audit(signal);
          return this.#audited === undefined ? auditIntervalMs : auditPageIntervalMs;
        },
        intervalMs: auditIntervalMs,
        clock,
        logger,
      }),
    ];
  }

  /** The store revision that the cache reflects. */
  get revision(): Revision {
    return this.#revision;
  }

  /** Resolves when the cache is filled. */
  async start(): Promise<void> {
    for (const loop of this.#loops) loop.start();
    await this.#firstFill;
  }

  async stop(): Promise<void> {
    this.#watch?.cancel();
    this.#reportBreak();
    await Promise.all(this.#loops.map((loop) => loop.stop()));
  }

  kind(kind: Parameters<typeof kindId>[0]): KindCache {
    const id = kindId(kind);
    return this.#computed.get(id) ?? this.#kindById(id);
  }

  /** Whether the object is terminating. Returns false during a restore, because that can cancel the deletion. */
  isTerminating(kind: Parameters<typeof kindId>[0], key: string): boolean {
    return !this.isRestoring && this.kind(kind).get(key)?.terminating === true;
  }

  /**
   * Registers the cache of a kind whose objects are computed from other objects instead of being stored, such
   * as Endpoints. The caller must keep that cache up to date.
   */
  addComputed(kind: Parameters<typeof kindId>[0], objects: KindCache): void {
    this.#computed.set(kindId(kind), objects);
  }

  isComputed(kind: Parameters<typeof kindId>[0]): boolean {
    return this.#computed.has(kindId(kind));
  }

  /** Returns the stored objects of a kind, without the computed ones. */
  stored(kind: Parameters<typeof kindId>[0]): KindCache {
    return this.#kindById(kindId(kind));
  }

  /** Returns whether an object of any kind is stored in the namespace. */
  hasObjectsIn(namespace: string): boolean {
    return [...this.#kinds.values()].some((cache) => !cache.list({ namespace }).next().done);
  }

  /** Yields a pair for each kind: its ID (`group/plural`) and its number of cached objects. */
  *sizes(): Generator<[kindId: string, size: number]> {
    for (const [id, cache] of this.#kinds) yield [id, cache.size];
  }

  /**
   * Builds the cache's representation of an object that this API server has just written, and returns it. The
   * object is set aside until the store's watch event for the write arrives, so that the cache does not have
   * to decode it a second time. Readers of the cache see the object only after that event. With an in-process
   * store, the event arrives before this call.
   */
  wrote(
    kind: Parameters<typeof storeKey>[0],
    key: string,
    stored: Pick<KeyValue, 'value' | 'modRevision'>,
  ): CachedObject {
    const shown = this.kind(kind).get(key);
    if (shown?.revision === stored.modRevision) return shown;
    const object = CachedObject.fromStore(key, stored);
    if (object.revision > this.#revision) this.#written.set(storeKey(kind, key), object);
    return object;
  }

  /**
   * Returns whether a client's resourceVersion was issued before the store was restored from a backup.
   * `heldMs` is how long ago the client received it.
   *
   * For example, a client received revision 900 ten minutes ago, but the store was only at revision 700 when
   * this cache loaded it five minutes ago. The store's revision has gone backward, which indicates a restore.
   */
  predatesRestore(revision: Revision, heldMs: number): boolean {
    return revision > this.#fillRevision && heldMs > this.#clock.monotonicMs() - this.#fillMs;
  }

  allocation(node: string): KeyValue | undefined {
    return this.#allocations.get(node);
  }

  /**
   * Waits until the cache includes every write that the store acknowledged before this call. Resolves with
   * the cache's revision.
   */
  async waitUntilCurrent(): Promise<Revision> {
    const revision = await this.#currentRevision();
    if (this.#revision < revision) {
      const nudge = this.#clock.after(nudgeAfterMs, () => void this.#nudge());
      await this.waitFor(revision).finally(() => nudge.cancel());
    }
    return this.#revision;
  }

  /** Waits until the cache has reached `revision`. Rejects with ApiError Timeout if that takes too long. */
  waitFor(revision: Revision): Promise<void> {
    if (this.#revision >= revision) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const timer = this.#clock.after(freshnessTimeoutMs, () => {
        this.#waiters.delete(waiter);
        reject(tooLargeVersion(`Too large resource version: ${revision}, current: ${this.#revision}`));
      });
      const waiter = { revision, resolve, timer };
      this.#waiters.add(waiter);
    });
  }

  /**
   * Writes a dummy key, so that the cache receives an event and advances to the store's current revision.
   * This is needed if other programs share the etcd cluster. Their writes raise etcd's revision without
   * producing any event under Gantry's key prefix.
   */
  async #nudge(): Promise<void> {
    if (this.#nudging) return;
    this.#nudging = true;
    try {
      const operation = { type: 'put', key: progressKey, value: Buffer.alloc(0) } as const;
      await this.#store.transact({ compares: [], operations: [operation] });
    } catch (error) {
      this.#logger.debug(
        { err: error },
        "failed to write the marker key that advances the watch cache to the data store's latest revision; reads that wait for that revision may be delayed",
      );
    } finally {
      this.#nudging = false;
    }
  }

  /**
   * Reads the store's current revision. Only one read is in flight at a time. Callers that arrive during a
   * read wait for it to finish, and then share a single new read.
   */
  #currentRevision(): Promise<Revision> {
    this.#probeQueued ??= this.#probeAfter(this.#probeRunning);
    return this.#probeQueued;
  }

  async #probeAfter(running: Promise<unknown> | undefined): Promise<Revision> {
    await running?.catch(() => {});
    const seenBefore = this.#revision;
    const probe = this.#store.get(`${registryPrefix}current`);
    this.#probeRunning = probe;
    this.#probeQueued = undefined;
    const { revision } = await probe;
    if (revision < seenBefore) {
      this.#logger.error(
        { revision, seenBefore },
        "the data store's revision decreased, as happens after a restore from backup; reloading all objects into the watch cache",
      );
      this.#reportBreak();
      throw new ApiError('ServiceUnavailable', 'the store was restored to an older state; try again');
    }
    return revision;
  }

  /** Lists all objects in the store, then applies watch events to the cache until the watch fails. */
  async #fillAndFollow(signal: AbortSignal): Promise<void> {
    const revision = await this.#fill();
    if (signal.aborted) return;
    this.#broken = new Promise((resolve) => {
      this.#reportBreak = resolve;
    });
    this.#watch = this.#store.watch(registryPrefix, revision + 1, {
      onEvents: (events, last) => this.#apply(events, last),
      onProgress: (last) => this.#apply([], last),
      onError: (error) => {
        if (!signal.aborted)
          this.#logger.warn(
            { err: error },
            "the API server's watch on its data store ended; reloading all objects into the watch cache",
          );
        this.#reportBreak();
      },
    });
    this.synced = true;
    this.#reportFill();
    await this.#broken;
    this.#watch.cancel();
  }

  async #fill(): Promise<Revision> {
    const objects = new Map<string, CachedObject[]>();
    const allocations: [string, KeyValue][] = [];
    const beganMs = this.#clock.monotonicMs();
    const revision = await this.#listAll((kv) => {
      if (kv.key === restoringKey)
        throw new ApiError(
          'ServiceUnavailable',
          'the cluster is being restored from a backup; try again when the restore has finished',
        );
      const parsed = parseStoreKey(kv.key);
      if (parsed.type === 'allocation') allocations.push([parsed.node, kv]);
      if (parsed.type !== 'object') return;
      addToGroup(objects, parsed.kindId, CachedObject.fromStore(parsed.key, kv));
    });
    this.isRestoring = false;
    this.#revision = this.#fillRevision = revision;
    this.#fillMs = beganMs;
    this.#allocations.clear();
    this.#written.clear();
    this.namespaceSizes.clear();
    for (const [node, kv] of allocations) this.#allocations.set(node, kv);
    for (const id of new Set([...this.#kinds.keys(), ...objects.keys()])) {
      this.#kindById(id).reset(objects.get(id) ?? [], revision);
    }
    this.#wakeWaiters();
    return revision;
  }

  /**
   * Calls `visit` for every store key under /registry, reading all pages at the same revision. Returns that
   * revision.
   */
  async #listAll(visit: (kv: KeyValue) => void): Promise<Revision> {
    let page = await this.#store.list(registryPrefix, { limit: listPage });
    const { revision } = page;
    for (;;) {
      for (const kv of page.items) visit(kv);
      const last = page.items.at(-1);
      if (!page.more || !last) return revision;
      page = await this.#store.list(registryPrefix, { limit: listPage, revision, after: last.key });
    }
  }

  #apply(events: StoreEvent[], last: Revision): void {
    for (const event of events) {
      const revision = event.type === 'put' ? event.kv.modRevision : event.modRevision;
      if ((event.type === 'put' ? event.kv.key : event.key) === restoringKey) this.#follow(event);
      else if (revision > this.#revision && !this.isRestoring) this.#applyOne(event, revision);
    }
    if (this.isRestoring) return;
    this.#revision = Math.max(this.#revision, last);
    this.#wakeWaiters();
  }

  /**
   * Handles an event for the store key that marks a backup restore as in progress. While that key exists, the
   * cache ignores all other events. When the key is deleted, the cache reloads its contents from the store.
   */
  #follow({ type }: StoreEvent): void {
    this.isRestoring = true;
    if (type === 'delete') this.#reportBreak();
  }

  #applyOne(event: StoreEvent, revision: Revision): void {
    const parsed = parseStoreKey(event.type === 'put' ? event.kv.key : event.key);
    if (parsed.type === 'allocation') {
      if (event.type === 'put')
        this.#allocations.set(parsed.node, { ...event.kv, value: ownBuffer(event.kv.value) });
      else this.#allocations.delete(parsed.node);
    }
    if (parsed.type !== 'object') return;
    const cache = this.#kindById(parsed.kindId);
    const previous = cache.get(parsed.key);
    if (event.type === 'put')
      cache.put(this.#takeWritten(event.kv) ?? CachedObject.fromStore(parsed.key, event.kv));
    else cache.remove(parsed.key, revision);
    previous?.release();
  }

  #takeWritten({ key, modRevision }: KeyValue): CachedObject | undefined {
    const written = this.#written.get(key);
    if (!written || written.revision > modRevision) return undefined;
    this.#written.delete(key);
    return written.revision === modRevision ? written : undefined;
  }

  #kindById(id: string): KindCache {
    let cache = this.#kinds.get(id);
    if (!cache) {
      this.#kinds.set(id, (cache = new KindCache(this.#fillRevision)));
      this.namespaceSizes.follow(id, cache);
    }
    return cache;
  }

  #wakeWaiters(): void {
    for (const waiter of this.#waiters) {
      if (waiter.revision > this.#revision) continue;
      this.#waiters.delete(waiter);
      waiter.timer.cancel();
      waiter.resolve();
    }
  }

  /**
   * Compares the cache with the store in the background. Any difference indicates a bug in the store or in
   * the watch cache.
   */
  async #audit(signal: AbortSignal): Promise<void> {
    if (!this.synced || this.isRestoring) return;
    const at = this.#revision;
    const { drift, last } = await auditPage(this.#store, { kinds: this.#kinds, revision: at }, this.#audited);
    this.#audited = last;
    if (drift === 0 || signal.aborted || this.isRestoring) return;
    this.driftTotal += drift;
    this.#logger.error(
      { drift, revision: at },
      'the watch cache differs from the data store; reloading all objects into the cache',
    );
    this.#reportBreak();
  }
}
