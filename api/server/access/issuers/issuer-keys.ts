/**
 * The keys an issuer signs with: found by its own description, fetched when the first token comes, and again when a token
 * names a key that is not known. Keys that are known stay good while the issuer is away.
 *
 * Invariant: an issuer that does not answer is asked once in a while, and only its own tokens wait for it.
 */
import {
  createLocalJWKSet,
  createRemoteJWKSet,
  customFetch,
  errors,
  type FlattenedJWSInput,
  type JWTHeaderParameters,
} from 'jose';
import type { Clock } from '../../../../lib/clock.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { isHttpsUrl } from '../../../../lib/https-url.ts';
import type { Logger } from '../../../../lib/logger.ts';
import { type ProviderFetch, providerFetch } from '../../../../lib/provider-fetch.ts';
import { ApiError } from '../../../meta/api-error.ts';
import type { IssuerConfig } from './issuer-config.ts';

const timeoutMs = 5000;
/** After a failure nobody waits for the next one. */
const quietMs = 10_000;
/** Keys that the issuer has taken back are forgotten after so long. */
const renewMs = 3_600_000;

type RemoteKeys = ReturnType<typeof createRemoteJWKSet>;
type Key = Awaited<ReturnType<RemoteKeys>>;

export class IssuerKeys {
  readonly #issuer: IssuerConfig['issuer'];
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #fetch: ProviderFetch;
  #found: Promise<RemoteKeys> | undefined;
  #quietUntilMs = Number.NEGATIVE_INFINITY;
  #renewedMs = 0;

  constructor(issuer: IssuerConfig['issuer'], { clock, logger }: { clock: Clock; logger: Logger }) {
    this.#issuer = issuer;
    this.#clock = clock;
    this.#logger = logger;
    this.#fetch = providerFetch({ ca: issuer.certificateAuthority, timeoutMs });
  }

  /** For `jwtVerify`. Throws ApiError ServiceUnavailable when the issuer is needed and away. */
  async key(header: JWTHeaderParameters, token: FlattenedJWSInput): Promise<Key> {
    const isQuiet = this.#clock.monotonicMs() < this.#quietUntilMs;
    try {
      if (isQuiet && !this.#found) throw new ApiError('ServiceUnavailable', 'it gave no answer a moment ago');
      const remote = await (this.#found ??= this.#find());
      const known = remote.jwks();
      if (isQuiet && known) return await createLocalJWKSet(known)(header, token);
      const key = await remote(header, token);
      this.#renewSometimes(remote);
      return key;
    } catch (error) {
      if (error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWKSMultipleMatchingKeys)
        throw error;
      if (!isQuiet) this.#note(error);
      const why = `the keys of ${this.#issuer.url} cannot be had: ${messageOf(error)}`;
      throw new ApiError('ServiceUnavailable', why, {}, error);
    }
  }

  async #find(): Promise<RemoteKeys> {
    const { url, discoveryURL = `${url.replace(/\/$/, '')}/.well-known/openid-configuration` } = this.#issuer;
    const answer = await this.#fetch(discoveryURL);
    if (!answer.ok) throw new Error(`${discoveryURL} answers with ${answer.status}`);
    const { issuer, jwks_uri: keys = '' } = (await answer.json()) as { issuer?: string; jwks_uri?: string };
    if (issuer !== url) throw new Error(`${discoveryURL} is that of ${issuer}`);
    if (!isHttpsUrl(keys)) throw new Error(`${discoveryURL} names no https URL for keys`);
    this.#renewedMs = this.#clock.monotonicMs();
    return createRemoteJWKSet(new URL(keys), {
      timeoutDuration: timeoutMs,
      cacheMaxAge: Number.POSITIVE_INFINITY,
      [customFetch]: this.#fetch,
    });
  }

  #renewSometimes(remote: RemoteKeys): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#renewedMs < renewMs) return;
    this.#renewedMs = nowMs;
    remote.reload().catch((error: unknown) => this.#note(error));
  }

  #note(error: unknown): void {
    const isFound = this.#found?.then((remote) => remote.jwks() !== undefined).catch(() => false);
    void isFound?.then((isKnown) => {
      if (!isKnown) this.#found = undefined;
    });
    this.#quietUntilMs = this.#clock.monotonicMs() + quietMs;
    this.#logger.warn({ err: error, issuer: this.#issuer.url }, 'an issuer of tokens cannot be reached');
  }
}
