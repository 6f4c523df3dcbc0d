/**
 * An API server's encryption keys for Secrets. Secrets are encrypted with the newest key, and can be
 * decrypted with any key. If this server lacks a key, it requests the key from the other API servers.
 *
 * Invariant: a key is written to the key file before it is used to encrypt anything.
 */
import { type Clock, systemClock } from '../../../lib/clock.ts';
import { newSecretKey, type SecretKey } from './encrypted-value.ts';
import { readKeyFile, writeKeyFile } from './key-file.ts';

/** Fetches the encryption keys of all reachable API servers. Unreachable servers are skipped. */
export type FetchPeerKeys = (missing: readonly string[]) => Promise<readonly SecretKey[]>;

/**
 * The minimum interval between requests to other servers for the same missing key. An immediate retry is
 * unlikely to succeed.
 */
const refetchIntervalMs = 10_000;

export interface KeyRingOptions {
  /**
   * The path of the key file. If unset, the keys exist only in memory and are lost when the process exits.
   */
  file?: string;
  /** Whether another process maintains the file. The ring then gets its keys from that process. */
  isCopy?: boolean;
  clock?: Clock;
}

export class KeyRing {
  readonly #file: string | undefined;
  readonly #isCopy: boolean;
  readonly #clock: Clock;
  /** The keys, sorted newest first. */
  #keys: readonly SecretKey[] = [];
  #changing: Promise<unknown> = Promise.resolve();
  readonly #keyRequests = new Map<string, { atMs: number; response: Promise<void> }>();
  fetchFromPeers: FetchPeerKeys = async () => [];

  constructor({ file, isCopy = false, clock = systemClock }: KeyRingOptions = {}) {
    this.#file = file;
    this.#isCopy = isCopy;
    this.#clock = clock;
  }

  get all(): readonly SecretKey[] {
    return this.#keys;
  }

  /** The key that encrypts new writes. Undefined while the ring has no keys. */
  get newest(): SecretKey | undefined {
    return this.#keys[0];
  }

  /** The location of the keys, for error messages that tell the operator where to restore a lost key. */
  get place(): string {
    return this.#file ?? 'memory';
  }

  get(id: string): SecretKey | undefined {
    return this.#keys.find((key) => key.id === id);
  }

  /**
   * Reloads the key file, because an operator may have restored a key to it. Throws if the file cannot be
   * read.
   */
  read(): Promise<void> {
    return this.#change((keys) => keys);
  }

  add(more: readonly SecretKey[]): Promise<void> {
    return this.#change((keys) => [...keys, ...more]);
  }

  /**
   * Generates and stores a new encryption key. The new key's timestamp is later than that of every existing
   * key, even of a key created by a server whose clock is ahead.
   */
  async make(): Promise<SecretKey> {
    await this.read();
    const afterMs = this.newest ? Date.parse(this.newest.made) + 1 : 0;
    const made = newSecretKey(new Date(Math.max(this.#clock.now(), afterMs)).toISOString());
    await this.add([made]);
    return made;
  }

  drop(ids: readonly string[]): Promise<void> {
    return this.#change((keys) => keys.filter(({ id }) => !ids.includes(id)));
  }

  /**
   * Fetches the encryption keys with these IDs, unless this server already has them. Tries the key file
   * first, and then the other API servers. Resolves once every key that could be found has been added.
   */
  async find(ids: readonly string[]): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const missing = ids.filter((id) => !this.get(id));
    const unrequested = missing.filter((id) => {
      const asked = this.#keyRequests.get(id);
      return !asked || this.#isCopy || nowMs - asked.atMs >= refetchIntervalMs;
    });
    if (unrequested.length > 0) {
      const response = this.#fetch(unrequested);
      for (const id of unrequested) this.#keyRequests.set(id, { atMs: nowMs, response });
    }
    // Wait for the lookups of the missing keys. Concurrent callers that need the same key share one lookup.
    await Promise.all(missing.map((id) => this.#keyRequests.get(id)?.response));
  }

  async #fetch(missing: readonly string[]): Promise<void> {
    await this.read().catch(() => {});
    if (missing.every((id) => this.get(id))) return;
    const found = await this.fetchFromPeers(missing);
    if (!found.some(({ id }) => missing.includes(id))) return;
    // Add the fetched keys in memory before writing them to the local key file. The other API servers already
    // store these keys durably, so the keys are safe to use even if the write fails.
    this.#keys = inOrder([...this.#keys, ...found]);
    await this.add(found);
  }

  /** Applies a change to the keys. Changes are serialized, and each starts by reading the key file again. */
  #change(decide: (keys: readonly SecretKey[]) => readonly SecretKey[]): Promise<void> {
    const changed = this.#changing.then(async () => {
      const file = this.#isCopy ? undefined : this.#file;
      const stored = file === undefined ? [] : await readKeyFile(file);
      const next = inOrder(decide([...stored, ...this.#keys]));
      if (file !== undefined && !isSame(next, inOrder(stored))) await writeKeyFile(file, next);
      this.#keys = next;
    });
    this.#changing = changed.catch(() => {});
    return changed;
  }
}

/**
 * Deduplicates the keys and sorts them newest first. Ties are broken by ID, so that all servers choose the
 * same newest key.
 */
function inOrder(keys: readonly SecretKey[]): SecretKey[] {
  const byId = new Map(keys.map((key) => [key.id, key]));
  return [...byId.values()].sort(
    (left, right) => Date.parse(right.made) - Date.parse(left.made) || (left.id < right.id ? -1 : 1),
  );
}

function isSame(left: readonly SecretKey[], right: readonly SecretKey[]): boolean {
  return left.length === right.length && left.every(({ id }, at) => right[at]?.id === id);
}
