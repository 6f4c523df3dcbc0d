/**
 * Fans out events to all watches of one kind. Watchers with the same selector and format form a group. Each
 * event is matched and serialized once per group, and events within a few milliseconds are sent as one shared
 * batch.
 *
 * Invariant: a watcher receives every matching event after its starting revision exactly once and in order,
 * or its stream ends.
 */

import type { Clock } from '../../../lib/clock.ts';
import { forEachInTurns } from '../../../lib/in-turns.ts';
import { getOrCreate } from '../../../lib/maps.ts';
import type { AnyKind } from '../../kinds/define-kind.ts';
import { ApiError } from '../../meta/api-error.ts';
import type { Revision } from '../../store/store.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { ServedKind } from '../objects/kind-table.ts';
import { bookmarkFrame, type EventFormat, type EventType, errorFrame } from '../responses/event-format.ts';
import type { KindCache, KindEvent, KindListener } from './kind-cache.ts';
import { type Selection, selects } from './selection.ts';
import { WatchQueue } from './watch-queue.ts';

/**
 * The shortest interval for batching events. Events that arrive closer together than this are sent as one
 * batch, while an isolated event is sent immediately. The interval grows if there are many watchers or the
 * machine is slow. This way, the server spends at most half of its time sending events.
 */
const shortestBatchMs = 5;
const longestBatchMs = 60;
/** The longest batching interval grows by this much per watcher, for large groups such as all agents. */
const batchMsPerWatcher = 0.1;
/**
 * The shortest interval for the watches that all agents of a large cluster share, which are those with sparse bookmarks.
 * A delivery costs up to 0.1 ms for each agent, however few events it has.
 */
const agentBatchMs = { perWatcher: 1, max: 500 };
/**
 * A watch with sparse bookmarks gets one in every twelfth round of bookmarks, or sooner after this many events of its
 * kind. The cache keeps four times as many events, so the watch can still resume.
 */
const sparseAfter = { rounds: 12, events: 250 };
/** The number of bookmarks to send per turn of the event loop. Each is a write to a socket. */
const bookmarksPerTurn = 100;

export type Bookmarks = 'none' | 'regular' | 'sparse';

export interface WatchOptions {
  selection: Selection;
  format: EventFormat;
  bookmarks: Bookmarks;
  /** The serialized events that the watcher receives first, before any live events. */
  initial: Iterable<Buffer>;
}

interface Group {
  id: string;
  selection: Selection;
  format: EventFormat;
  bookmarks: Bookmarks;
  watchers: Set<WatchQueue>;
  /** Serialized events that have not been flushed to the watchers. */
  pending: Buffer[];
  flushScheduled: boolean;
  /** The earliest time of the next flush. Events are batched until then. */
  nextFlushMs: number;
}

export class WatchHub implements KindListener {
  readonly #served: ServedKind;
  readonly #clock: Clock;
  readonly #groups = new Map<string, Group>();
  /**
   * An index of watcher groups, keyed by field name and then by field value. It contains the groups whose
   * selector requires a field to equal a value, as in a watch for the tasks of one node. With this index, an
   * event is checked only against the groups that it can match.
   */
  readonly #byField = new Map<string, Map<string, Set<Group>>>();
  readonly #unindexed = new Set<Group>();
  readonly #unsubscribe: () => void;
  #soloGroups = 0;
  #sinceSparse: typeof sparseAfter;

  constructor(served: ServedKind, cache: KindCache, clock: Clock) {
    this.#served = served;
    this.#clock = clock;
    // Kinds start at different counts, so that their sparse bookmarks fall into different rounds.
    this.#sinceSparse = { rounds: served.kind.plural.length % sparseAfter.rounds, events: 0 };
    this.#unsubscribe = cache.subscribe(this);
  }

  get kind(): AnyKind {
    return this.#served.kind;
  }

