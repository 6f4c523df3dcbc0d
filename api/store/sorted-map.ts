/**
 * A map sorted by the UTF-8 bytes of its keys, the order in which etcd lists them.
 *
 * It is a two-level B+ tree with blocks of at most `blockSize` keys. A lookup is two binary searches, and an
 * insertion shifts at most one block. Invariant: blocks are in order, and no block is empty unless it is the
 * only one.
 */

const blockSize = 512;

interface Block<V> {
  keys: string[];
  values: V[];
}

/**
 * Encodes `key` so that JavaScript's string comparison orders keys by their UTF-8 bytes. An ASCII key is
 * returned unchanged. Any other key becomes a string with one character per UTF-8 byte.
 */
export function byteOrder(key: string): string {
  return Buffer.byteLength(key) === key.length ? key : Buffer.from(key).toString('latin1');
}

/**
 * Returns the exclusive upper bound of the keys that begin with `prefix`. For example, `jobs/` gives `jobs0`.
 * Returns undefined for the empty prefix, which has no bound. A non-ASCII prefix must first be converted with
 * `byteOrder`, which makes one character of each UTF-8 byte. The result has that form too.
 */
export function endOfPrefix(prefix: string): string | undefined {
  if (prefix === '') return undefined;
  // Keys are in the encoding that `byteOrder` produces, in which every character is at most \xff.
  // Incrementing the last character therefore never overflows.
  return prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
}

/**
 * A map that is sorted by key. To get UTF-8 byte order, callers must encode each key with `byteOrder` before
 * passing it in.
 */
export class SortedMap<V> {
  readonly #blocks: Block<V>[] = [{ keys: [], values: [] }];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: string): V | undefined {
    const block = this.#blockFor(key);
    const at = lowerBound(block.keys, key);
    return block.keys[at] === key ? block.values[at] : undefined;
  }

  set(key: string, value: V): void {
    const blockAt = this.#blockIndex(key);
    const block = this.#blocks[blockAt]!;
    const at = lowerBound(block.keys, key);
    if (block.keys[at] === key) {
      block.values[at] = value;
      return;
    }
    block.keys.splice(at, 0, key);
    block.values.splice(at, 0, value);
    this.#size++;
    if (block.keys.length > blockSize) this.#split(blockAt);
  }

  delete(key: string): void {
    const blockAt = this.#blockIndex(key);
    const block = this.#blocks[blockAt]!;
    const at = lowerBound(block.keys, key);
    if (block.keys[at] !== key) return;
    block.keys.splice(at, 1);
    block.values.splice(at, 1);
    this.#size--;
    if (block.keys.length === 0 && this.#blocks.length > 1) this.#blocks.splice(blockAt, 1);
  }

  /**
   * Lazily yields the values of the keys in [start, end), in order. The map must not change during iteration.
   */
  *scan(start: string, end?: string): Generator<V> {
    let blockAt = this.#blockIndex(start);
    let at = lowerBound(this.#blocks[blockAt]!.keys, start);
    for (; blockAt < this.#blocks.length; blockAt++, at = 0) {
      const { keys, values } = this.#blocks[blockAt]!;
      const isLast = end !== undefined && !(keys.at(-1)! < end);
      const stop = isLast ? lowerBound(keys, end) : keys.length;
      for (; at < stop; at++) yield values[at]!;
      if (isLast) return;
    }
  }

  #blockFor(key: string): Block<V> {
    return this.#blocks[this.#blockIndex(key)]!;
  }

  /** Returns the index of the last block whose first key is at or before `key`, or 0 if there is none. */
  #blockIndex(key: string): number {
    let low = 0;
    let high = this.#blocks.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#blocks[middle]!.keys[0]! <= key) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  #split(blockAt: number): void {
    const { keys, values } = this.#blocks[blockAt]!;
    // If this is the last block, split it near its end instead of in the middle. Keys inserted in ascending
    // order then leave blocks nearly full rather than half empty.
    const keep = blockAt === this.#blocks.length - 1 ? blockSize - 16 : keys.length >> 1;
    this.#blocks.splice(blockAt + 1, 0, { keys: keys.splice(keep), values: values.splice(keep) });
  }
}

/** Returns the index of the first entry of `keys` that is greater than or equal to `key`. */
function lowerBound(keys: readonly string[], key: string): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (keys[middle]! < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
