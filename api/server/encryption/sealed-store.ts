/**
 * The store as the API server sees it: Secrets and what they were before are encrypted on the way in and decrypted on the way
 * out. Everything else passes as it is.
 *
 * Invariant: a value whose key is lost stays as it is, and stands in nobody's way (unreadable.ts).
 */

import type { Logger } from '../../../lib/logger.ts';
import { names } from '../../kinds/names.ts';
import { ApiError, asApiError } from '../../meta/api-error.ts';
import { sealingKeyOf } from '../../meta/sealing-key.ts';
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
import type { KeyRing } from './key-ring.ts';
import { sealValue, tryOpen } from './sealed-value.ts';
import { unreadableSecret, unreadableVersion } from './unreadable.ts';

/** Where encrypted values lie. */
export const secretPlaces = { objects: kindPrefix(names.Secret), versions: versionsPrefix(names.Secret) };

const isSecretPlace = (key: string): boolean =>
  key.startsWith(secretPlaces.objects) || key.startsWith(secretPlaces.versions);

const mayHaveSecrets = (prefix: string): boolean =>
  isSecretPlace(prefix) || Object.values(secretPlaces).some((place) => place.startsWith(prefix));

interface Sealing {
  keys: KeyRing;
  logger: Logger;
}

export class SealedStore implements Store {
  /** As it lies on the disk. */
  readonly stored: Store;
  readonly #keys: KeyRing;
  readonly #logger: Logger;
  /** Until then, Secrets are written in plain: servers of earlier versions may still read them. */
  isSealing = false;
  /** Secrets that were given as unreadable, by their keys in the store: caches have them so until they are written anew. */
  readonly closed = new Set<string>();
  onClosed: () => void = () => {};

  constructor(stored: Store, { keys, logger }: Sealing) {
    this.stored = stored;
    this.#keys = keys;
    this.#logger = logger;
  }

  async get(
    key: string,
    options?: { revision?: Revision },
  ): Promise<{ revision: Revision; kv: KeyValue | undefined }> {
    const found = await this.stored.get(key, options);
    if (!found.kv || !isSecretPlace(key)) return found;
    await this.#find([found.kv]);
    return { ...found, kv: this.#open(found.kv) };
  }

  async list(prefix: string, options?: ListOptions): Promise<ListResult> {
    const page = await this.stored.list(prefix, options);
    if (!mayHaveSecrets(prefix)) return page;
    await this.#find(page.items);
    return { ...page, items: page.items.map((kv) => this.#open(kv)) };
  }

  transact(transaction: Transaction): Promise<TransactionResult> {
    const { compares, operations } = transaction;
    if (!operations.some(({ key }) => isSecretPlace(key)) && !compares.some(({ key }) => isSecretPlace(key)))
      return this.stored.transact(transaction);
    return this.#transact(transaction);
  }

  async #transact({ compares, operations }: Transaction): Promise<TransactionResult> {
    const sealed = operations.map((operation) => this.#seal(operation));
    const result = await this.stored.transact({ compares, operations: sealed });
    if (result.succeeded) return result;
    await this.#find(result.current);
    return { ...result, current: result.current.map((kv) => kv && this.#open(kv)) };
  }

  watch(prefix: string, fromRevision: Revision, handler: WatchHandler): Watch {
    if (!mayHaveSecrets(prefix)) return this.stored.watch(prefix, fromRevision, handler);
    // What waits for a key holds up what comes after it.
    let waiting: Promise<void> | undefined;
    let isOver = false;
    const inTurn = (ready: Promise<void> | undefined, tell: () => void): void => {
      if (!waiting && !ready) {
        tell();
        return;
      }
      const turn = Promise.all([waiting, ready]).then(() => {
        if (waiting === turn) waiting = undefined;
        if (isOver) return;
        try {
          tell();
        } catch (error) {
          // As the store does with a handler that fails; nobody else would hear of it here.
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

  /** Throws ApiError ServiceUnavailable when there is no key: nothing is written in plain then. */
  #seal(operation: Operation): Operation {
    if (operation.type !== 'put' || !isSecretPlace(operation.key)) return operation;
    if (!this.isSealing) {
      // It is there for 30 days, and is never written again: not in plain then.
      const isPast = isVersionKey(operation.key);
      return isPast ? { ...operation, value: unreadableVersion('it was not encrypted yet') } : operation;
    }
    const { newest, place } = this.#keys;
    if (newest) return { ...operation, value: sealValue(newest, operation.key, operation.value) };
    throw new ApiError('ServiceUnavailable', `there is no key to encrypt Secrets with: see ${place}`);
  }

  /** Resolves when there are the keys that can be had. */
  #missing(values: readonly (KeyValue | undefined)[]): Promise<void> | undefined {
    const ids = new Set<string>();
    for (const kv of values) {
      const id = kv && isSecretPlace(kv.key) ? sealingKeyOf(kv.value) : undefined;
      if (id !== undefined && !this.#keys.get(id)) ids.add(id);
    }
    if (ids.size === 0) return undefined;
    return this.#keys.find([...ids]).catch((error: unknown) => {
      this.#logger.error({ err: error }, 'keys of Secrets could not be taken over from other servers');
    });
  }

  async #find(values: readonly (KeyValue | undefined)[]): Promise<void> {
    await this.#missing(values);
  }

  #openEvents(events: StoreEvent[]): StoreEvent[] {
    if (!events.some((event) => event.type === 'put' && isSecretPlace(event.kv.key))) return events;
    return events.map((event) => (event.type === 'put' ? { type: 'put', kv: this.#open(event.kv) } : event));
  }

  #open(kv: KeyValue): KeyValue {
    const id = isSecretPlace(kv.key) ? sealingKeyOf(kv.value) : undefined;
    if (id === undefined) return kv;
    const opened = this.tryOpen(kv);
    if (opened) return { ...kv, value: opened };
    const why = this.#keys.get(id)
      ? 'it was changed in the store, or moved there from another name; delete the Secret'
      : `it is encrypted with the key ${id}, which no server has: put that key back into ${this.#keys.place}, or delete the Secret`;
    if (isVersionKey(kv.key)) return { ...kv, value: unreadableVersion(why) };
    if (!this.closed.has(kv.key)) {
      this.closed.add(kv.key);
      this.onClosed();
    }
    return { ...kv, value: unreadableSecret(kv.key.slice(secretPlaces.objects.length), why) };
  }

  /** In plain; undefined when there is no key that opens it. */
  tryOpen({ key: place, value }: Pick<KeyValue, 'key' | 'value'>): Buffer | undefined {
    const id = sealingKeyOf(value);
    if (id === undefined) return value;
    return tryOpen(this.#keys.get(id), place, value);
  }
}
