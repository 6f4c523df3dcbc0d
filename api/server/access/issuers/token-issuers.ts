/** Users who come with a token of an OpenID Connect provider that the operator trusts. */
import { decodeJwt, errors, jwtVerify } from 'jose';
import type { Clock } from '../../../../lib/clock.ts';
import type { Logger } from '../../../../lib/logger.ts';
import { ApiError, hasReason } from '../../../meta/api-error.ts';
import type { User } from '../../user.ts';
import type { Authenticator } from '../authenticate.ts';
import { tokenAudience } from '../service-account-tokens.ts';
import { type ClaimReader, claimReader, refused } from './claim-reader.ts';
import { type IssuerConfig, invalid } from './issuer-config.ts';
import { IssuerKeys } from './issuer-keys.ts';

/** Those that no secret of the client is enough for. */
const safeAlgorithms = [
  'RS256',
  'RS384',
  'RS512',
  'PS256',
  'PS384',
  'PS512',
  'ES256',
  'ES384',
  'ES512',
  'EdDSA',
];
/** Clocks may differ by so much. */
const skewSeconds = 10;
const bearer = /^Bearer ([\w-]+\.[\w-]+\.[\w-]+)$/i;

interface Issuer {
  config: IssuerConfig;
  keys: IssuerKeys;
  read: ClaimReader;
}

/** What a person needs to log in. */
export interface LoginProvider {
  url: string;
  clientId: string;
  /** PEM. */
  certificateAuthority?: string;
}

interface IssuersOptions {
  clock: Clock;
  logger: Logger;
  /** Where they are configured. */
  file?: string;
}

export class TokenIssuers {
  readonly #options: IssuersOptions;
  #issuers: ReadonlyMap<string, Issuer> = new Map();
  providers: readonly LoginProvider[] = [];

  /** Throws as `replace` does. */
  constructor(configs: readonly IssuerConfig[], options: IssuersOptions) {
    this.#options = options;
    this.replace(configs);
  }

  /** Throws ApiError BadRequest for expressions that do not compile; then all stays as it was. */
  replace(configs: readonly IssuerConfig[]): void {
    const { file = 'the flags' } = this.#options;
    const issuers = configs.map((config, at): [string, Issuer] => {
      const read = claimReader(config, (causes) =>
        invalid(
          file,
          causes.map(({ field, message }) => ({ field: `jwt[${at}].${field}`, message })),
        ),
      );
      return [config.issuer.url, { config, keys: new IssuerKeys(config.issuer, this.#options), read }];
    });
    this.#issuers = new Map(issuers);
    this.providers = configs.map(({ issuer: { url, audiences, certificateAuthority } }) => ({
      url,
      clientId: audiences[0] ?? '',
      ...(certificateAuthority === undefined ? {} : { certificateAuthority }),
    }));
  }

  /**
   * Of an Authorization header; undefined when it has no token of these issuers. Rejects with ApiError Unauthorized, or
   * ServiceUnavailable when the issuer's keys are needed and cannot be had.
   */
  userOf(authorization: string | undefined): Promise<User> | undefined {
    if (this.#issuers.size === 0) return undefined;
    const token = bearer.exec(authorization ?? '')?.[1];
    const issuer = token && this.#issuers.get(issuerOf(token) ?? '');
    return issuer ? this.#verified(token, issuer) : undefined;
  }

  async #verified(token: string, { config, keys, read }: Issuer): Promise<User> {
    const { issuer, algorithms = safeAlgorithms } = config;
    try {
      const { payload } = await jwtVerify(token, (header, parts) => keys.key(header, parts), {
        issuer: issuer.url,
        audience: issuer.audiences,
        algorithms: [...algorithms],
        requiredClaims: ['exp'],
        clockTolerance: skewSeconds,
        currentDate: new Date(this.#options.clock.now()),
      });
      return read(payload);
    } catch (error) {
      if (error instanceof ApiError) throw error;
      // Claims are looked at after the signature: who holds the token may know what is wrong with it.
      if (error instanceof errors.JWTExpired) throw refused('it has expired');
      if (error instanceof errors.JWTClaimValidationFailed) throw refused(error.message);
      throw new ApiError('Unauthorized', 'Unauthorized', {}, error);
    }
  }
}

/** `authenticator`, which also knows the one token in `authorization` if an issuer does. */
export async function withIssued(
  authenticator: Authenticator,
  issuers: TokenIssuers,
  authorization: string | undefined,
): Promise<Authenticator> {
  const user = await issuers.userOf(authorization)?.catch((error: unknown) => {
    if (hasReason(error, 'Unauthorized')) return undefined;
    throw error;
  });
  if (!user) return authenticator;
  return {
    authenticate: (credentials) =>
      credentials.authorization === authorization && (credentials.audience ?? tokenAudience) === tokenAudience
        ? user
        : authenticator.authenticate(credentials),
  };
}

function issuerOf(token: string): string | undefined {
  try {
    return decodeJwt(token).iss;
  } catch {
    return undefined;
  }
}
