/**
 * A reflector keeps a sink (an informer's cache) in sync with one API collection. It lists the collection,
 * watches from the list's resourceVersion, and relists when that version has expired.
 *
 *            ┌────────────── any failure ──────────────┐
 *            ▼                                         │
 *   init ─▶ list ─▶ watch ── closed or stalled ───▶ backoff ─▶ watch from the last version,
 *                                                              or relist if it expired (410)
 *
 * Invariant: only `stop()` ends the reflector. The sink always reflects a version that the server once
 * served, and catches up as soon as the server allows.
 */

import { names } from '../api/kinds/names.ts';
import type { Resource } from '../api/kinds/resources.ts';
import { hasReason } from '../api/meta/api-error.ts';
import type { KubeObject, WatchEvent } from '../api/meta/object-meta.ts';
import { type Clock, sleep, systemClock } from '../lib/clock.ts';
import { LinkedAbort } from '../lib/linked-abort.ts';
import type { Logger } from '../lib/logger.ts';
import { type Backoff, backoffMs, Loop } from '../lib/loop.ts';
import { type Random, systemRandom } from '../lib/random.ts';
import { stderrLogger } from '../lib/stderr-logger.ts';
import { Watchdog } from '../lib/watchdog.ts';
import type { Client, ListParameters } from './client.ts';
import { listAllPages } from './list-pages.ts';
import { reconnectDelayMs, reconnectPeriodMs } from './reconnect-delay.ts';

/** Restricts a list or watch by namespace, label selector or field selector. */
export type Scope = Pick<ListParameters, 'namespace' | 'labelSelector' | 'fieldSelector'>;

export type ObjectEvent<T> = Exclude<WatchEvent<T>, { type: 'BOOKMARK' }>;

export interface ReflectorSink<T> {
  /**
   * Replaces all cached objects with `objects`. `isRestored` is true if the cluster's store was restored from
   * a backup. In that case, the new resourceVersions cannot be compared with earlier ones.
   */
  replace(objects: T[], isRestored: boolean): void;
  apply(event: ObjectEvent<T>): void;
}

export interface ReflectorOptions<T extends KubeObject> {
  client: Client;
  resource: Resource<T>;
  sink: ReflectorSink<T>;
  scope?: Scope;
  /** The number of objects per list request. Defaults to 500. */
  pageSize?: number;
  /**
   * How long a watch may go without an event or bookmark before the reflector restarts it. Defaults to 45 s.
   * That is more than three times the interval at which Gantry's API server sends bookmarks. The default
   * is longer for the agents of a large cluster, which ask for fewer bookmarks.
   */
  stallMs?: number;
  clock?: Clock;
  random?: Random;
  logger?: Logger;
}

export type ReflectorState = 'init' | 'list' | 'watch' | 'backoff' | 'stopped';

/**
 * The minimum duration of a healthy watch. When a healthy watch ends, the reflector restarts it without
 * backoff. A watch that failed before its first event is never healthy, however long it lasted.
 */
const healthyMs = 5_000;
/**
 * The maximum backoff, short enough that the control plane recovers within seconds of an API server restart.
 */
const maxBackoffMs = 5_000;
/**
 * If a request takes this long to fail, the server is assumed to be overloaded, because requests to a stopped
 * server fail immediately. The reflector then backs off for longer, to reduce the load.
 */
const slowFailureMs = 2_000;
const slowBackoff: Backoff = { baseMs: 250, maxMs: 15_000 };
/** The server sends sparse bookmarks every two minutes. */
const sparseStallMs = 200_000;

export class Reflector<T extends KubeObject> {
  state: ReflectorState = 'init';
  /** The numbers of lists and watches started, for metrics. */
  lists = 0;
  watches = 0;
  readonly #options: ReflectorOptions<T>;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #loop: Loop;
  /**
   * The resourceVersion from which the next watch resumes: that of the last list or watch event delivered.
   * Undefined if the reflector must list again first.
   */
  #version: string | undefined;
  #versionMs = 0;
  #isRestored = false;
  /**
   * Makes the reflector back off further and further from an overloaded API server. Counts the requests that
   * took seconds to fail, which suggests overload, because requests to a stopped server fail at once. Resets
   * to 0 when the server sends data.
   */
  #slowFailures = 0;
  /** Whether the last list or watch ended in a way that suggests that its server is gone. */
  #isInterrupted = false;
  /** Whether the reflector has waited to reconnect, and every attempt since then has failed. */
  #hasWaited = false;

