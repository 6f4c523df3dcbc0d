/**
 * Manages the keys that encrypt Secrets at rest. A background loop finds or generates the first key. It
 * re-encrypts Secrets that are in plaintext or use an older key, and drops keys that are no longer needed.
 * Every API server runs the loop, which is safe because the work is idempotent.
 */

import type { Clock } from '../../../lib/clock.ts';
import { hostAndPort } from '../../../lib/ip-address.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import { encryptionKeyIdOf } from '../../meta/encryption-header.ts';
import type { KeyValue } from '../../store/store.ts';
import { apiServerPrefix, storeKey } from '../objects/keys.ts';
import { scanPrefix } from '../objects/scan-prefix.ts';
import { type EncryptedStore, secretPrefixes } from './encrypted-store.ts';
import type { SecretKey } from './encrypted-value.ts';
import { parseKeys } from './key-file.ts';
import type { KeyRing } from './key-ring.ts';

export const secretKeysPath = '/secret-keys';
const intervalMs = 3_600_000;
/**
 * After an upgrade, the API server waits this long from startup before it starts to encrypt Secrets. The
 * upgrade may still be rolled back during that time, and the previous release cannot read encrypted Secrets.
 */
const rollbackWindowMs = 10 * 60_000;
const retryMs = 60_000;
/**
 * How long an encryption key is kept after a rotation has replaced it. During this time, a backup that was
 * encrypted with the old key can be restored without importing that key.
 */
const keyRetentionMs = 30 * 86_400_000;
const askMs = 3000;

interface SecretKeysOptions {
  store: EncryptedStore;
  keys: KeyRing;
  clock: Clock;
  logger: Logger;
  /** Sends a GET request to another API server, authenticated with this server's client certificate. */
  requestPeer: (url: URL, signal: AbortSignal) => Promise<AsyncIterable<Buffer> | Buffer[]>;
}

/** The entry that an API server writes to the store to register itself. */
export interface RegisteredServer {
  address: string;
  port: number;
  /** The issuers and audiences of the server's service account tokens. Unset in earlier releases. */
  tokens?: { issuers: readonly string[]; audiences: readonly string[] };
  /**
   * Whether the server can read encrypted Secrets. Unset if the server runs a Gantry release that does not
   * support encryption.
   */
  readsSealed?: boolean;
}

/**
 * Maps the ID of each encryption key to the number of values that it encrypts. Current Secrets and their
 * previous versions are counted separately. Plaintext values are counted under the ID `''`.
 */
export type KeyUse = Map<string, { secrets: number; versions: number }>;

export class SecretKeys {
  readonly #parts: SecretKeysOptions;
  readonly #loop: Loop;
  readonly #startedMs: number;
  /**
   * The IDs of the keys that an administrator imported. These keys are retained even if no Secret uses them,
   * because the administrator may later restore a backup that needs them.
   */
  readonly #added = new Set<string>();
  /** The `namespace/name` of each Secret that cannot be decrypted. */
  unreadable: readonly string[] = [];
  /** Set if no encryption key is available. The value is an error message that explains why. */
  problem: string | undefined;
  /** Called when writes must begin to use another key. */
  onChange: () => void = () => {};

  constructor(parts: SecretKeysOptions) {
    const { clock, logger, keys } = parts;
    this.#parts = parts;
    this.#startedMs = clock.monotonicMs();
    keys.fetchFromPeers = () => this.#fetchPeerKeys();
    this.#loop = new Loop({ name: 'secret-keys', intervalMs, clock, logger, step: () => this.#reconcile() });
    parts.store.onClosed = () => this.#loop.wake();
  }

  get keys(): readonly SecretKey[] {
    return this.#parts.keys.all;
  }

  get isEncrypting(): boolean {
    return this.#parts.store.isEncrypting;
  }

  /** Follows the process that manages this API server's keys. A worker process calls this instead of `start`. */
  async adopt(keys: readonly SecretKey[], isEncrypting: boolean): Promise<void> {
    await this.#parts.keys.add(keys);
    this.#parts.store.isEncrypting = isEncrypting;
  }

