/**
 * A Store wrapper for encryption at rest. Secrets and their previous versions are encrypted on write and
 * decrypted on read. All other values pass through unchanged.
 *
 * Invariant: if an encryption key is lost, the values that it encrypted stay intact in the store. They do not
 * block access to other objects (unreadable.ts).
 */

import type { Logger } from '../../../lib/logger.ts';
import { names } from '../../kinds/names.ts';
import { ApiError, asApiError } from '../../meta/api-error.ts';
import { encryptionKeyIdOf } from '../../meta/encryption-header.ts';
import type {
  KeyValue,
  ListOptions,
  ListResult,
  Operation,
  Revision,
  Store,
  StoreEvent,
  StoreStatus,
  Transaction,
  TransactionResult,
  Watch,
  WatchHandler,
} from '../../store/store.ts';
import { isVersionKey, kindPrefix, versionsPrefix } from '../objects/keys.ts';
import { encryptValue, tryOpen } from './encrypted-value.ts';
import type { KeyRing } from './key-ring.ts';
import { unreadableSecret, unreadableVersion } from './unreadable.ts';

/** The store key prefixes whose values are encrypted: Secrets and their history. */
export const secretPrefixes = { objects: kindPrefix(names.Secret), versions: versionsPrefix(names.Secret) };

const isSecretStoreKey = (key: string): boolean =>
  key.startsWith(secretPrefixes.objects) || key.startsWith(secretPrefixes.versions);

const mayHaveSecrets = (prefix: string): boolean =>
  isSecretStoreKey(prefix) || Object.values(secretPrefixes).some((place) => place.startsWith(prefix));

interface EncryptionOptions {
  keys: KeyRing;
  logger: Logger;
}

export class EncryptedStore implements Store {
  /** The underlying store, which returns values still encrypted. */
  readonly stored: Store;
  readonly #keys: KeyRing;
  readonly #logger: Logger;
  /**
   * Whether encryption is enabled. Until it is, Secrets are written as plaintext, because API servers of
   * earlier releases may still need to read them.
   */
  isEncrypting = false;
  /**
   * The store keys of Secrets that could not be decrypted. For each of them, reads returned a placeholder
   * Secret with only its name and the error. Watch caches keep that placeholder until the Secret is written
   * again.
   */
  readonly closed = new Set<string>();
  onClosed: () => void = () => {};

  constructor(stored: Store, { keys, logger }: EncryptionOptions) {
    this.stored = stored;
    this.#keys = keys;
    this.#logger = logger;
  }

