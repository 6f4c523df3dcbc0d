/**
 * Shares service account token keys between API servers. Each server signs tokens with its own private key,
 * which never leaves its machine. The server publishes an entry in the store with its public key and the
 * latest time at which its tokens can expire. Every server accepts tokens that are signed with any published
 * key.
 *
 * During a key rotation (api/kinds/access/rotations.ts), each server generates a new key and publishes it
 * along with its previous keys.
 *
 * Invariant: each server has only one entry in the store. If a server restarts with different keys, all
 * tokens signed with its old keys become invalid.
 */
import { isDeepStrictEqual } from 'node:util';
import { Loop } from '../../../lib/loop.ts';
import { entryIn, type RecordData } from '../../kinds/access/credentials-record.ts';
import { reportKey, stepOf, type TokenKeyRotation, tokenKeyRotation } from '../../kinds/access/rotations.ts';
import { names } from '../../kinds/names.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { KeyValue, Watch } from '../../store/store.ts';
import { createTokenKey } from '../access/pki.ts';
import { credentialsKey, onCredentialsChange } from '../access/revoked-certificates.ts';
import { formerKeysOf, publicKeyOf, type TokenKeys } from '../access/service-account-tokens.ts';
import type { Backend } from '../call.ts';
import { tokenKeyKey, tokenKeyPrefix } from '../objects/keys.ts';
import type { ApiServerAddress } from './kubernetes-service.ts';

interface PublishedKey {
  /** The PEM-encoded public key. */
  publicKey: string;
  untilMs: number;
  /**
   * The public keys (PEM) of this API server's earlier signing keys. They are published so that tokens signed
   * before a key rotation can still be verified. Unset in entries written by older Gantry versions.
   */
  former?: string[];
  rotation?: number;
}

/** Persists an API server's token keys so that they survive a restart. */
export type SaveTokenKeys = (keys: TokenKeys) => Promise<void>;

const intervalMs = 30_000;
const hourMs = 3_600_000;

export class TokenKeyExchange {
  readonly #backend: Backend;
  readonly #key: string;
  readonly #loop: Loop;
  readonly #reportKey: string;
  readonly #save: SaveTokenKeys | undefined;
  #watch: Watch | undefined;
  #unsubscribe: (() => void) | undefined;

