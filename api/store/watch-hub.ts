/**
 * Delivers live events to the watchers that have caught up with the store. The store calls `publish` once per
 * commit.
 *
 * Handlers are called synchronously, and no events are buffered. A watcher therefore costs only the time that
 * it takes to filter each commit's events.
 *
 * Invariant: a watcher's `next` field is the first revision that it has not received yet. The field only
 * increases. The watcher receives every revision from `next` onwards exactly once, in order.
 */
import { type ApiError, asApiError } from '../meta/api-error.ts';
import type { Revision, StoreEvent, WatchHandler } from './store.ts';
import { eventKey, eventRevision } from './store-event.ts';

export class Watcher {
  readonly prefix: string;
  /** The first revision whose events have not been delivered to this watcher yet. */
  next: Revision;
  ended = false;
  readonly #handler: WatchHandler;

  constructor(prefix: string, fromRevision: Revision, handler: WatchHandler) {
    this.prefix = prefix;
    this.next = Math.max(1, fromRevision);
    this.#handler = handler;
  }

  /**
   * Passes this watcher's events to its handler. `events` is unfiltered: it holds changes to all store keys,
   * up to revision `last`.
   */
  deliver(events: StoreEvent[], last: Revision): void {
    if (this.ended || last < this.next) return;
    const mine = this.#select(events);
    this.next = last + 1;
    try {
      if (mine.length > 0) this.#handler.onEvents(mine, last);
      else this.#handler.onProgress?.(last);
    } catch (error) {
      // A failing handler must not prevent delivery to other watchers.
      this.fail(asApiError(error));
    }
  }

  fail(error: ApiError): void {
    if (this.ended) return;
    this.ended = true;
    this.#handler.onError(error);
  }

  #select(events: StoreEvent[]): StoreEvent[] {
    const wanted = (event: StoreEvent): boolean =>
      eventRevision(event) >= this.next && eventKey(event).startsWith(this.prefix);
    // For most watchers, every event matches. In that case return the original array, so that those watchers
    // share it and no copy is made.
    return events.every(wanted) ? events : events.filter(wanted);
  }
}

export class WatchHub {
  readonly #watchers = new Set<Watcher>();

  add(watcher: Watcher): void {
    this.#watchers.add(watcher);
  }

  remove(watcher: Watcher): void {
    watcher.ended = true;
    this.#watchers.delete(watcher);
  }

  publish(events: StoreEvent[], last: Revision): void {
    for (const watcher of this.#watchers) {
      watcher.deliver(events, last);
      if (watcher.ended) this.#watchers.delete(watcher);
    }
  }

  failAll(error: ApiError): void {
    for (const watcher of this.#watchers) watcher.fail(error);
    this.#watchers.clear();
  }
}
