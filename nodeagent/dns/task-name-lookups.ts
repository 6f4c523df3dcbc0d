/**
 * Asks the API server for the task names that no EndpointSlice publishes, when a DNS query needs them (design 0130).
 * Names in use are kept up to date and saved to disk, so they still resolve while the API server is unreachable.
 *
 * Invariant: whatever the queries, the rate of requests and the memory are bounded, and DNS clients take turns (R14).
 */
import { join } from 'node:path';
import type { EndpointSlice } from '../../api/kinds/resources.ts';
import {
  maxKeysPerLookup,
  type NameAnswer,
  type NameAnswers,
  type NameKey,
  taskNamesPath,
} from '../../api/kinds/services/task-names.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { isInRange, parseRange } from '../../lib/ip-address.ts';
import type { Logger } from '../../lib/logger.ts';
import { Loop } from '../../lib/loop.ts';
import { deleteFromGroup, getOrCreate } from '../../lib/maps.ts';
import { readCachedState, writeState } from '../../lib/state-file.ts';
import { type CachedName, NameCache, type SavedName } from './name-cache.ts';

export interface TaskNameLookupsOptions {
  client: Pick<Client, 'raw'>;
  /** The directory that holds the on-disk copy of the names. */
  directory: string;
  logger: Logger;
  clock?: Clock | undefined;
}

const requestsPerSecond = 2;
const burst = 20;
const requestTimeoutMs = 5000;
/** A query for an older answer causes a lookup. */
const freshMs = 2000;
/** A query for an older answer also waits for that lookup. */
const usableMs = 4000;
const refreshEveryMs = 30_000;
const saveEveryMs = 5000;
const inUseMs = 3_600_000;
/** How long a query waits, if it has no answer or an old one. Resolvers commonly retry after 2.5 or 5 seconds. */
const waitMs = { unknown: 2000, old: 750, publicAddress: 100 };
const maxClients = 512;
const maxQueriesPerClient = 128;
/** Takes turns with the DNS clients, to refresh the names in use. */
const refresher = 'agent';
const privateRanges = ['10.0.0.0/8', '100.64.0.0/10', '172.16.0.0/12', '192.168.0.0/16', 'fc00::/7'].map(
  (range) => parseRange(range),
);

interface Waiter {
  key: NameKey;
  finish(): void;
}

export class TaskNameLookups {
  readonly #options: TaskNameLookupsOptions;
  readonly #clock: Clock;
  readonly #file: string;
  readonly #cache = new NameCache();
  readonly #loop: Loop;
  readonly #saving: Loop;
  /** The keys to look up, by DNS client. The first client is next. */
  readonly #queues = new Map<string, Set<NameKey>>();
  readonly #waiters = new Map<string, Set<Waiter>>();
  #nextRequestMs = Number.NEGATIVE_INFINITY;
  #nextRefreshMs = Number.NEGATIVE_INFINITY;
  #savedChanges = 0;
  #isSavingPaused = false;
  #isFailing = false;

