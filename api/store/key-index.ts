/**
 * The index from each key to its versions, for the memory and embedded stores. It is modeled on etcd's
 * treeIndex, but does not group versions into generations. Instead, a deletion (tombstone) is an ordinary
 * version, and createRevision is stored in the KeyValue.
 *
 * Invariants: a key's versions are in ascending revision order. Only the newest version keeps its KeyValue in
 * the index. For an older version, the KeyValue is read from its position in the revision log.
 */
import { byteOrder, endOfPrefix, SortedMap } from './sorted-map.ts';
import type { KeyValue, Revision } from './store.ts';

/** The position of a log entry. `sub` is the index of the operation within its revision. */
export interface LogPosition {
  revision: Revision;
  sub: number;
}

export interface Version extends LogPosition {
  deleted: boolean;
  /**
   * The key's value and metadata at this version. Undefined if this version is a deletion (tombstone). Also
   * undefined if a newer version exists, because the index holds only the newest value of each key.
   */
  kv: KeyValue | undefined;
}

/** Takes the place of a current value that the index does not hold. Readers get that value from the log. */
export const valueInLog: Buffer = Buffer.alloc(0);

interface History {
  key: string;
  versions: Version[];
}

export interface IndexRange {
  /**
   * The keys that exist at the requested revision, each in the version that it had at that revision. Sorted
   * by key in byte order.
   */
  versions: Version[];
  count: number;
}

export interface RangeOptions {
  revision: Revision;
  limit?: number | undefined;
  after?: string | undefined;
}

export class KeyIndex {
  readonly #histories = new SortedMap<History>();
  /** The version history of each key that has old versions. Compaction removes those old versions. */
  readonly #superseded = new Set<History>();

  readonly #retain: (kv: KeyValue) => KeyValue;

  /** `retain` returns the form in which the index holds a key's newest version. */
  constructor(retain = (kv: KeyValue): KeyValue => kv) {
    this.#retain = retain;
  }

  current(key: string): KeyValue | undefined {
    return this.#histories.get(byteOrder(key))?.versions.at(-1)?.kv;
  }

  /** Returns the version of the key at `revision`, or undefined if the key did not exist then. */
  at(key: string, revision: Revision): Version | undefined {
    const history = this.#histories.get(byteOrder(key));
    return history && living(history.versions, revision);
  }

  add(key: string, version: Version): void {
    version.kv &&= this.#retain(version.kv);
    const order = byteOrder(key);
    const history = this.#histories.get(order);
    if (!history) {
      const created = { key, versions: [version] };
      this.#histories.set(order, created);
      if (version.deleted) this.#superseded.add(created);
      return;
    }
    const previous = history.versions.at(-1);
    if (previous) previous.kv = undefined;
    history.versions.push(version);
    this.#superseded.add(history);
  }

  range(prefix: string, { revision, limit = Number.POSITIVE_INFINITY, after }: RangeOptions): IndexRange {
    const start = byteOrder(prefix);
    const afterOrder = after === undefined ? '' : `${byteOrder(after)}\0`;
    const range: IndexRange = { versions: [], count: 0 };
    const from = afterOrder > start ? afterOrder : start;
    for (const { versions } of this.#histories.scan(from, endOfPrefix(start))) {
      const version = living(versions, revision);
      if (version && ++range.count <= limit) range.versions.push(version);
    }
    return range;
  }

  /**
   * Removes the versions that are not needed for reads at `revision` or later. Yields the log positions of
   * the removed versions, in batches of about `batchSize`. The caller may then delete these entries from the
   * log. The store may accept writes between batches.
   */
  *compact(revision: Revision, batchSize = 1000): Generator<LogPosition[]> {
    let forgotten: LogPosition[] = [];
    for (const history of [...this.#superseded]) {
      forgotten.push(...this.#shorten(history, revision));
      if (forgotten.length < batchSize) continue;
      yield forgotten;
      forgotten = [];
    }
    if (forgotten.length > 0) yield forgotten;
  }

  #shorten(history: History, revision: Revision): LogPosition[] {
    const { versions } = history;
    const seen = newestAt(versions, revision);
    const forgotten = versions.splice(0, versions[seen]?.deleted ? seen + 1 : Math.max(0, seen));
    if (versions.length === 0) this.#histories.delete(byteOrder(history.key));
    if (versions.length === 0 || (versions.length === 1 && !versions[0]!.deleted)) {
      this.#superseded.delete(history);
    }
    return forgotten;
  }
}

function living(versions: readonly Version[], revision: Revision): Version | undefined {
  const version = versions[newestAt(versions, revision)];
  return version?.deleted ? undefined : version;
}

/** Returns the array index of the newest version at or before `revision`, or -1 if there is none. */
function newestAt(versions: readonly Version[], revision: Revision): number {
  let at = versions.length - 1;
  // Nearly every read is for the newest version of the key, so check that version before searching.
  if (at < 0 || versions[at]!.revision <= revision) return at;
  let low = -1;
  while (low < at) {
    const middle = (low + at + 1) >> 1;
    if (versions[middle]!.revision <= revision) low = middle;
    else at = middle - 1;
  }
  return low;
}
