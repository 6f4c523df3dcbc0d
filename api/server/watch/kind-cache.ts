/**
 * The watch cache for one kind. It holds the kind's current objects in key order, and a ring buffer of recent
 * events from which watches can resume.
 *
 * Invariant: the objects reflect exactly the events that the cache has applied so far. The buffer has no
 * gaps: it holds every event from its oldest retained revision onward.
 */
import { endOfPrefix, SortedMap } from '../../store/sorted-map.ts';
import type { Revision } from '../../store/store.ts';
import type { CachedObject } from '../objects/cached-object.ts';

export interface KindEvent {
  type: 'ADDED' | 'MODIFIED' | 'DELETED';
  revision: Revision;
  /**
   * The object after the event. For DELETED, this is the object's last state, with the resourceVersion of the
   * deletion.
   */
  object: CachedObject;
  /** The object before the event, or undefined for ADDED. */
  previous: CachedObject | undefined;
}

export interface KindListener {
  onEvent(event: KindEvent): void;
  /**
   * Called after the cache has relisted its objects. The listener may have missed events that occurred before
   * the relist.
   */
  onReset(): void;
}

/** Derives a value from all objects of a kind. The result is cached and must not be modified. */
type Reader<T> = (objects: Iterable<CachedObject>) => T;

const ringEvents = 20_000;
/** The buffer may grow with the number of objects, because so does the cost of listing them again. */
const ringBytes = { min: 8 << 20, perObject: 1024, max: 32 << 20 };
export const expireEventsEveryMs = 15_000;
/** Events expire at each of these ages, except for the newest, so a watch of a quiet kind can resume after any time. */
const expiries = [
  // Covers an agent that waits 45 s for a silent server, and then up to 30 s for its turn to reconnect.
  { afterMs: 120_000, newest: 1000 },
  // Without this, each kind that changes a few times a minute would add to the server's memory for hours.
  { afterMs: 600_000, newest: 100 },
];

export class KindCache {
  readonly #objects = new Map<string, CachedObject>();
  /**
   * The keys of `#objects` in sorted order. They are ASCII, so string comparison matches the store's byte
   * order.
   */
  #keys = new SortedMap<string>();
  /** The slots before `#ringStart` are empty. */
  #ring: (KindEvent | undefined)[] = [];
  #ringStart = 0;
  #ringBytes = 0;
  readonly #listeners = new Set<KindListener>();
  /**
   * The cached results of the `fact` method, which computes a value from all objects of this kind. The
   * results are discarded whenever an object changes.
   */
  #facts: Map<Reader<unknown>, unknown> | undefined;
  #changes = 0;
  /** The value of `#changes` at each recent call of `expireEvents`, newest first. */
  readonly #pastChanges: number[] = [];
  /**
   * The cache keeps recent watch events in a ring buffer. This is the oldest revision from which a watch can
   * resume.
   */
  oldestRevision: Revision;

  constructor(oldestRevision: Revision) {
    this.oldestRevision = oldestRevision;
  }

  get size(): number {
    return this.#objects.size;
  }

  /**
   * The total number of changes so far. A caller can save this number and later pass it to
   * `keysChangedAfter`, to find out which objects have changed since.
   */
  get changes(): number {
    return this.#changes;
  }