  constructor(options: TaskNameLookupsOptions) {
    const { directory, logger, clock = systemClock } = options;
    this.#options = options;
    this.#clock = clock;
    this.#file = join(directory, 'task-names.json');
    this.#loop = new Loop({
      name: 'task-names',
      step: (signal) => this.#step(signal),
      intervalMs: inUseMs,
      backoff: { baseMs: 500, maxMs: 5000 },
      clock,
      logger,
    });
    this.#saving = new Loop({
      name: 'task-names-copy',
      step: () => this.#save(),
      intervalMs: inUseMs,
      clock,
      logger,
    });
  }

  async start(): Promise<void> {
    const { names = [] } = (await readCachedState<{ names?: SavedName[] }>(this.#file)) ?? {};
    const usedMs = this.#clock.monotonicMs();
    for (const name of names) this.#cache.set({ ...name, usedMs, confirmedMs: Number.NEGATIVE_INFINITY });
    this.#savedChanges = this.#cache.changes;
    this.#loop.start();
    this.#saving.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#saving.stop()]);
    this.#release(() => true);
    await this.#save();
  }

  /** Returns the last answer for the key, or undefined if there is none. */
  slicesFor(key: NameKey): EndpointSlice[] | undefined {
    return this.#cache.get(key)?.slices;
  }

  /** Resolves when the answer for the key is recent, or the query of `client` can wait no longer. Never rejects. */
  async lookUp(key: NameKey, client: string): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    this.#cache.use(key, client, nowMs);
    const known = this.#cache.get(key);
    if (known && nowMs - known.confirmedMs < freshMs) return;
    const wasIdle = this.#queues.size === 0;
    if (!addWithinLimits(this.#queues, client, key)) return;
    // With a queue, the loop is busy or pausing, and must not be hurried.
    if (wasIdle) this.#loop.wake();
    const limitMs = this.#waitLimitMs(key, known);
    if (limitMs > 0) await this.#wait(key, client, limitMs);
  }

  #waitLimitMs(key: NameKey, known: CachedName | undefined): number {
    const [type, address = ''] = key.split('/');
    if (this.#isFailing && (known || type === 'address')) return 0;
    if (known?.slices.length)
      return this.#clock.monotonicMs() - known.confirmedMs < usableMs ? 0 : waitMs.old;
    // Servers look up the addresses of their visitors, which rarely belong to tasks.
    if (type === 'address' && !privateRanges.some((range) => isInRange(range, address)))
      return waitMs.publicAddress;
    return known || type === 'address' ? waitMs.old : waitMs.unknown;
  }

  #wait(key: NameKey, client: string, limitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        deleteFromGroup(this.#waiters, client, waiter);
        resolve();
      };
      const waiter: Waiter = { key, finish };
      const timer = this.#clock.after(limitMs, finish);
      if (!addWithinLimits(this.#waiters, client, waiter)) finish();
    });
  }

  #release(isDone: (key: NameKey) => boolean): void {
    for (const waiters of this.#waiters.values())
      for (const { key, finish } of waiters) if (isDone(key)) finish();
  }

  async #step(signal: AbortSignal): Promise<number | undefined> {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#nextRequestMs) return this.#nextRequestMs - nowMs;
    if (nowMs >= this.#nextRefreshMs && !this.#isFailing) this.#refreshNamesInUse(nowMs);
    if (this.#queues.size > 0) {
      const intervalMs = 1000 / requestsPerSecond;
      this.#nextRequestMs = Math.max(this.#nextRequestMs, nowMs - (burst - 1) * intervalMs) + intervalMs;
      await this.#lookUpBatch(signal);
    }
    if (!this.#isSavingPaused && this.#cache.changes !== this.#savedChanges) this.#saving.wake();
    if (this.#queues.size > 0) return 0;
    return this.#cache.existing().length > 0 ? Math.max(0, this.#nextRefreshMs - nowMs) : undefined;
  }

  /** A program may resolve a name only when it reconnects, and should then get a recent answer even in an outage. */
  #refreshNamesInUse(nowMs: number): void {
    this.#nextRefreshMs = nowMs + refreshEveryMs;
    for (const { key, usedMs } of this.#cache.existing()) {
      if (nowMs - usedMs > inUseMs) this.#cache.delete(key);
    }
    if (this.#queues.has(refresher)) return;
    const keys = this.#cache.existing().map(({ key }) => key);
    if (keys.length > 0) this.#queues.set(refresher, new Set(keys));
  }

  async #lookUpBatch(signal: AbortSignal): Promise<void> {
    const batch = this.#nextBatch();
    const answers = await this.#request([...batch.keys()], signal).catch((error: unknown) => {
      this.#isFailing = true;
      this.#release((key) => this.#waitLimitMs(key, this.#cache.get(key)) === 0);
      throw error;
    });
    this.#isFailing = false;
    const answered = new Set<NameKey>();
    for (const answer of answers) {
      const client = batch.get(answer.key);
      if (client === undefined || !this.#store(answer, client)) continue;
      answered.add(answer.key);
      for (const each of this.#queues.keys()) deleteFromGroup(this.#queues, each, answer.key);
      // The client has had its turn, and goes last.
      const rest = this.#queues.get(client);
      if (rest && this.#queues.delete(client)) this.#queues.set(client, rest);
    }
    this.#release((key) => answered.has(key));
  }

  /** Takes one key from each client in turn. Returns the client of each key. */
  #nextBatch(): Map<NameKey, string> {
    const batch = new Map<NameKey, string>();
    const turns = [...this.#queues].map(([client, keys]) => ({ client, keys: keys.values() }));
    for (const turn of turns) {
      const { done, value: key } = turn.keys.next();
      if (done) continue;
      if (!batch.has(key)) batch.set(key, turn.client);
      if (batch.size === maxKeysPerLookup) break;
      turns.push(turn);
    }
    return batch;
  }

  async #request(keys: readonly NameKey[], signal: AbortSignal): Promise<NameAnswer[]> {
    const query = keys.map((key) => `key=${key}@${this.#cache.get(key)?.version ?? ''}`).join('&');
    const response = await this.#options.client
      .raw(`${taskNamesPath}?${query}`, { signal, deadlineMs: requestTimeoutMs })
      .catch(undefinedIf('Forbidden', 'NotFound'));
    // A server of an earlier release lacks the route, and its cluster has all names in EndpointSlices.
    return (
      (response as NameAnswers | undefined)?.answers ?? keys.map((key) => ({ key, version: '', slices: [] }))
    );
  }

  /** Returns false if the answer only confirms an entry that has been evicted since the request. */
  #store({ key, version, slices }: NameAnswer, client: string): boolean {
    const confirmedMs = this.#clock.monotonicMs();
    const known = this.#cache.get(key);
    const { holder, usedMs } = known?.slices.length ? known : { holder: client, usedMs: confirmedMs };
    if (slices) this.#cache.set({ key, version, slices, holder, usedMs, confirmedMs });
    else if (known) known.confirmedMs = confirmedMs;
    return slices !== undefined || known !== undefined;
  }

  /** Returns the pause after a write, so that a burst of changes causes only one more. */
  async #save(): Promise<number | undefined> {
    const { changes } = this.#cache;
    this.#isSavingPaused = changes !== this.#savedChanges;
    if (!this.#isSavingPaused) return undefined;
    const names = this.#cache
      .existing()
      .map(({ key, version, slices, holder }): SavedName => ({ key, version, slices, holder }));
    try {
      await writeState(this.#file, { names }, { mode: 0o600 });
      this.#savedChanges = changes;
    } catch (error) {
      this.#options.logger.warn({ err: error }, 'failed to save the task DNS names that are in use');
    }
    return saveEveryMs;
  }
}

/** Returns whether the client's group has the member afterwards. */
function addWithinLimits<T>(groups: Map<string, Set<T>>, client: string, member: T): boolean {
  if (!groups.has(client) && groups.size >= maxClients) return false;
  const group = getOrCreate(groups, client, () => new Set<T>());
  if (group.size < maxQueriesPerClient) group.add(member);
  return group.has(member);
}