  constructor(backend: Backend, { address, port }: ApiServerAddress, save?: SaveTokenKeys) {
    const { clock, logger } = backend;
    this.#backend = backend;
    this.#key = tokenKeyKey(`${address}:${port}`);
    this.#reportKey = reportKey(tokenKeyRotation, address);
    this.#save = save;
    const backoff = { baseMs: 100, maxMs: intervalMs };
    this.#loop = new Loop({
      name: 'token-keys',
      step: () => this.#settle(),
      intervalMs,
      backoff,
      clock,
      logger,
    });
  }

  start(): void {
    this.#unsubscribe = onCredentialsChange(this.#backend.cache, () => this.#loop.wake());
    this.#loop.start();
  }

  async stop(): Promise<void> {
    this.#unsubscribe?.();
    this.#watch?.cancel();
    await this.#loop.stop();
  }

  async #settle(): Promise<void> {
    const { store, tokens, cache, clock } = this.#backend;
    const { items, revision } = await store.list(tokenKeyPrefix);
    this.#follow(revision + 1);
    const nowMs = clock.now();
    const data = cache.kind(names.ConfigMap).get(credentialsKey)?.fact(dataOf);
    const rotation = entryIn<TokenKeyRotation>(data, tokenKeyRotation.key);
    const keys = await this.#rotated(rotation);
    // Publish a new key before signing with it, so that the other servers can verify its tokens.
    await this.#publish(
      items.find(({ key }) => key === this.#key),
      keys,
    );
    if (keys !== tokens.keys) tokens.use(keys);
    const others = items.filter(({ key }) => key !== this.#key);
    const live = others.map(read).filter(({ untilMs }) => untilMs > nowMs);
    tokens.accept(live.flatMap((published) => acceptedOf(published, rotation?.oldestAccepted ?? 0)));
    if (rotation && isCurrent(keys, rotation)) await this.#report(data, rotation);
    for (const { key, modRevision } of others.filter((item) => read(item).untilMs <= nowMs))
      await store.transact({ compares: [{ key, modRevision }], operations: [{ type: 'delete', key }] });
  }

  /**
   * Carries out a rotation of the service account signing key on this server. Generates any key that the
   * rotation needs, saves the updated keys and returns them. Returns the current keys if they are already up
   * to date, or if saving fails.
   */
  async #rotated(rotation: TokenKeyRotation | undefined): Promise<TokenKeys> {
    const { tokens, logger } = this.#backend;
    const { keys } = tokens;
    if (!rotation || isCurrent(keys, rotation)) return keys;
    const isRetired = (keys.rotation ?? 0) < rotation.oldestAccepted;
    const next =
      keys.rotation === rotation.id
        ? { ...keys, former: '' }
        : {
            signing: createTokenKey(),
            former: isRetired ? '' : publicKeyOf(keys) + (keys.former ?? ''),
            rotation: rotation.id,
          };
    try {
      await this.#save?.(next);
      return next;
    } catch (error) {
      logger.error({ err: error }, 'the service account key cannot be rotated: --pki-dir must be writable');
      return keys;
    }
  }

  async #report(data: RecordData | undefined, rotation: TokenKeyRotation): Promise<void> {
    const report = JSON.stringify({ step: stepOf(rotation) });
    if (data?.[this.#reportKey] === report) return;
    const { objects, kinds } = this.#backend;
    const { group, version, plural } = names.ConfigMap;
    const reported = (record: AnyObject): AnyObject => ({
      ...record,
      data: { ...dataOf(record), [this.#reportKey]: report },
    });
    await objects.change(
      kinds.byPlural(group, version, plural)!.kind,
      credentialsKey,
      (current) => ({ type: 'put', object: reported(current.parse()) }),
      { dryRun: false },
    );
  }

  /**
   * Watches the store for the public keys that API servers publish. This lets this server accept the tokens
   * of a newly started API server immediately.
   */
  #follow(fromRevision: number): void {
    this.#watch ??= this.#backend.store.watch(tokenKeyPrefix, fromRevision, {
      onEvents: () => this.#loop.wake(),
      onError: () => {
        this.#watch = undefined;
        this.#loop.wake();
      },
    });
  }

  /**
   * Writes this server's public keys to the store, so that other API servers can verify the service account
   * tokens that it signs. The entry has an expiry time, so that the keys of a server that is gone are
   * eventually removed.
   *
   * The entry must outlive the tokens. It is written to last two hours and renewed when one hour is left,
   * which covers the usual one-hour tokens. If this server has issued a longer-lived token, the entry is
   * extended until that token expires.
   */
  async #publish(written: KeyValue | undefined, keys: TokenKeys): Promise<void> {
    const { store, tokens, clock } = this.#backend;
    const [{ lastEndMs }, nowMs] = [tokens, clock.now()];
    const [publicKey, former] = [publicKeyOf(keys), formerKeysOf(keys)];
    const known = written && read(written);
    const isSame = known?.publicKey === publicKey && isDeepStrictEqual(known.former ?? [], former);
    const hasTokens = known && [publicKey, ...former].some((pem) => pem.trim() === known.publicKey.trim());
    const knownMs = hasTokens ? known.untilMs : 0;
    if (isSame && knownMs >= Math.max(lastEndMs, nowMs + hourMs)) return;
    const untilMs = Math.max(lastEndMs, knownMs, nowMs + 2 * hourMs);
    const own: PublishedKey = { publicKey, untilMs, former, rotation: keys.rotation ?? 0 };
    const value = Buffer.from(JSON.stringify(own));
    await store.transact({ compares: [], operations: [{ type: 'put', key: this.#key, value }] });
  }
}

function read({ value }: KeyValue): PublishedKey {
  return JSON.parse(value.toString()) as PublishedKey;
}

function dataOf({ data }: AnyObject): RecordData | undefined {
  return data as RecordData | undefined;
}

/**
 * Returns whether this API server has caught up with the given rotation of the token signing keys. Two
 * conditions must hold:
 * - The server's current key was generated for this rotation.
 * - The server has dropped its previous keys, unless the rotation still accepts tokens signed with them.
 */
function isCurrent({ rotation: own, former }: TokenKeys, { id, oldestAccepted }: TokenKeyRotation): boolean {
  return own === id && (!former || oldestAccepted < id);
}

function acceptedOf(
  { publicKey, former = [], rotation = 0 }: PublishedKey,
  oldestAccepted: number,
): string[] {
  if (rotation < oldestAccepted) return [];
  return rotation > oldestAccepted ? [publicKey, ...former] : [publicKey];
}
