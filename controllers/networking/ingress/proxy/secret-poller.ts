/**
 * Polls the Secrets that Ingresses reference. The ingress proxies cannot watch Secrets, because they have
 * permission to read only the referenced ones. Polling is faster while a Secret is missing, because users
 * often create an Ingress before its Secret.
 */
import { Secret } from '../../../../api/kinds/resources.ts';
import { hasReason } from '../../../../api/meta/api-error.ts';
import type { Client } from '../../../../client/client.ts';
import type { Clock } from '../../../../lib/clock.ts';
import type { Logger } from '../../../../lib/logger.ts';
import { Loop } from '../../../../lib/loop.ts';

const missingPauseMs = 1_000;
const usualPauseMs = 10_000;
/**
 * The polling interval grows with the number of Secrets, by this much per Secret. This limits polling to
 * about twenty reads per second when there are many Secrets.
 */
const pauseForEachMs = 50;

export class SecretPoller {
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
      name: 'ingress secret polling',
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

  /** Sets the Secrets to poll. Resolves once the newly added ones have been read. */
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

  /** Reads a Secret and returns whether it changed. If the read fails, the previous value is retained. */
  async #read(key: string): Promise<boolean> {
    const [namespace = '', name = ''] = key.split('/');
    const old = this.#known.get(key);
    // Treat Forbidden as temporary, like other errors. The API server denies the proxy access to a Secret
    // until it has observed an Ingress that references the Secret.
    const secret = await this.#client
      .get(Secret, { namespace, name })
      .catch((error: unknown) => (hasReason(error, 'NotFound') ? undefined : old));
    if (this.#known.has(key) && secret?.metadata.resourceVersion === old?.metadata.resourceVersion)
      return false;
    this.#known.set(key, secret);
    return true;
  }
}
