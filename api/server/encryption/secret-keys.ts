/**
 * Looks after what Secrets are encrypted with: finds or makes the first key, encrypts what is still in plain or has a former key, and
 * drops keys that nothing needs any more. All servers do so; who comes second finds nothing to do.
 */

import type { Clock } from '../../../lib/clock.ts';
import { hostAndPort } from '../../../lib/ip-address.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { names, systemNamespace } from '../../kinds/names.ts';
import { ApiError } from '../../meta/api-error.ts';
import { sealingKeyOf } from '../../meta/sealing-key.ts';
import type { KeyValue } from '../../store/store.ts';
import { allUnder } from '../objects/all-under.ts';
import { apiServerPrefix, storeKey } from '../objects/keys.ts';
import { parseKeys } from './key-file.ts';
import type { KeyRing } from './key-ring.ts';
import { type SealedStore, secretPlaces } from './sealed-store.ts';
import type { SecretKey } from './sealed-value.ts';

export const secretKeysPath = '/secret-keys';
const intervalMs = 3_600_000;
/** A build that was just installed may be taken back, and the former reads plain Secrets alone. */
const trialMs = 10 * 60_000;
const retryMs = 60_000;
/** Backups of that age can be put back without further ado. */
const keptAfterMs = 30 * 86_400_000;
const askMs = 3000;

interface Parts {
  store: SealedStore;
  keys: KeyRing;
  clock: Clock;
  logger: Logger;
  /** GET, with the certificate of an API server. */
  ask: (url: URL, signal: AbortSignal) => Promise<AsyncIterable<Buffer> | Buffer[]>;
}

/** What an API server says of itself in the store. */
export interface RegisteredServer {
  address: string;
  port: number;
  /** It can read what is encrypted; absent in earlier versions. */
  readsSealed?: boolean;
}

/** How much is encrypted with each key; `''` is for plain text. */
export type KeyUse = Map<string, { secrets: number; versions: number }>;

export class SecretKeys {
  readonly #parts: Parts;
  readonly #loop: Loop;
  readonly #startedMs: number;
  /** Somebody has put them here for a backup that is still to come. */
  readonly #added = new Set<string>();
  /** Names of Secrets that nobody can read. */
  unreadable: readonly string[] = [];
  /** Why there is no key. */
  problem: string | undefined;

  constructor(parts: Parts) {
    const { clock, logger, keys } = parts;
    this.#parts = parts;
    this.#startedMs = clock.monotonicMs();
    keys.askOthers = () => this.#askOthers();
    this.#loop = new Loop({ name: 'secret-keys', intervalMs, clock, logger, step: () => this.#settle() });
    parts.store.onClosed = () => this.#loop.wake();
  }

  get keys(): readonly SecretKey[] {
    return this.#parts.keys.all;
  }

