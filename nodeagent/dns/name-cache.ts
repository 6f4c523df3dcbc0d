/**
 * Holds the task names that the agent has looked up (task-name-lookups.ts).
 *
 * Invariant: the cache is bounded, and the DNS client that holds the most loses an entry first. Names that do not exist
 * are kept apart, so that they displace no others.
 */
import type { EndpointSlice } from '../../api/kinds/resources.ts';
import type { NameKey } from '../../api/kinds/services/task-names.ts';
import { RecentMap } from '../../lib/recent-map.ts';

const maxNames = 1024;
const maxBytes = 16 << 20;
const maxMissingNames = 4096;

export interface SavedName {
  key: NameKey;
  version: string;
  slices: EndpointSlice[];
  /** The address of the DNS client whose share of the cache the entry counts toward. */
  holder: string;
}

export interface CachedName extends SavedName {
  /** The monotonic times of the API server's last answer, and of the last DNS query. */
  confirmedMs: number;
  usedMs: number;
}

type SizedName = CachedName & { bytes: number };

export class NameCache {
  /** Counts the changes to the names that exist. */
  changes = 0;
  readonly #existing = new Map<NameKey, SizedName>();
  readonly #missing = new RecentMap<NameKey, CachedName>(maxMissingNames);
  readonly #bytesByHolder = new Map<string, number>();
  #bytes = 0;

  get(key: NameKey): CachedName | undefined {
    return this.#existing.get(key) ?? this.#missing.get(key);
  }

  existing(): CachedName[] {
    return [...this.#existing.values()];
  }

  /** Records a query. The entry moves to a client that holds less, so that its holder cannot have it evicted. */
  use(key: NameKey, client: string, nowMs: number): void {
    const name = this.#existing.get(key);
    if (!name) return;
    name.usedMs = nowMs;
    if (this.#heldBy(client) >= this.#heldBy(name.holder)) return;
    this.#charge(name.holder, -name.bytes);
    this.#charge(client, name.bytes);
    name.holder = client;
  }

  set(name: CachedName): void {
    this.delete(name.key);
    if (name.slices.length === 0) {
      this.#missing.set(name.key, name);
      return;
    }
    const bytes = Math.max(maxBytes / maxNames, JSON.stringify(name.slices).length);
    this.#existing.set(name.key, { ...name, bytes });
    this.#charge(name.holder, bytes);
    this.changes++;
    while (this.#bytes > maxBytes) this.#evict();
  }

  delete(key: NameKey): void {
    this.#missing.delete(key);
    const name = this.#existing.get(key);
    if (!name) return;
    this.#existing.delete(key);
    this.#charge(name.holder, -name.bytes);
    this.changes++;
  }

  #evict(): void {
    const { key } = this.existing().reduce((first, next) =>
      (this.#heldBy(next.holder) - this.#heldBy(first.holder) || first.usedMs - next.usedMs) > 0
        ? next
        : first,
    );
    this.delete(key);
  }

  #heldBy(client: string): number {
    return this.#bytesByHolder.get(client) ?? 0;
  }

  #charge(client: string, bytes: number): void {
    this.#bytes += bytes;
    const held = this.#heldBy(client) + bytes;
    if (held > 0) this.#bytesByHolder.set(client, held);
    else this.#bytesByHolder.delete(client);
  }
}
