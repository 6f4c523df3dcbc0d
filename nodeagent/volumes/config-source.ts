/**
 * Reads ConfigMaps and Secrets from the API server. The results are cached for a few seconds, and all tasks
 * on the node share the cache. Each task also keeps the last copy that was read successfully, and uses that
 * copy while the API server is unreachable.
 */
import { ConfigMap, Secret } from '../../api/kinds/resources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client, ObjectKey } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { withApiTimeout } from './api-timeout.ts';

export type ConfigKind = 'configMap' | 'secret';
/** The data of a ConfigMap or Secret, by key. */
export type ConfigData = ReadonlyMap<string, Buffer>;

export const maxConfigAgeMs = 3000;

/** Formats a reference for messages, such as `configmap "web"`. */
export function formatConfigRef(kind: ConfigKind, name: string): string {
  return `${kind.toLowerCase()} ${JSON.stringify(name)}`;
}

export class ConfigSource {
  readonly #client: Pick<Client, 'get'>;
  readonly #clock: Clock;
  readonly #cache = new Map<string, { atMs: number; data: Promise<ConfigData | undefined> }>();

  constructor(client: Pick<Client, 'get'>, clock: Clock) {
    this.#client = client;
    this.#clock = clock;
  }

  /**
   * Returns an object's data, at revision `asOf` if that is set. Returns undefined if the object does not
   * exist, and throws ApiError if the request fails.
   */
  read(kind: ConfigKind, key: ObjectKey, asOf?: string): Promise<ConfigData | undefined> {
    const nowMs = this.#clock.monotonicMs();
    for (const [known, { atMs }] of this.#cache) if (nowMs - atMs > maxConfigAgeMs) this.#cache.delete(known);
    const id = `${kind}/${key.namespace}/${key.name}@${asOf ?? 'now'}`;
    const answer = this.#cache.get(id) ?? {
      atMs: nowMs,
      data: withApiTimeout(this.#clock, this.#fetch(kind, key, asOf).catch(undefinedIfNotFound)),
    };
    this.#cache.set(id, answer);
    answer.data.catch(() => this.#cache.delete(id));
    return answer.data;
  }

  async #fetch(kind: ConfigKind, key: ObjectKey, asOf: string | undefined): Promise<ConfigData> {
    if (kind === 'secret') return decoded({}, (await this.#client.get(Secret, key, { asOf })).data);
    const { data, binaryData } = await this.#client.get(ConfigMap, key, { asOf });
    return decoded(data, binaryData);
  }
}

function decoded(texts: Record<string, string> = {}, base64: Record<string, string> = {}): ConfigData {
  return new Map([
    ...Object.entries(texts).map(([key, value]) => [key, Buffer.from(value)] as const),
    ...Object.entries(base64).map(([key, value]) => [key, Buffer.from(value, 'base64')] as const),
  ]);
}
