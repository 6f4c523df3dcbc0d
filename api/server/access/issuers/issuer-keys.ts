/**
 * The signing keys (JWKS) of an OIDC issuer. The issuer's discovery document gives their location. The keys
 * are fetched when the first token arrives, and again when a token refers to an unknown key. Cached keys
 * remain valid while the issuer is unreachable.
 *
 * Invariant: an unreachable issuer is retried only after a backoff period. Only requests with tokens from
 * that issuer are delayed.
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
/**
 * The backoff after a failed fetch of the issuer's keys. During the backoff, requests do not contact the
 * issuer, so they do not have to wait for another timeout.
 */
const backoffMs = 10_000;
/** How often the keys are refreshed, so that keys that the issuer has withdrawn stop being accepted. */
const renewMs = 3_600_000;

type RemoteKeys = ReturnType<typeof createRemoteJWKSet>;
type Key = Awaited<ReturnType<RemoteKeys>>;

export class IssuerKeys {
  readonly #issuer: IssuerConfig['issuer'];
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #fetch: ProviderFetch;
  #found: Promise<RemoteKeys> | undefined;
  #backoffUntilMs = Number.NEGATIVE_INFINITY;
  #renewedMs = 0;

  constructor(issuer: IssuerConfig['issuer'], { clock, logger }: { clock: Clock; logger: Logger }) {
    this.#issuer = issuer;
    this.#clock = clock;
    this.#logger = logger;
    this.#fetch = providerFetch({ ca: issuer.certificateAuthority, timeoutMs });
  }

  /**
   * Returns the key that verifies a token; used as the key resolver of `jwtVerify`. Throws ApiError
   * ServiceUnavailable if the keys must be fetched and the issuer is unreachable.
   */
  async key(header: JWTHeaderParameters, token: FlattenedJWSInput): Promise<Key> {
    const isBackingOff = this.#clock.monotonicMs() < this.#backoffUntilMs;
    try {
      if (isBackingOff && !this.#found)
        throw new ApiError(
          'ServiceUnavailable',
          'a recent request to the issuer failed; try again in a few seconds',
        );
      const remote = await (this.#found ??= this.#find());
      const known = remote.jwks();
      if (isBackingOff && known) return await createLocalJWKSet(known)(header, token);
      const key = await remote(header, token);
      this.#refreshPeriodically(remote);
      return key;
    } catch (error) {
      if (error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWKSMultipleMatchingKeys)
        throw error;
      if (!isBackingOff) this.#recordFailure(error);
      const why = `cannot fetch the signing keys of issuer ${this.#issuer.url}: ${messageOf(error)}`;
      throw new ApiError('ServiceUnavailable', why, {}, error);
    }
  }

  async #find(): Promise<RemoteKeys> {
    const { url, discoveryURL = `${url.replace(/\/$/, '')}/.well-known/openid-configuration` } = this.#issuer;
    const response = await this.#fetch(discoveryURL);
    if (!response.ok) throw new Error(`${discoveryURL} responded with HTTP status ${response.status}`);
    const { issuer, jwks_uri: keys = '' } = (await response.json()) as { issuer?: string; jwks_uri?: string };
    if (issuer !== url)
      throw new Error(`the discovery document at ${discoveryURL} is for a different issuer: ${issuer}`);
    if (!isHttpsUrl(keys))
      throw new Error(`the discovery document at ${discoveryURL} has no https URL in jwks_uri`);
    this.#renewedMs = this.#clock.monotonicMs();
    return createRemoteJWKSet(new URL(keys), {
      timeoutDuration: timeoutMs,
      cacheMaxAge: Number.POSITIVE_INFINITY,
      [customFetch]: this.#fetch,
    });
  }

  #refreshPeriodically(remote: RemoteKeys): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#renewedMs < renewMs) return;
    this.#renewedMs = nowMs;
    remote.reload().catch((error: unknown) => this.#recordFailure(error));
  }

  #recordFailure(error: unknown): void {
    const isFound = this.#found?.then((remote) => remote.jwks() !== undefined).catch(() => false);
    void isFound?.then((isKnown) => {
      if (!isKnown) this.#found = undefined;
    });
    this.#backoffUntilMs = this.#clock.monotonicMs() + backoffMs;
    this.#logger.warn(
      { err: error, issuer: this.#issuer.url },
      'cannot fetch the signing keys of an OIDC issuer',
    );
  }
}
