/** Registry credentials, and the matching of credentials to images. Pure functions. */
import { sha256Hex } from '../../lib/sha256.ts';
import { defaultRegistry, type ImageName } from '../kinds/tasks/image-reference.ts';
import { matchesHost } from './host-pattern.ts';

/** A registry credential: a username and password, an identity token or a registry token. */
export interface Credential {
  /**
   * The `host[:port][/path]` that the credential applies to. The host may contain wildcards
   * (host-pattern.ts).
   */
  scope: string;
  /** base64 of `user:password`. */
  auth?: string;
  /** A refresh token, sent to the registry's token service instead of a password. */
  identityToken?: string;
  /** A bearer token, sent directly to the registry. */
  registryToken?: string;
}

/**
 * The login fields for one registry. They appear in a Docker configuration file, and under `configs` in a
 * registries file.
 */
export interface LoginFields {
  auth?: unknown;
  username?: unknown;
  password?: unknown;
  identitytoken?: unknown;
  registrytoken?: unknown;
}

/**
 * Parses one registry's entry in a credentials file. Returns undefined if the entry has no credentials. If
 * the entry is invalid, throws an error whose message contains no secrets.
 */
export function credentialOf(server: string, fields: LoginFields): Credential | undefined {
  const { auth, username, password, identitytoken: identityToken, registrytoken: registryToken } = fields;
  const scope = scopeOf(server);
  if (isText(identityToken)) return { scope, identityToken };
  if (isText(registryToken)) return { scope, registryToken };
  if (isText(auth)) return { scope, auth: normalAuth(auth) };
  if (!isText(username) || !isText(password)) return undefined;
  return { scope, auth: Buffer.from(`${username}:${password}`).toString('base64') };
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value !== '';
}

/**
 * Normalizes a base64 `auth` value, which tools write with or without padding, line breaks and trailing NUL
 * bytes.
 */
function normalAuth(auth: string): string {
  const login = Buffer.from(auth, 'base64')
    .toString('utf8')
    .replace(/(?<!\0)\0+$/, '');
  if (!login.includes(':')) throw new Error('has an invalid "auth" value: expected base64 of user:password');
  return Buffer.from(login).toString('base64');
}

/**
 * Converts a server address to a credential scope. Drops the `/v1` or `/v2` API prefix that Docker writes for
 * Docker Hub.
 */
function scopeOf(server: string): string {
  const [host = '', ...path] = server.replace(/^https?:\/\//, '').split('/');
  if (/^v[12]$/.test(path[0] ?? '')) path.shift();
  const isHub = [`index.${defaultRegistry}`, `registry-1.${defaultRegistry}`].includes(host);
  return [isHub ? defaultRegistry : host, ...path].join('/').replace(/(?<!\/)\/+$/, '');
}

/** Returns the credentials that apply to this image, most specific first. */
export function credentialsFor(
  all: readonly Credential[],
  name: Pick<ImageName, 'registry' | 'repository'>,
): Credential[] {
  return all
    .filter(({ scope }) => isFor(scope, name))
    .sort((one, other) => other.scope.length - one.scope.length);
}

/**
 * Returns whether a credential applies to an image. `scope` is the registry host and optional path that the
 * credential is for. As in the kubelet, the host is matched as a pattern, and the path must be a prefix of
 * the image's repository.
 */
function isFor(scope: string, { registry, repository }: Pick<ImageName, 'registry' | 'repository'>): boolean {
  const [host = '', ...path] = scope.split('/');
  return matchesHost(host, registry) && repository.startsWith(path.join('/'));
}

/**
 * Returns a hash that identifies a credential for a registry, and can be stored without exposing the secret.
 */
export function fingerprint(
  { auth, identityToken, registryToken }: Credential,
  { registry }: Pick<ImageName, 'registry'>,
): string {
  const secret = auth ?? JSON.stringify({ identityToken, registryToken });
  return sha256Hex(`${registry}\0${secret}`);
}