  /**
   * Enables Secret encryption, and starts the background loop that manages the encryption keys. Older
   * releases cannot read encrypted Secrets. Encryption is therefore deferred while an API server runs such a
   * release, or while an upgrade could be rolled back to one.
   */
  async start(): Promise<void> {
    await this.#begin().catch((error: unknown) => {
      this.#parts.logger.error({ err: error }, 'failed to enable Secret encryption; will retry');
    });
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /**
   * Looks for encryption keys that this API server does not have, first in the key file and then on the other
   * API servers. See `KeyRing.find`.
   */
  find(ids: readonly string[]): Promise<void> {
    return this.#parts.keys.find(ids);
  }

  /** Returns the plaintext of a stored value, or undefined if no available key can decrypt it. */
  tryOpen(value: Pick<KeyValue, 'key' | 'value'>): Buffer | undefined {
    return this.#parts.store.tryOpen(value);
  }

  /**
   * Imports encryption keys. For example, these can be the keys that a backup was encrypted with, or keys
   * that this cluster has lost.
   */
  async add(keys: readonly SecretKey[]): Promise<void> {
    for (const { id } of keys) this.#added.add(id);
    await this.#parts.keys.add(keys);
    this.onChange();
    this.#loop.wake();
  }

  /**
   * Generates a new key, which encrypts all later writes. Existing Secrets are re-encrypted in the
   * background.
   */
  async rotate(): Promise<SecretKey> {
    if (!this.#parts.store.isEncrypting)
      throw new ApiError(
        'Conflict',
        this.problem ??
          'cannot rotate the encryption key, because Secret encryption is not enabled yet. Encryption starts when every API server runs a release that supports it and the upgrade can no longer be rolled back; try again in a few minutes',
      );
    const made = await this.#parts.keys.make();
    this.onChange();
    this.#loop.wake();
    return made;
  }

  async uses(): Promise<KeyUse> {
    const uses: KeyUse = new Map();
    for (const [part, place] of Object.entries(secretPrefixes))
      for await (const { value } of scanPrefix(this.#parts.store.stored, place)) {
        const id = encryptionKeyIdOf(value) ?? '';
        const use = uses.get(id) ?? { secrets: 0, versions: 0 };
        use[part === 'objects' ? 'secrets' : 'versions']++;
        uses.set(id, use);
      }
    return uses;
  }

  async #reconcile(): Promise<number | undefined> {
    const { keys, store } = this.#parts;
    await this.#begin();
    if (!store.isEncrypting) return retryMs;
    await keys.read();
    await this.#rewrite();
    const pauseMs = this.unreadable.length > 0 ? retryMs : undefined;
    const former = keys.all.slice(1).filter((_key, at) => this.#isOld(keys.all[at]!));
    if (former.length === 0) return pauseMs;
    const uses = await this.uses();
    const isNeeded = (id: string): boolean => uses.has(id) || this.#added.has(id);
    await keys.drop(former.map(({ id }) => id).filter((id) => !isNeeded(id)));
    return pauseMs;
  }

  /**
   * Returns whether the retention period of a replaced key has passed. `successor` is the key that replaced
   * it.
   */
  #isOld(successor: SecretKey): boolean {
    return this.#parts.clock.now() - Date.parse(successor.made) > keyRetentionMs;
  }

  async #begin(): Promise<void> {
    const { keys, store } = this.#parts;
    if (store.isEncrypting && keys.newest) return;
    if (!(await this.#mayBegin())) return;
    try {
      if (!keys.newest) await keys.read();
      if (!keys.newest) await keys.add(await this.#fetchPeerKeys());
      if (!keys.newest) await keys.make();
      this.problem = undefined;
    } catch (error) {
      this.problem = `Secrets cannot be encrypted: ${(error as Error).message}`;
      throw error;
    }
    store.isEncrypting = true;
    this.onChange();
  }

  /**
   * Returns whether encryption of Secrets may be enabled. API servers of older releases cannot read encrypted
   * Secrets. Encryption must therefore wait while such a server is running, or while an upgrade could still
   * be rolled back to such a release.
   */
  async #mayBegin(): Promise<boolean> {
    const { store, clock } = this.#parts;
    let hasPlain = false;
    for await (const { value } of scanPrefix(store.stored, secretPrefixes.objects)) {
      if (encryptionKeyIdOf(value) !== undefined) {
        // Encrypted Secrets already exist, so enable encryption even if this server has no encryption key.
        // Without a key, writes of Secrets then fail instead of storing plaintext.
        store.isEncrypting = true;
        return true;
      }
      hasPlain = true;
    }
    const servers = await this.#servers();
    if (!servers.every(({ readsSealed }) => readsSealed)) return false;
    if (clock.monotonicMs() - this.#startedMs >= rollbackWindowMs) return true;
    return !hasPlain && (await this.#hasNoEarlierRelease());
  }

  /**
   * Encryption of Secrets normally starts after a delay, so that an upgrade can still be rolled back to a
   * Gantry release without encryption support. Returns true if that delay can be skipped, because the cluster
   * is new or because some API server already has an encryption key.
   */
  async #hasNoEarlierRelease(): Promise<boolean> {
    const { store, keys } = this.#parts;
    const { kv } = await store.stored.get(storeKey(names.Namespace, systemNamespace));
    if (!kv || keys.newest) return true;
    return (await this.#fetchPeerKeys()).length > 0;
  }

  async #rewrite(): Promise<void> {
    const { store, keys, logger } = this.#parts;
    // Rewrite each Secret that could not be decrypted, as soon as its encryption key is available. The watch
    // caches hold a placeholder object for such a Secret. The write produces a watch event, which replaces
    // the placeholder with the real Secret.
    const closed = [...store.closed];
    const lost = new Set<string>();
    for await (const kv of scanPrefix(store.stored, secretPrefixes.objects)) {
      const id = encryptionKeyIdOf(kv.value);
      if (id === keys.newest?.id && !store.closed.has(kv.key)) continue;
      if (id !== undefined) await keys.find([id]);
      const value = store.tryOpen(kv);
      if (value) await this.#replace(kv, value);
      else lost.add(kv.key);
    }
    for (const key of closed) if (!lost.has(key)) store.closed.delete(key);
    const unreadable = [...lost].map((key) => key.slice(secretPrefixes.objects.length));
    if (unreadable.length > 0 && unreadable.join() !== this.unreadable.join())
      logger.error(
        { secrets: unreadable.slice(0, 20) },
        "cannot decrypt Secrets because this API server does not have their encryption key; import a saved copy of the key with 'gantry key add'",
      );
    this.unreadable = unreadable;
  }

  /**
   * Rewrites a Secret, so that it is encrypted with the newest key. A write conflict is ignored, because the
   * conflicting write has already encrypted the Secret with that key.
   */
  async #replace({ key, modRevision }: KeyValue, value: Buffer): Promise<void> {
    const { store } = this.#parts;
    await store.transact({ compares: [{ key, modRevision }], operations: [{ type: 'put', key, value }] });
  }

  async #servers(): Promise<RegisteredServer[]> {
    const { items } = await this.#parts.store.stored.list(apiServerPrefix);
    return items.map(({ value }) => JSON.parse(value.toString()) as RegisteredServer);
  }

  async #fetchPeerKeys(): Promise<SecretKey[]> {
    const { clock } = this.#parts;
    const limit = new AbortController();
    const timer = clock.after(askMs, () => limit.abort());
    const answers = (await this.#servers()).map(({ address, port }) =>
      this.#requestPeer(`https://${hostAndPort(address, port)}${secretKeysPath}/content`, limit.signal).catch(
        () => [],
      ),
    );
    return (await Promise.all(answers).finally(() => timer.cancel())).flat();
  }

  async #requestPeer(url: string, signal: AbortSignal): Promise<SecretKey[]> {
    const chunks: Buffer[] = [];
    for await (const chunk of await this.#parts.requestPeer(new URL(url), signal)) chunks.push(chunk);
    return parseKeys(Buffer.concat(chunks).toString(), url);
  }
}