  constructor(options: ReflectorOptions<T>) {
    const { clock = systemClock, random = systemRandom, logger = stderrLogger } = options;
    this.#options = options;
    this.#clock = clock;
    this.#random = random;
    this.#loop = new Loop({
      name: `reflector of ${options.resource.plural}`,
      step: (signal) => this.#listAndWatch(signal),
      intervalMs: 1_000,
      backoff: { baseMs: 100, maxMs: maxBackoffMs },
      clock,
      random,
      logger,
    });
  }

  /** The resourceVersion up to which the reflector has delivered changes to its consumer. */
  get resourceVersion(): string | undefined {
    return this.#version;
  }

  start(): void {
    this.#loop.start();
  }

  async stop(): Promise<void> {
    await this.#loop.stop();
    this.state = 'stopped';
  }

  async #listAndWatch(signal: AbortSignal): Promise<number> {
    const delayMs = this.#isInterrupted ? this.#reconnectDelayMs() : 0;
    if (delayMs > 0) await sleep(this.#clock, delayMs, signal);
    signal.throwIfAborted();
    const startMs = this.#clock.monotonicMs();
    try {
      if (this.#version === undefined) await this.#list(signal);
      return await this.#watch(signal);
    } catch (error) {
      this.state = 'backoff';
      if (this.#clock.monotonicMs() - Math.max(startMs, this.#versionMs) >= slowFailureMs)
        await sleep(this.#clock, backoffMs(slowBackoff, ++this.#slowFailures, this.#random), signal);
      // After Expired, skip the delay: the watch was resuming, so it has just waited.
      this.#isInterrupted = !hasReason(error, 'Expired');
      throw error;
    } finally {
      this.state = 'backoff';
    }
  }

  async #list(signal: AbortSignal): Promise<void> {
    const { client, resource, scope, sink, pageSize } = this.#options;
    this.state = 'list';
    this.lists++;
    const { items, metadata } = await listAllPages(client, resource, { ...scope, limit: pageSize, signal });
    signal.throwIfAborted();
    sink.replace(items, this.#isRestored);
    this.#isRestored = false;
    this.#moveTo(metadata.resourceVersion);
  }

  #moveTo(version: string | undefined): void {
    this.#version = version;
    this.#slowFailures = 0;
    this.#hasWaited = false;
    this.#versionMs = this.#clock.monotonicMs();
  }

  /**
   * In a large cluster, only an agent's watch of its tasks needs regular bookmarks. They show that the connection
   * is alive, which the other watches share (design 0091).
   */
  get #isSparse(): boolean {
    const { client, resource, stallMs } = this.#options;
    return stallMs === undefined && resource.plural !== names.Task.plural && (client.spreadMs?.() ?? 0) > 0;
  }

  /** Watches until the stream ends for any reason. Returns the delay before the next watch. */
  async #watch(signal: AbortSignal): Promise<number> {
    const startMs = this.#clock.monotonicMs();
    const connection = new LinkedAbort(signal);
    const stallMs = this.#options.stallMs ?? (this.#isSparse ? sparseStallMs : 45_000);
    const watchdog = new Watchdog(this.#clock, stallMs, () => connection.abort());
    const timeoutSeconds = 300 + Math.floor(this.#random.next() * 300);
    this.state = 'watch';
    this.watches++;
    try {
      await this.#receive(connection.signal, watchdog, timeoutSeconds);
    } catch (error) {
      this.#isRestored = isRestoreError(error);
      if (this.#isRestored || !isResumable(error)) this.#version = undefined;
      // If the watch failed without receiving any data, rethrow the error so that the reflector backs off. Do
      // this even if the failure came long after the watch started, because the client may have spent all
      // that time trying to connect.
      const isUnanswered = this.#versionMs <= startMs && !connection.signal.aborted;
      if (isUnanswered || this.#clock.monotonicMs() - startMs < healthyMs) throw error;
    } finally {
      watchdog.cancel();
      connection.release();
    }
    const livedMs = this.#clock.monotonicMs() - startMs;
    this.#isInterrupted = livedMs < timeoutSeconds * 1000 - healthyMs;
    this.#hasWaited = false;
    if (this.#isInterrupted && reconnectPeriodMs(this.#options.client) > 0) return 0;
    // Add jitter, so that clients do not all reconnect at once.
    return (livedMs < healthyMs ? 500 : 0) + this.#random.next() * 500;
  }

  #reconnectDelayMs(): number {
    const isRetry = this.#hasWaited;
    this.#hasWaited = true;
    return reconnectDelayMs(this.#options.client, { clock: this.#clock, random: this.#random, isRetry });
  }

  async #receive(signal: AbortSignal, watchdog: Watchdog, timeoutSeconds: number): Promise<void> {
    const { client, resource, scope, sink } = this.#options;
    const heldMs = Math.floor(this.#clock.monotonicMs() - this.#versionMs);
    const stream = client.watch(resource, {
      ...scope,
      ...(this.#version === undefined ? {} : { resourceVersion: this.#version, heldMs }),
      ...(this.#isSparse ? { sparseBookmarks: true } : {}),
      timeoutSeconds,
      signal,
    });
    for await (const event of stream) {
      if (signal.aborted) return;
      watchdog.touch();
      if (event.type !== 'BOOKMARK') sink.apply(event);
      this.#moveTo(event.object.metadata.resourceVersion ?? this.#version);
    }
  }
}

/**
 * Returns whether the error shows that the store was restored from a backup. The server reports this error if
 * the requested resourceVersion is newer than the store's current revision. The server also reports it if
 * that resourceVersion now identifies a different state than it did before the restore.
 */
function isRestoreError(error: unknown): boolean {
  return (
    hasReason(error, 'Timeout') &&
    error.details.causes?.some(({ reason }) => reason === 'ResourceVersionTooLarge') === true
  );
}

/**
 * Returns whether the watch can resume from the same resourceVersion after this error. It can if the request
 * failed for a reason unrelated to that version. Other errors require a relist.
 */
function isResumable(error: unknown): boolean {
  return hasReason(error, 'ServiceUnavailable', 'Timeout', 'TooManyRequests', 'Unauthorized', 'Forbidden');
}
