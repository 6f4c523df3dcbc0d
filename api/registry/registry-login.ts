/**
 * Responds to a registry's `WWW-Authenticate` challenge, with Basic credentials or a token from the
 * registry's token service (Docker token authentication, RFC 6750).
 *
 * Invariant: credentials are sent to a token service only over HTTPS, unless the host is configured as
 * insecure or the registry itself uses plain HTTP.
 */

import { type JsonObject, tryParseJson } from '../../lib/json.ts';
import { ApiError } from '../meta/api-error.ts';
import { readBody } from '../meta/bounded-body.ts';
import type { Credential } from './credentials.ts';
import type { Exchange, RegistryConnections } from './exchange.ts';
import { registryError } from './registry-error.ts';

export interface RegistryAuthRequest {
  /** The URL of the registry that sent the challenge. */
  registry: string;
  repository: string;
  /** The credentials for the registry. If unset, the agent requests an anonymous token. */
  login?: Credential;
  signal: AbortSignal;
}

const maxTokenBytes = 256 * 1024;
const maxChallengeLength = 4096;

/** Returns the Authorization header for a challenge, or undefined if there are no suitable credentials. */
export async function answerChallenge(
  connections: RegistryConnections,
  challenge: string,
  authRequest: RegistryAuthRequest,
): Promise<string | undefined> {
  const { login } = authRequest;
  if (login?.registryToken !== undefined) return `Bearer ${login.registryToken}`;
  const bearer = challengeFields(challenge, 'bearer');
  if (bearer?.['realm'] !== undefined) return tokenFor(connections, bearer, authRequest);
  return challengeFields(challenge, 'basic') && login?.auth !== undefined ? `Basic ${login.auth}` : undefined;
}

async function tokenFor(
  connections: RegistryConnections,
  { realm = '', service, scope }: Record<string, string>,
  { registry, repository, login, signal }: RegistryAuthRequest,
): Promise<string | undefined> {
  const url = URL.canParse(realm) ? new URL(realm) : undefined;
  const isSafe =
    url?.protocol === 'https:' || (url?.protocol === 'http:' && !connections.isStrict(url, registry));
  if (!url || !isSafe)
    throw new ApiError(
      'ServiceUnavailable',
      `registry ${hostOf(registry)} refers to a token service that does not use https: ${JSON.stringify(realm)}; serve the tokens over https, or configure the registry as one that uses plain HTTP`,
    );
  // If the authentication challenge specifies a scope, use that scope instead of deriving one from the
  // repository name. The derived scope would be wrong for a registry that remaps repository paths.
  const scopes = scope === undefined ? [`repository:${repository}:pull`] : scope.split(' ');
  const wanted = [
    ...(service === undefined ? [] : [['service', service]]),
    ...scopes.map((each) => ['scope', each]),
  ];
  const answer = await connections.exchange(url, {
    ...tokenRequest(url, wanted as [string, string][], login),
    signal,
    namedBy: registry,
  });
  if (answer.statusCode !== 200)
    throw await registryError(answer, `failed to get a registry token from ${url.host}`);
  const token = tokenIn(await readBody(answer, maxTokenBytes));
  return token === undefined ? undefined : `Bearer ${token}`;
}

/**
 * Builds the request to a registry's token service. An identity token is sent in an OAuth2 POST request. A
 * password is sent in a GET request with Basic authentication. Both forms are needed, because some token
 * services support only one.
 */
function tokenRequest(
  url: URL,
  wanted: [string, string][],
  login: Credential | undefined,
): Pick<Exchange, 'method' | 'headers' | 'body'> {
  if (login?.identityToken === undefined) {
    for (const [name, value] of wanted) url.searchParams.append(name, value);
    return login?.auth === undefined ? {} : { headers: { authorization: `Basic ${login.auth}` } };
  }
  const scope = wanted.flatMap(([name, value]) => (name === 'scope' ? [value] : [])).join(' ');
  const others = wanted.filter(([name]) => name !== 'scope');
  const grant = { grant_type: 'refresh_token', refresh_token: login.identityToken, client_id: 'gantry' };
  return {
    method: 'POST',
    headers: { 'content-type': 'application/x-www-form-urlencoded' },
    body: new URLSearchParams([...others, ['scope', scope], ...Object.entries(grant)]).toString(),
  };
}

/**
 * Returns one scheme's parameters from a challenge such as `Bearer realm="https://…",service="…", Basic
 * realm="…"`, or undefined if the scheme is not offered.
 */
function challengeFields(challenge: string, scheme: 'basic' | 'bearer'): Record<string, string> | undefined {
  const offer = new RegExp(`(?:^|,)\\s*${scheme}\\b((?:[\\s,]+\\w+=(?:"[^"]*"|[^\\s,"]+))*)`, 'i');
  const fields = offer.exec(challenge.slice(0, maxChallengeLength))?.[1];
  if (fields === undefined) return undefined;
  const found = fields.matchAll(/(\w+)=(?:"([^"]*)"|([^\s,"]+))/g);
  return Object.fromEntries(
    [...found].map(([, name = '', quoted, bare]) => [name.toLowerCase(), quoted ?? bare ?? '']),
  );
}

function tokenIn(body: Buffer): string | undefined {
  const { token, access_token: accessToken } = tryParseJson<JsonObject>(body) ?? {};
  const found = token || accessToken;
  return typeof found === 'string' && /^[\x21-\x7e]+$/.test(found) ? found : undefined;
}

function hostOf(url: string): string {
  return new URL(url).host;
}
