/**
 * Keeps a sink equal to one collection of the API server: list, watch from there, resume, list again
 * when the version is gone. Stands between the client and the informer's cache.
 *
 *          ┌────────────── any failure ──────────────┐
 *          ▼                                         │
 *   init ─▶ list ─▶ watch ── ended, cut, stalled ─▶ backoff ─▶ watch from the last version,
 *                                                              or list when that is gone (410)
 *
 * Invariant: it ends only through `stop()`. Whatever the server does, the sink is at some version the
 * server once gave out, and moves on to the current one as soon as the server lets it.
 */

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

/** Which objects of the collection. */
export type Scope = Pick<ListParameters, 'namespace' | 'labelSelector' | 'fieldSelector'>;

export type ObjectEvent<T> = Exclude<WatchEvent<T>, { type: 'BOOKMARK' }>;

export interface ReflectorSink<T> {
  /** The collection now holds exactly these. After a restore of the store, versions say nothing of what was known before. */
  replace(objects: T[], isRestored: boolean): void;
  apply(event: ObjectEvent<T>): void;
}

export interface ReflectorOptions<T extends KubeObject> {
  client: Client;
  resource: Resource<T>;
  sink: ReflectorSink<T>;
  scope?: Scope;
  /** Objects per list request; default 500. */
  pageSize?: number;
  /** A watch silent for so long (no event, no bookmark) is cut and resumed; default 45 s, over three of our server's bookmarks. */
  stallMs?: number;
  clock?: Clock;
  random?: Random;
  logger?: Logger;
}

export type ReflectorState = 'init' | 'list' | 'watch' | 'backoff' | 'stopped';

/** A watch that lived so long, and did not fail before its first event, was healthy: its end is no reason to back off. */
const healthyMs = 5_000;
/** Short enough that a control plane is itself again seconds after its API server came back. */
const maxBackoffMs = 5_000;
/** A server that is down refuses at once. One that takes so long to fail is overloaded, and each attempt adds to its load. */
const slowFailureMs = 2_000;
const slowBackoff: Backoff = { baseMs: 250, maxMs: 15_000 };

export class Reflector<T extends KubeObject> {
  state: ReflectorState = 'init';
  /** For metrics. */
  lists = 0;
  watches = 0;
  readonly #options: ReflectorOptions<T>;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #loop: Loop;
  /** The version the sink is at, and since when (monotonic); undefined: it has to be listed. */
  #version: string | undefined;
  #versionMs = 0;
  #isRestored = false;
  /** Since the server last sent anything. */
  #slowFailures = 0;

  constructor(options: ReflectorOptions<T>) {
    const { clock = systemClock, random = systemRandom, logger = stderrLogger } = options;
    this.#options = options;
    this.#clock = clock;
    this.#random = random;
    this.#loop = new Loop({
      name: `reflector of ${options.resource.plural}`,
      step: (signal) => this.#turn(signal),
      intervalMs: 1_000,
      backoff: { baseMs: 100, maxMs: maxBackoffMs },
      clock,
      random,
      logger,
    });
  }

  /** The resourceVersion the sink is at. */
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

  async #turn(signal: AbortSignal): Promise<number> {
    const startMs = this.#clock.monotonicMs();
    try {
      if (this.#version === undefined) await this.#list(signal);
      return await this.#watch(signal);
    } catch (error) {
      this.state = 'backoff';
      if (this.#clock.monotonicMs() - Math.max(startMs, this.#versionMs) >= slowFailureMs)
        await sleep(this.#clock, backoffMs(slowBackoff, ++this.#slowFailures, this.#random), signal);
      throw error;
    } finally {
      this.state = 'backoff';
    }
  }

  async #list(signal: AbortSignal): Promise<void> {
    const { client, resource, scope, sink, pageSize = 500 } = this.#options;
    this.state = 'list';
    this.lists++;
    const objects: T[] = [];
    let next: string | undefined;
    let version: string;
    do {
      const parameters: ListParameters = { ...scope, limit: pageSize, signal };
      if (next) parameters.continue = next;
      const page = await client.list(resource, parameters);
      for (const object of page.items) objects.push(object);
      next = page.metadata.continue;
      version = page.metadata.resourceVersion;
    } while (next);
    signal.throwIfAborted();
    sink.replace(objects, this.#isRestored);
    this.#isRestored = false;
    this.#moveTo(version);
  }

  #moveTo(version: string | undefined): void {
    this.#version = version;
    this.#slowFailures = 0;
    this.#versionMs = this.#clock.monotonicMs();
  }

  /** Watches until the stream ends for any reason. Gives the pause before the next one. */
  async #watch(signal: AbortSignal): Promise<number> {
    const startMs = this.#clock.monotonicMs();
    const connection = new LinkedAbort(signal);
    const watchdog = new Watchdog(this.#clock, this.#options.stallMs ?? 45_000, () => connection.abort());
    this.state = 'watch';
    this.watches++;
    try {
      await this.#receive(connection.signal, watchdog);
    } catch (error) {
      this.#isRestored = isOfAnotherHistory(error);
      if (this.#isRestored || !isResumable(error)) this.#version = undefined;
      // Time spent waiting for a connection is no sign of health.
      const isUnanswered = this.#versionMs <= startMs && !connection.signal.aborted;
      if (isUnanswered || this.#clock.monotonicMs() - startMs < healthyMs) throw error;
    } finally {
      watchdog.cancel();
      connection.release();
    }
    const livedMs = this.#clock.monotonicMs() - startMs;
    // Jitter, so that a restarted server is not met by everybody at once.
    return livedMs < healthyMs ? 500 + this.#random.next() * 500 : this.#random.next() * 500;
  }

  async #receive(signal: AbortSignal, watchdog: Watchdog): Promise<void> {
    const { client, resource, scope, sink } = this.#options;
    const heldMs = Math.floor(this.#clock.monotonicMs() - this.#versionMs);
    const stream = client.watch(resource, {
      ...scope,
      ...(this.#version === undefined ? {} : { resourceVersion: this.#version, heldMs }),
      timeoutSeconds: 300 + Math.floor(this.#random.next() * 300),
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

/** The server does not have the version, or has another one of that number: its store was restored to an older state. */
function isOfAnotherHistory(error: unknown): boolean {
  return (
    hasReason(error, 'Timeout') &&
    error.details.causes?.some(({ reason }) => reason === 'ResourceVersionTooLarge') === true
  );
}

/** Only the connection broke: the version is as good as before. Anything else is cured by a list. */
function isResumable(error: unknown): boolean {
  return hasReason(error, 'ServiceUnavailable', 'Timeout', 'TooManyRequests', 'Unauthorized', 'Forbidden');
}