  get watchers(): number {
    let count = 0;
    for (const { watchers } of this.#groups.values()) count += watchers.size;
    return count;
  }

  /**
   * Opens a watch that starts at the cache's current state. `options.initial` holds the watch's initial
   * events. The caller must compute them and call this method without an `await` in between.
   */
  open(options: WatchOptions): WatchQueue {
    const group = this.#groupFor(options);
    this.#flush(group);
    const queue = new WatchQueue(options.initial);
    queue.onEnd(() => this.#leave(group, queue));
    group.watchers.add(queue);
    return queue;
  }

  onEvent(event: KindEvent): void {
    this.#sinceSparse.events++;
    const frames = new Map<string, Buffer>();
    for (const group of this.#unindexed) this.#offer(group, event, frames);
    for (const [field, byValue] of this.#byField) {
      const now = event.object.field(this.#served.kind, field) ?? '';
      const before = event.previous ? (event.previous.field(this.#served.kind, field) ?? '') : now;
      for (const group of byValue.get(now) ?? []) this.#offer(group, event, frames);
      if (before !== now) for (const group of byValue.get(before) ?? []) this.#offer(group, event, frames);
    }
  }

  onReset(): void {
    const error = new ApiError('Expired', 'too old resource version: the watch cache was reset');
    for (const group of [...this.#groups.values()]) {
      this.#flush(group);
      for (const watcher of [...group.watchers]) {
        watcher.push(errorFrame(error));
        watcher.end();
      }
    }
  }

  /**
   * Sends a bookmark to the watchers that are due one. Thousands of watchers take several turns of the event
   * loop, so each gets the cache's revision at its turn.
   */
  bookmark(cache: { readonly revision: Revision }): Promise<void> {
    const frames = new Map<string, Buffer>();
    const isSparseDue =
      ++this.#sinceSparse.rounds >= sparseAfter.rounds || this.#sinceSparse.events >= sparseAfter.events;
    if (isSparseDue) this.#sinceSparse = { rounds: 0, events: 0 };
    const watchers = [...this.#groups.values()]
      .filter(({ bookmarks }) => bookmarks === 'regular' || (bookmarks === 'sparse' && isSparseDue))
      .flatMap((group) => [...group.watchers].map((watcher) => ({ group, watcher })));
    const send = ({ group, watcher }: (typeof watchers)[number]): void => {
      const id = `${group.format.shareId}/${cache.revision}`;
      const frame = getOrCreate(frames, id, () => bookmarkFrame(group.format, cache.revision));
      this.#flush(group);
      watcher.push(frame);
    };
    return forEachInTurns(watchers, send, bookmarksPerTurn);
  }

  /** Closes all watches after flushing their pending events. */
  close(): void {
    this.#unsubscribe();
    for (const group of [...this.#groups.values()]) {
      this.#flush(group);
      for (const watcher of [...group.watchers]) watcher.end();
    }
  }

  #offer(group: Group, event: KindEvent, frames: Map<string, Buffer>): void {
    const shown = eventFor(group.selection, event);
    if (!shown) return;
    group.pending.push(frameOf(group.format, shown, frames));
    this.#scheduleFlush(group);
  }

  #scheduleFlush(group: Group): void {
    if (group.flushScheduled) return;
    group.flushScheduled = true;
    const waitMs = group.nextFlushMs - this.#clock.monotonicMs();
    if (waitMs <= 0) setImmediate(() => this.#flush(group));
    else this.#clock.after(waitMs, () => this.#flush(group));
  }

  #flush(group: Group): void {
    group.flushScheduled = false;
    if (group.pending.length === 0) return;
    this.#paceNext(group);
    const batch = group.pending.length === 1 ? group.pending[0]! : Buffer.concat(group.pending);
    group.pending = [];
    for (const watcher of group.watchers) watcher.push(batch);
  }

  /**
   * Sets the earliest time for sending the next batch of watch events. A batch that is slow to send delays
   * the next one, so that the server spends at most about half of its time sending events. The sending time
   * is measured in a setImmediate callback, which runs after the socket writes have finished.
   */
  #paceNext(group: Group): void {
    const startMs = this.#clock.monotonicMs();
    const agents = group.bookmarks === 'sparse' ? group.watchers.size : 0;
    const shortestMs = Math.max(
      shortestBatchMs,
      Math.min(agentBatchMs.max, agentBatchMs.perWatcher * agents),
    );
    group.nextFlushMs = startMs + shortestMs;
    setImmediate(() => {
      const tookMs = this.#clock.monotonicMs() - startMs;
      const longestMs = Math.max(longestBatchMs, batchMsPerWatcher * group.watchers.size);
      group.nextFlushMs = startMs + Math.max(shortestMs, Math.min(longestMs, 2 * tookMs));
    });
  }

  #groupFor({ selection, format, bookmarks }: WatchOptions): Group {
    const share = format.shareId ?? `solo/${this.#soloGroups++}`;
    const id = JSON.stringify([selection.text, share, bookmarks]);
    const existing = this.#groups.get(id);
    if (existing) return existing;
    const group: Group = {
      id,
      selection,
      format,
      bookmarks,
      watchers: new Set(),
      pending: [],
      flushScheduled: false,
      nextFlushMs: Number.NEGATIVE_INFINITY,
    };
    this.#groups.set(id, group);
    this.#indexSetOf(selection).add(group);
    return group;
  }

  #leave(group: Group, queue: WatchQueue): void {
    group.watchers.delete(queue);
    if (group.watchers.size > 0) return;
    this.#groups.delete(group.id);
    this.#indexSetOf(group.selection).delete(group);
    const indexed = indexedField(group.selection);
    if (!indexed) return;
    const byValue = this.#byField.get(indexed.field);
    if (byValue?.get(indexed.value)?.size === 0) byValue.delete(indexed.value);
    if (byValue?.size === 0) this.#byField.delete(indexed.field);
  }

  #indexSetOf(selection: Selection): Set<Group> {
    const indexed = indexedField(selection);
    if (!indexed) return this.#unindexed;
    const byValue = getOrCreate(this.#byField, indexed.field, () => new Map());
    return getOrCreate(byValue, indexed.value, () => new Set());
  }
}

function indexedField({ fields }: Selection): { field: string; value: string } | undefined {
  return fields.find(({ equal, alias }) => equal && alias === undefined);
}

/**
 * Translates an event for a selector: an object that starts matching is ADDED, and one that stops matching is
 * DELETED. A watch of a view, such as Pods, gets no event for a change that the view hides.
 */
export function eventFor(
  selection: Selection,
  { type, revision, object, previous }: KindEvent,
): { type: EventType; object: CachedObject } | undefined {
  if (selection.kind.view && object.viewRevision === previous?.viewRevision) return undefined;
  const matches = type !== 'DELETED' && selects(selection, object);
  const matched = previous !== undefined && selects(selection, previous);
  if (matches) return { type: matched ? 'MODIFIED' : 'ADDED', object };
  if (!matched) return undefined;
  return { type: 'DELETED', object: type === 'DELETED' ? object : previous.atRevision(revision) };
}

function frameOf(
  format: EventFormat,
  { type, object }: { type: EventType; object: CachedObject },
  frames: Map<string, Buffer>,
): Buffer {
  if (format.shareId === undefined) return format.frame(type, object);
  const id = `${type}/${format.shareId}`;
  return getOrCreate(frames, id, () => format.frame(type, object));
}
