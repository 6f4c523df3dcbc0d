/**
 * The keys that a server has for Secrets: the newest encrypts, all open. A key that is missing is asked for from the other servers.
 *
 * Invariant: a key is in the file before it encrypts anything.
 */
import { type Clock, systemClock } from '../../../lib/clock.ts';
import { readKeyFile, writeKeyFile } from './key-file.ts';
import { newSecretKey, type SecretKey } from './sealed-value.ts';

/** All that are reached; those that are not have none to give. */
export type AskOthers = () => Promise<readonly SecretKey[]>;

/** Who does not have a key now will not have it in the next moment. */
const askAgainMs = 10_000;

export interface KeyRingOptions {
  /** Absent: they are gone with this process. */
  file?: string;
  clock?: Clock;
}

export class KeyRing {
  readonly #file: string | undefined;
  readonly #clock: Clock;
  /** The newest first. */
  #keys: readonly SecretKey[] = [];
  #changing: Promise<unknown> = Promise.resolve();
  readonly #asked = new Map<string, { atMs: number; answer: Promise<void> }>();
  askOthers: AskOthers = async () => [];

  constructor({ file, clock = systemClock }: KeyRingOptions = {}) {
    this.#file = file;
    this.#clock = clock;
  }

  get all(): readonly SecretKey[] {
    return this.#keys;
  }

  /** Encrypts. Undefined until there is any. */
  get newest(): SecretKey | undefined {
    return this.#keys[0];
  }

  /** Where people put a key back. */
  get place(): string {
    return this.#file ?? 'memory';
  }

  get(id: string): SecretKey | undefined {
    return this.#keys.find((key) => key.id === id);
  }

  /** Reads what the file has now: somebody may have put a key back. Throws when it cannot be read. */
  read(): Promise<void> {
    return this.#change((keys) => keys);
  }

  add(more: readonly SecretKey[]): Promise<void> {
    return this.#change((keys) => [...keys, ...more]);
  }

  /** It is the newest, whatever clock the others were made by. */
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

  /** Looks into the file, then asks the other servers. Resolves when all that can be had of them are there. */
  async find(ids: readonly string[]): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const missing = ids.filter((id) => !this.get(id));
    const unasked = missing.filter((id) => {
      const asked = this.#asked.get(id);
      return !asked || nowMs - asked.atMs >= askAgainMs;
    });
    if (unasked.length > 0) {
      const answer = this.#fetch(unasked);
      for (const id of unasked) this.#asked.set(id, { atMs: nowMs, answer });
    }
    // Whoever comes second waits for the same answer.
    await Promise.all(missing.map((id) => this.#asked.get(id)?.answer));
  }

  async #fetch(missing: readonly string[]): Promise<void> {
    await this.read().catch(() => {});
    if (missing.every((id) => this.get(id))) return;
    const found = await this.askOthers();
    if (!found.some(({ id }) => missing.includes(id))) return;
    // The others have them in their files: they are good also where this one cannot be written.
    this.#keys = inOrder([...this.#keys, ...found]);
    await this.add(found);
  }

  /** One after another: each begins with what the file has. */
  #change(decide: (keys: readonly SecretKey[]) => readonly SecretKey[]): Promise<void> {
    const changed = this.#changing.then(async () => {
      const stored = this.#file === undefined ? [] : await readKeyFile(this.#file);
      const next = inOrder(decide([...stored, ...this.#keys]));
      if (this.#file !== undefined && !isSame(next, inOrder(stored))) await writeKeyFile(this.#file, next);
      this.#keys = next;
    });
    this.#changing = changed.catch(() => {});
    return changed;
  }
}

/** Each once. Of two that were made at once, all servers take the same. */
function inOrder(keys: readonly SecretKey[]): SecretKey[] {
  const byId = new Map(keys.map((key) => [key.id, key]));
  return [...byId.values()].sort(
    (left, right) => Date.parse(right.made) - Date.parse(left.made) || (left.id < right.id ? -1 : 1),
  );
}

function isSame(left: readonly SecretKey[], right: readonly SecretKey[]): boolean {
  return left.length === right.length && left.every(({ id }, at) => right[at]?.id === id);
}