  /**
   * Returns the keys of the objects that have changed since an earlier point. The argument `changes` is the
   * value that the cache's change counter had at that point. The cache stores only recent changes, in a ring
   * buffer. Returns undefined if the buffer has dropped some of the requested changes, or if scanning all
   * objects would be cheaper.
   */
  keysChangedAfter(changes: number): string[] | undefined {
    const count = this.#changes - changes;
    if (count > Math.min(this.size, this.#ring.length - this.#ringStart)) return undefined;
    return this.#ring.slice(this.#ring.length - count).map((event) => event!.object.key);
  }

  get(key: string): CachedObject | undefined {
    return this.#objects.get(key);
  }

  /**
   * Calls `read` with all objects in key order, and returns its result. The result is cached until an object
   * changes. The cache key is the `read` function itself, so do not pass a newly created closure.
   */
  fact<T>(read: Reader<T>): T {
    this.#facts ??= new Map();
    if (!this.#facts.has(read)) this.#facts.set(read, read(this.list()));
    return this.#facts.get(read) as T;
  }

  /** Returns all objects in no particular order, which is much quicker than `list`. */
  snapshot(): CachedObject[] {
    return [...this.#objects.values()];
  }

  /** All object keys in sorted order. */
  get keys(): string[] {
    return [...this.#keys.scan('')];
  }

  /** Yields objects in key order, optionally limited to one namespace and to keys after `after`. */
  *list({
    namespace,
    after = '',
  }: {
    namespace?: string | undefined;
    after?: string;
  } = {}): Generator<CachedObject> {
    const prefix = namespace === undefined ? '' : `${namespace}/`;
    const from = after > prefix ? `${after}\0` : prefix;
    for (const key of this.#keys.scan(from, endOfPrefix(prefix))) yield this.#objects.get(key)!;
  }

  /**
   * Returns the events after `revision`, oldest first. Returns undefined if some of them are no longer
   * cached.
   *
   * One write can produce several events with the same revision, for example when it binds many tasks to
   * nodes. A watch client may disconnect after receiving only some of them. So if `revision` itself has
   * several events, they are all returned again.
   */
  eventsAfter(revision: Revision): KindEvent[] | undefined {
    if (revision < this.oldestRevision) return undefined;
    let start = this.#firstAfter(revision);
    const before = (at: number): Revision | undefined =>
      at >= this.#ringStart ? this.#ring[at]?.revision : undefined;
    if (before(start - 1) === revision && before(start - 2) === revision) {
      while (before(start - 1) === revision) start--;
    }
    return this.#ring.slice(start) as KindEvent[];
  }

  /** Drops old events from the ring buffer. The cache's owner calls this every `expireEventsEveryMs`. */
  expireEvents(): void {
    this.#pastChanges.unshift(this.#changes);
    for (const { afterMs, newest } of expiries) {
      const changesThen = this.#pastChanges[afterMs / expireEventsEveryMs];
      if (changesThen === undefined) return;
      const firstKept = this.#ring[this.#ring.length - Math.max(newest, this.#changes - changesThen)];
      while (firstKept && this.#ring[this.#ringStart]!.revision < firstKept.revision) this.#dropOldest();
    }
    this.#pastChanges.pop();
  }

  /** Returns the index of the first event in the ring buffer that is newer than `revision`. */
  #firstAfter(revision: Revision): number {
    let [low, high] = [this.#ringStart, this.#ring.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#ring[middle]!.revision <= revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  subscribe(listener: KindListener): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  put(object: CachedObject): void {
    const previous = this.#objects.get(object.key);
    this.#objects.set(object.key, object);
    if (!previous) this.#keys.set(object.key, object.key);
    this.#publish({ type: previous ? 'MODIFIED' : 'ADDED', revision: object.revision, object, previous });
  }

  remove(key: string, revision: Revision): void {
    const previous = this.#objects.get(key);
    if (!previous) return;
    this.#objects.delete(key);
    this.#keys.delete(key);
    const object = previous.atRevision(revision);
    this.#publish({ type: 'DELETED', revision, object, previous });
  }

  /** Replaces the cache's contents with the state at `revision`, and calls `onReset` on every listener. */
  reset(objects: readonly CachedObject[], revision: Revision): void {
    this.#objects.clear();
    this.#keys = new SortedMap();
    for (const object of objects) {
      this.#objects.set(object.key, object);
      this.#keys.set(object.key, object.key);
    }
    [this.#ring, this.#ringStart, this.#ringBytes] = [[], 0, 0];
    this.oldestRevision = revision;
    this.#facts = undefined;
    // Force a full rescan by callers that track this cache incrementally, such as cached selector results.
    // The cache's contents were just replaced, so any object may have changed.
    //
    // Those callers save the change count, and later ask for the changes made since. They rescan all objects
    // if the event buffer no longer has all of those changes. Counting one change here, with no event in the
    // buffer, guarantees that outcome.
    this.#changes++;
    for (const listener of this.#listeners) listener.onReset();
  }

  #publish(event: KindEvent): void {
    this.#facts = undefined;
    this.#changes++;
    this.#ring.push(event);
    this.#ringBytes += event.object.bytes.length;
    const maxBytes = Math.min(ringBytes.max, Math.max(ringBytes.min, this.size * ringBytes.perObject));
    while (this.#ring.length - this.#ringStart > ringEvents || this.#ringBytes > maxBytes) this.#dropOldest();
    for (const listener of this.#listeners) listener.onEvent(event);
  }

  #dropOldest(): void {
    const { object, revision } = this.#ring[this.#ringStart]!;
    this.#ring[this.#ringStart++] = undefined;
    this.#ringBytes -= object.bytes.length;
    // A watcher may have received only some events of a revision, so it cannot resume there once one is gone.
    const hasSiblings = this.#ring[this.#ringStart]?.revision === revision;
    this.oldestRevision = Math.max(this.oldestRevision, hasSiblings ? revision + 1 : revision);
    // Removing the empty slots in bulk keeps the average cost per event low.
    if (this.#ringStart > 1024 && this.#ringStart * 8 > this.#ring.length) {
      this.#ring = this.#ring.slice(this.#ringStart);
      this.#ringStart = 0;
    }
  }
}