  /** Resolves when new Secrets are encrypted, unless there is a reason to wait. */
  async start(): Promise<void> {
    await this.#begin().catch((error: unknown) => {
      this.#parts.logger.error({ err: error }, 'Secrets are not encrypted yet');
    });
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  /** As KeyRing's. */
  find(ids: readonly string[]): Promise<void> {
    return this.#parts.keys.find(ids);
  }

  /** As SealedStore's. */
  tryOpen(value: Pick<KeyValue, 'key' | 'value'>): Buffer | undefined {
    return this.#parts.store.tryOpen(value);
  }

  /** Keys from elsewhere: of a backup, or that were lost here. */
  async add(keys: readonly SecretKey[]): Promise<void> {
    for (const { id } of keys) this.#added.add(id);
    await this.#parts.keys.add(keys);
    this.#loop.wake();
  }

  /** From now on a new key encrypts; what there is follows in the background. */
  async rotate(): Promise<SecretKey> {
    if (!this.#parts.store.isSealing)
      throw new ApiError(
        'Conflict',
        this.problem ?? 'Secrets are not encrypted yet: try again in some minutes',
      );
    const made = await this.#parts.keys.make();
    this.#loop.wake();
    return made;
  }

  async uses(): Promise<KeyUse> {
    const uses: KeyUse = new Map();
    for (const [part, place] of Object.entries(secretPlaces))
      for await (const { value } of allUnder(this.#parts.store.stored, place)) {
        const id = sealingKeyOf(value) ?? '';
        const use = uses.get(id) ?? { secrets: 0, versions: 0 };
        use[part === 'objects' ? 'secrets' : 'versions']++;
        uses.set(id, use);
      }
    return uses;
  }

  async #settle(): Promise<number | undefined> {
    const { keys, store } = this.#parts;
    await this.#begin();
    if (!store.isSealing) return retryMs;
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

  /** `successor`: the key that was made next. */
  #isOld(successor: SecretKey): boolean {
    return this.#parts.clock.now() - Date.parse(successor.made) > keptAfterMs;
  }

  async #begin(): Promise<void> {
    const { keys, store } = this.#parts;
    if (store.isSealing && keys.newest) return;
    if (!(await this.#mayBegin())) return;
    try {
      if (!keys.newest) await keys.read();
      if (!keys.newest) await keys.add(await this.#askOthers());
      if (!keys.newest) await keys.make();
      this.problem = undefined;
    } catch (error) {
      this.problem = `Secrets cannot be encrypted: ${(error as Error).message}`;
      throw error;
    }
    store.isSealing = true;
  }

  /** Not while a server may run, or come back, that cannot read what is encrypted. */
  async #mayBegin(): Promise<boolean> {
    const { store, clock } = this.#parts;
    let hasPlain = false;
    for await (const { value } of allUnder(store.stored, secretPlaces.objects)) {
      if (sealingKeyOf(value) !== undefined) {
        // Even while there is no key: then none is written in plain.
        store.isSealing = true;
        return true;
      }
      hasPlain = true;
    }
    const servers = await this.#servers();
    if (!servers.every(({ readsSealed }) => readsSealed)) return false;
    if (clock.monotonicMs() - this.#startedMs >= trialMs) return true;
    return !hasPlain && (await this.#isWithoutPast());
  }

  /** No earlier version has begun this cluster: the store is new, or somebody has a key already. */
  async #isWithoutPast(): Promise<boolean> {
    const { store, keys } = this.#parts;
    const { kv } = await store.stored.get(storeKey(names.Namespace, systemNamespace));
    if (!kv || keys.newest) return true;
    return (await this.#askOthers()).length > 0;
  }

  async #rewrite(): Promise<void> {
    const { store, keys, logger } = this.#parts;
    // Written anew as soon as they can be read: by that, the caches learn of it.
    const closed = [...store.closed];
    const lost = new Set<string>();
    for await (const kv of allUnder(store.stored, secretPlaces.objects)) {
      const id = sealingKeyOf(kv.value);
      if (id === keys.newest?.id && !store.closed.has(kv.key)) continue;
      if (id !== undefined) await keys.find([id]);
      const value = store.tryOpen(kv);
      if (value) await this.#replace(kv, value);
      else lost.add(kv.key);
    }
    for (const key of closed) if (!lost.has(key)) store.closed.delete(key);
    const unreadable = [...lost].map((key) => key.slice(secretPlaces.objects.length));
    if (unreadable.length > 0 && unreadable.join() !== this.unreadable.join())
      logger.error({ secrets: unreadable.slice(0, 20) }, 'these Secrets cannot be read: their key is lost');
    this.unreadable = unreadable;
  }

  /** Whoever changed it meanwhile has encrypted it. */
  async #replace({ key, modRevision }: KeyValue, value: Buffer): Promise<void> {
    const { store } = this.#parts;
    await store.transact({ compares: [{ key, modRevision }], operations: [{ type: 'put', key, value }] });
  }

  async #servers(): Promise<RegisteredServer[]> {
    const { items } = await this.#parts.store.stored.list(apiServerPrefix);
    return items.map(({ value }) => JSON.parse(value.toString()) as RegisteredServer);
  }

  async #askOthers(): Promise<SecretKey[]> {
    const { clock } = this.#parts;
    const limit = new AbortController();
    const timer = clock.after(askMs, () => limit.abort());
    const answers = (await this.#servers()).map(({ address, port }) =>
      this.#ask(`https://${hostAndPort(address, port)}${secretKeysPath}/content`, limit.signal).catch(
        () => [],
      ),
    );
    return (await Promise.all(answers).finally(() => timer.cancel())).flat();
  }

  async #ask(url: string, signal: AbortSignal): Promise<SecretKey[]> {
    const chunks: Buffer[] = [];
    for await (const chunk of await this.#parts.ask(new URL(url), signal)) chunks.push(chunk);
    return parseKeys(Buffer.concat(chunks).toString(), url);
  }
}
