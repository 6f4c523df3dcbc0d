/**
 * Converts between the store's types and etcd's: adds the store's key prefix, and turns int64 strings into
 * numbers.
 */
import type { IEvent, IKeyValue } from 'etcd3';
import { ownBuffer } from '../../lib/own-buffer.ts';
import type { KeyValue, StoreEvent } from './store.ts';

/**
 * The part of etcd's key space that belongs to one store. The keys have a common prefix, because the etcd
 * cluster may be shared.
 */
export class KeySpace {
  readonly #prefix: string;
  readonly #prefixBytes: number;

  constructor(prefix: string) {
    this.#prefix = prefix;
    this.#prefixBytes = Buffer.byteLength(prefix);
  }

  key(key: string): Buffer {
    return Buffer.from(this.#prefix + key);
  }

  /**
   * Returns the half-open etcd key range that covers all keys that begin with `prefix`. If `after` is set,
   * the range covers only the keys that sort after that key.
   */
  range(prefix: string, after?: string): { key: Buffer; range_end: Buffer } {
    const start = this.key(prefix);
    const range_end = endOfPrefix(start);
    const from = after === undefined ? start : this.key(`${after}\0`);
    const key = Buffer.compare(from, start) > 0 ? from : start;
    // etcd does not accept an empty key; \0 is the smallest valid one.
    return { key: key.length === 0 ? Buffer.alloc(1) : key, range_end };
  }

  keyValue(kv: IKeyValue, value: Buffer = ownBuffer(kv.value)): KeyValue {
    return {
      key: this.#name(kv),
      value,
      createRevision: Number(kv.create_revision),
      modRevision: Number(kv.mod_revision),
      version: Number(kv.version),
      leaseId: Number(kv.lease),
    };
  }

  event({ type, kv }: IEvent): StoreEvent {
    if (type === 'Put') return { type: 'put', kv: this.keyValue(kv, kv.value) };
    return { type: 'delete', key: this.#name(kv), modRevision: Number(kv.mod_revision) };
  }

  #name(kv: IKeyValue): string {
    return kv.key.toString('utf8', this.#prefixBytes);
  }
}

/**
 * Returns the exclusive upper bound for the keys that begin with `prefix`. If there is no such bound, returns
 * \0, which etcd interprets as "no upper bound".
 */
function endOfPrefix(prefix: Buffer): Buffer {
  const end = Buffer.from(prefix);
  for (let at = end.length - 1; at >= 0; at--) {
    if (end[at] === 0xff) continue;
    end[at]!++;
    return end.subarray(0, at + 1);
  }
  return Buffer.alloc(1);
}
