/**
 * From credentials to a user: a client certificate (CN is the name, each O a group) or a bearer token of
 * the token file. A request without any is `anonymousUser`; one with a wrong one is refused.
 *
 * The token file has one line per token: `<sha256 of the token, hex> <user name> [group,group…]`; the
 * tokens themselves are nowhere on the server.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { PresentedCertificate } from '../../kinds/access/revocations.ts';
import { ApiError } from '../../meta/api-error.ts';
import { anonymousUser, groupNames, type User } from '../user.ts';
import { tokenAudience } from './service-account-tokens.ts';

export interface Credentials {
  /** The subject of the client certificate; present only when the TLS layer verified it. */
  certificate?: PresentedCertificate & { organizations: readonly string[] };
  /** The Authorization header. */
  authorization?: string;
  /** Whom a token must be for; default is this API. */
  audience?: string;
}

export interface Authenticator {
  /** Throws ApiError Unauthorized for credentials that do not verify; says nothing about why. */
  authenticate(credentials: Credentials): User;
}

export interface TokenTable {
  entries: readonly { sha256: Buffer; user: User }[];
}

const maxTokenLength = 4096;
/** Control characters in a name could forge lines of the audit log. */
const printable = /^[\x21-\x7e]{1,253}$/;

/** `options.tokens` is read for each request: the caller may replace it. */
export function createAuthenticator(options: { tokens?: TokenTable } = {}): Authenticator {
  return {
    authenticate({ certificate, authorization, audience = tokenAudience }) {
      if (certificate) return certificateUser(certificate);
      if (authorization === undefined) return anonymousUser;
      const user = audience === tokenAudience ? tokenUser(authorization, options.tokens) : undefined;
      if (!user) throw unauthorized();
      return user;
    },
  };
}

function certificateUser({ commonName, organizations }: NonNullable<Credentials['certificate']>): User {
  if (![commonName, ...organizations].every((part) => printable.test(part))) throw unauthorized();
  return knownUser(commonName, organizations);
}

/** The token of an Authorization header; undefined when that holds none. */
export function bearerToken(authorization: string): string | undefined {
  const token = /^Bearer ([\x21-\x7e]+)$/i.exec(authorization.slice(0, maxTokenLength + 8))?.[1];
  return token === undefined || token.length > maxTokenLength ? undefined : token;
}

/** Asks `userOf` first about tokens that come without a certificate. */
export function withTokens(
  authenticator: Authenticator,
  userOf: (token: string, audience?: string) => User | undefined,
): Authenticator {
  return {
    authenticate(credentials) {
      const { certificate, authorization, audience } = credentials;
      const token = certificate || authorization === undefined ? undefined : bearerToken(authorization);
      const user = token === undefined ? undefined : userOf(token, audience);
      return user ?? authenticator.authenticate(credentials);
    },
  };
}

function tokenUser(authorization: string, tokens: TokenTable = { entries: [] }): User | undefined {
  const token = bearerToken(authorization);
  if (token === undefined) return undefined;
  const digest = createHash('sha256').update(token).digest();
  let found: User | undefined;
  // All entries are looked at, so that time says nothing about which one matched.
  for (const { sha256, user } of tokens.entries) if (timingSafeEqual(sha256, digest)) found = user;
  return found;
}

function knownUser(name: string, groups: readonly string[]): User {
  return { name, groups: [...new Set([...groups, groupNames.authenticated])] };
}

function unauthorized(): ApiError {
  return new ApiError('Unauthorized', 'Unauthorized');
}

/** Throws ApiError BadRequest naming the first line that is wrong. */
export async function loadTokenTable(file: string): Promise<TokenTable> {
  return parseTokenTable(await readFile(file, 'utf8'));
}

export function parseTokenTable(text: string): TokenTable {
  const entries: { sha256: Buffer; user: User }[] = [];
  for (const [index, line] of text.split('\n').entries()) {
    if (line.trim() === '' || line.startsWith('#')) continue;
    const [hash = '', name = '', groups = ''] = line.trim().split(/\s+/);
    if (!/^[0-9a-f]{64}$/.test(hash) || !printable.test(name)) {
      throw new ApiError(
        'BadRequest',
        `token file line ${index + 1}: want "<sha256 of the token> <user> [group,group]"`,
      );
    }
    entries.push({
      sha256: Buffer.from(hash, 'hex'),
      user: knownUser(name, groups.split(',').filter(Boolean)),
    });
  }
  return { entries };
}
