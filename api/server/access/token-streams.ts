/**
 * Terminates a long-running request if its bearer token is revoked while the request is open. This covers
 * watches, log streams and other streams. As in Kubernetes, the request continues if the token merely
 * expires. It also continues if an OpenID Connect provider revokes the token.
 */
import type { Clock } from '../../../lib/clock.ts';
import { tryOrUndefined } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import type { ApiRequest, ApiResponse } from '../http/request.ts';
import { type Authenticator, bearerToken } from './authenticate.ts';
import type { ServiceAccountTokens } from './service-account-tokens.ts';

const intervalMs = 5000;

interface Dependencies {
  tokens: ServiceAccountTokens;
  clock: Clock;
  logger: Logger;
}

export class TokenStreams {
  readonly #tokens: ServiceAccountTokens;
  readonly #authenticator: Authenticator;
  /** Maps each open request to a function that returns whether its token has been revoked. */
  readonly #open = new Map<ApiRequest, () => boolean>();
  readonly #loop: Loop;

  constructor({ tokens, clock, logger }: Dependencies, authenticator: Authenticator) {
    this.#tokens = tokens;
    this.#authenticator = authenticator;
    const step = async (): Promise<void> => {
      for (const [request, isRevoked] of this.#open) if (isRevoked()) request.disconnect?.();
    };
    this.#loop = new Loop({ name: 'token-streams', step, intervalMs, clock, logger });
  }

  /**
   * Called for every response. If the request is long-running and uses a bearer token, starts checking
   * periodically whether that token has been revoked.
   */
  add(request: ApiRequest, response: ApiResponse): void {
    if ((Buffer.isBuffer(response.body) && !response.stream) || request.certificate) return;
    const { authorization = '' } = request.headers;
    const token = bearerToken(authorization);
    if (token === undefined || !request.disconnect || request.signal.aborted) return;
    const isRefused = (): boolean => !this.#accepts(authorization);
    const isRevoked = this.#tokens.revocationCheck(token) ?? (isRefused() ? undefined : isRefused);
    if (!isRevoked) return;
    this.#open.set(request, isRevoked);
    request.signal.addEventListener('abort', () => this.#open.delete(request), { once: true });
    this.#loop.start();
  }

  stop(): Promise<void> {
    return this.#loop.stop();
  }

  #accepts(authorization: string): boolean {
    return tryOrUndefined(() => this.#authenticator.authenticate({ authorization })) !== undefined;
  }
}
