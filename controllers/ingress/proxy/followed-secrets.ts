/**
 * The Secrets that Ingresses name, read one by one: the proxies may read no others, and so can watch none. They are read anew in
 * turns, more often while one is missing: people write the Ingress first.
 */
import { Secret } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';

const missingPauseMs = 1_000;
const usualPauseMs = 10_000;
/** With many, twenty a second. */
const pauseForEachMs = 50;

export class FollowedSecrets {
  readonly #known = new Map<string, Secret | undefined>();
  readonly #client: Client;
  readonly #onChange: () => void;
  readonly #loop: Loop;
  #wanted: ReadonlySet<string> = new Set();

  constructor({
    client,
    onChange,
    ...rest
  }: { client: Client; onChange: () => void; clock: Clock; logger: Logger }) {
    this.#client = client;
    this.#onChange = onChange;
    this.#loop = new Loop({
      name: 'secrets of ingresses',
      step: () => this.#readAll(),
      intervalMs: usualPauseMs,
      ...rest,
    });
  }

  start(): void {
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  get(key: string): Secret | undefined {
    return this.#known.get(key);
  }

  /** Resolves when those that are new were read. */
  async want(keys: readonly string[]): Promise<void> {
    this.#wanted = new Set(keys);
    for (const key of this.#known.keys()) if (!this.#wanted.has(key)) this.#known.delete(key);
    const isNew = keys.filter((key) => !this.#known.has(key));
    for (const key of isNew) await this.#read(key);
    if (isNew.length > 0) this.#loop.wake();
  }

  async #readAll(): Promise<number> {
    let isChanged = false;
    for (const key of this.#wanted) isChanged = (await this.#read(key)) || isChanged;
    if (isChanged) this.#onChange();
    const isMissing = [...this.#wanted].some((key) => !this.#known.get(key));
    return Math.max(isMissing ? missingPauseMs : usualPauseMs, this.#wanted.size * pauseForEachMs);
  }

  /** Whether it is another than before. What cannot be read now stays as it was. */
  async #read(key: string): Promise<boolean> {
    const [namespace = '', name = ''] = key.split('/');
    const old = this.#known.get(key);
    // One that is forbidden is named by an Ingress all the same: that API server has not heard of it yet.
    const secret = await this.#client
      .get(Secret, { namespace, name })
      .catch((error: unknown) => (hasReason(error, 'NotFound') ? undefined : old));
    if (this.#known.has(key) && secret?.metadata.resourceVersion === old?.metadata.resourceVersion)
      return false;
    this.#known.set(key, secret);
    return true;
  }
}