  async get(
    key: string,
    options?: { revision?: Revision },
  ): Promise<{ revision: Revision; kv: KeyValue | undefined }> {
    const found = await this.stored.get(key, options);
    if (!found.kv || !isSecretStoreKey(key)) return found;
    await this.#find([found.kv]);
    return { ...found, kv: this.#decrypt(found.kv) };
  }

  async list(prefix: string, options?: ListOptions): Promise<ListResult> {
    const page = await this.stored.list(prefix, options);
    if (!mayHaveSecrets(prefix) || options?.keysOnly) return page;
    await this.#find(page.items);
    return { ...page, items: page.items.map((kv) => this.#decrypt(kv)) };
  }

  transact(transaction: Transaction): Promise<TransactionResult> {
    const { compares, operations } = transaction;
    if (
      !operations.some(({ key }) => isSecretStoreKey(key)) &&
      !compares.some(({ key }) => isSecretStoreKey(key))
    )
      return this.stored.transact(transaction);
    return this.#transact(transaction);
  }

  async #transact({ compares, operations }: Transaction): Promise<TransactionResult> {
    const sealed = operations.map((operation) => this.#encrypt(operation));
    const result = await this.stored.transact({ compares, operations: sealed });
    if (result.succeeded) return result;
    await this.#find(result.current);
    return { ...result, current: result.current.map((kv) => kv && this.#decrypt(kv)) };
  }

  watch(prefix: string, fromRevision: Revision, handler: WatchHandler): Watch {
    if (!mayHaveSecrets(prefix)) return this.stored.watch(prefix, fromRevision, handler);
    // Watch events must be delivered in order. While one event waits for its decryption key to be fetched,
    // all later events wait too.
    let waiting: Promise<void> | undefined;
    let isOver = false;
    const inTurn = (ready: Promise<void> | undefined, deliver: () => void): void => {
      if (!waiting && !ready) {
        deliver();
        return;
      }
      const turn = Promise.all([waiting, ready]).then(() => {
        if (waiting === turn) waiting = undefined;
        if (isOver) return;
        try {
          deliver();
        } catch (error) {
          // If the watch handler throws, cancel the watch and report the error, as the underlying store does.
          // The handler runs in a promise callback here, so the error would otherwise be lost.
          end();
          handler.onError(asApiError(error));
        }
      });
      waiting = turn;
    };
    const watch = this.stored.watch(prefix, fromRevision, {
      onEvents: (events, revision) => {
        const values = events.flatMap((event) => (event.type === 'put' ? event.kv : []));
        inTurn(this.#missing(values), () => handler.onEvents(this.#openEvents(events), revision));
      },
      onProgress: (revision) => inTurn(undefined, () => handler.onProgress?.(revision)),
      onError: (error) => inTurn(undefined, () => handler.onError(error)),
    });
    const end = (): void => {
      isOver = true;
      watch.cancel();
    };
    return { cancel: end };
  }

  grantLease(ttlSeconds: number): Promise<number> {
    return this.stored.grantLease(ttlSeconds);
  }

  keepLeaseAlive(leaseId: number): Promise<boolean> {
    return this.stored.keepLeaseAlive(leaseId);
  }

  revokeLease(leaseId: number): Promise<void> {
    return this.stored.revokeLease(leaseId);
  }

  compact(revision: Revision): Promise<void> {
    return this.stored.compact(revision);
  }

  status(): Promise<StoreStatus> {
    return this.stored.status();
  }

  shortage(): Promise<string | undefined> {
    return this.stored.shortage();
  }

  close(): Promise<void> {
    return this.stored.close();
  }

  /**
   * Encrypts the value of a Secret write. Throws ApiError ServiceUnavailable if encryption is enabled but no
   * key is available, rather than writing plaintext.
   */
  #encrypt(operation: Operation): Operation {
    if (operation.type !== 'put' || !isSecretStoreKey(operation.key)) return operation;
    if (!this.isEncrypting) {
      // Encryption is not enabled yet, so write Secrets as plaintext. For a history entry (an earlier version
      // of a Secret), write a placeholder instead. Enabling encryption later does not encrypt existing
      // history entries, so their plaintext would stay in the store for 30 days.
      const isPast = isVersionKey(operation.key);
      return isPast ? { ...operation, value: unreadableVersion('it was not encrypted yet') } : operation;
    }
    const { newest, place } = this.#keys;
    if (newest) return { ...operation, value: encryptValue(newest, operation.key, operation.value) };
    throw new ApiError(
      'ServiceUnavailable',
      `no key is available to encrypt Secrets; check the key file (${place})`,
    );
  }

  /**
   * Starts fetching any missing keys that are needed to decrypt the values. Returns a promise that resolves
   * when the lookup finishes, or undefined if no key is missing.
   */
  #missing(values: readonly (KeyValue | undefined)[]): Promise<void> | undefined {
    const ids = new Set<string>();
    for (const kv of values) {
      const id = kv && isSecretStoreKey(kv.key) ? encryptionKeyIdOf(kv.value) : undefined;
      if (id !== undefined && !this.#keys.get(id)) ids.add(id);
    }
    if (ids.size === 0) return undefined;
    return this.#keys.find([...ids]).catch((error: unknown) => {
      this.#logger.error(
        { err: error },
        'failed to fetch missing encryption keys from the other API servers; Secrets encrypted with those keys cannot be read',
      );
    });
  }

  async #find(values: readonly (KeyValue | undefined)[]): Promise<void> {
    await this.#missing(values);
  }

  #openEvents(events: StoreEvent[]): StoreEvent[] {
    if (!events.some((event) => event.type === 'put' && isSecretStoreKey(event.kv.key))) return events;
    return events.map((event) =>
      event.type === 'put' ? { type: 'put', kv: this.#decrypt(event.kv) } : event,
    );
  }

  #decrypt(kv: KeyValue): KeyValue {
    const id = isSecretStoreKey(kv.key) ? encryptionKeyIdOf(kv.value) : undefined;
    if (id === undefined) return kv;
    const opened = this.tryOpen(kv);
    if (opened) return { ...kv, value: opened };
    const why = this.#keys.get(id)
      ? 'its encrypted value was modified in the store, or copied from another Secret; delete the Secret and create it again'
      : `it is encrypted with the key ${id}, which no API server has; restore that key to ${this.#keys.place}, or delete the Secret`;
    if (isVersionKey(kv.key)) return { ...kv, value: unreadableVersion(why) };
    if (!this.closed.has(kv.key)) {
      this.closed.add(kv.key);
      this.onClosed();
    }
    return { ...kv, value: unreadableSecret(kv.key.slice(secretPrefixes.objects.length), why) };
  }

  /** Returns the plaintext of a stored value, or undefined if no available key can decrypt it. */
  tryOpen({ key: place, value }: Pick<KeyValue, 'key' | 'value'>): Buffer | undefined {
    const id = encryptionKeyIdOf(value);
    if (id === undefined) return value;
    return tryOpen(this.#keys.get(id), place, value);
  }
}
