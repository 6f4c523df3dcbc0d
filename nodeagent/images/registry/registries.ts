/**
 * Parses the node's registry configuration file, which has the format of k3s's registries.yaml:
 *
 *   mirrors:  {docker.io: {endpoint: ["https://127.0.0.1:5000"], rewrite: {"^library/(.*)": "hub/$1"}}}
 *   configs:  {"127.0.0.1:5000": {auth: {username: …, password: …}, tls: {ca_file: …, cert_file: …, key_file: …}}}
 *
 * Mirrors are tried in order, then the registry itself. Rewrites apply only to mirrors. "*" matches every
 * registry without an entry of its own.
 */
import { readFile } from 'node:fs/promises';
import { defaultRegistry, type ImageName, isRegistryHost } from '../../../api/kinds/tasks/image-reference.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import { didYouMean } from '../../../api/meta/field-path.ts';
import { type Credential, credentialOf } from '../../../api/registry/credentials.ts';
import type { Endpoint } from '../../../api/registry/exchange.ts';
import { messageOf } from '../../../lib/errors.ts';

/** The TLS settings for a registry host. */
export interface HostSettings {
  /** The CA bundles that are trusted for this host only, in addition to the system CAs. */
  caFile?: string | readonly string[];
  /** The client certificate that the node presents to this registry host. */
  certFile?: string;
  keyFile?: string;
  /** Whether HTTPS with a valid certificate is required. Defaults to true, except for loopback hosts. */
  verify?: boolean;
}

interface Mirror {
  endpoints: readonly string[];
  rewrites: readonly (readonly [pattern: RegExp, replacement: string])[];
}

export interface Registries {
  mirrors: ReadonlyMap<string, Mirror>;
  hosts: ReadonlyMap<string, HostSettings & { login?: Credential }>;
  /** Warnings about unknown fields in the registries configuration file. */
  warnings: readonly string[];
}

export const noRegistries: Registries = { mirrors: new Map(), hosts: new Map(), warnings: [] };

/** Docker Hub's API host. Despite the "1" in its name, it serves the v2 protocol. */
const defaultHost = `registry-1.${defaultRegistry}`;

/** Reads the registries file, if one is configured. Throws ApiError BadRequest if it is invalid. */
export async function readRegistries(file: string | undefined): Promise<Registries> {
  if (file === undefined) return noRegistries;
  const { default: yaml } = await import('yaml');
  try {
    // Parse all scalars as strings, so that an all-digit password is not converted to a number.
    return registriesOf(yaml.parse(await readFile(file, 'utf8'), { schema: 'failsafe' }));
  } catch (error) {
    throw new ApiError('BadRequest', `${file}: ${messageOf(error)}`);
  }
}

/**
 * Validates the parsed YAML of a registries file. Throws ApiError BadRequest with the path of the invalid
 * field.
 */
export function registriesOf(content: unknown): Registries {
  const warnings: string[] = [];
  const fields = (value: unknown, where: string, known: readonly string[]): Record<string, unknown> => {
    const record = asRecord(value, where);
    for (const field of Object.keys(record))
      if (!known.includes(field)) warnings.push(unknownField(where, field, known));
    return record;
  };
  const document = fields(content, '', ['mirrors', 'configs']);
  const mirrors = entriesOf(document, 'mirrors').map(([name, value]) => {
    const where = `mirrors[${name}]`;
    const { endpoint, rewrite } = fields(value, where, ['endpoint', 'rewrite']);
    return [
      hostKey(name),
      { endpoints: endpointList(endpoint, where), rewrites: rewriteList(rewrite, where) },
    ];
  });
  const hosts = entriesOf(document, 'configs').map(([name, value]) => {
    const where = `configs[${name}]`;
    const { auth, tls } = fields(value, where, ['auth', 'tls']);
    const known = ['username', 'password', 'auth', 'identity_token', 'identitytoken'];
    const login = loginOf(fields(auth, `${where}.auth`, known), name, `${where}.auth`);
    const settings = settingsIn(fields(tls, `${where}.tls`, tlsFields), `${where}.tls`);
    return [hostKey(name), { ...settings, ...(login ? { login } : {}) }];
  });
  return {
    mirrors: new Map(mirrors as [string, Mirror][]),
    hosts: new Map(hosts as [string, HostSettings][]),
    warnings,
  };
}

/** Returns the endpoints to try for an image, in order: its mirrors, then its registry. */
export function endpointsOf(
  { mirrors, hosts }: Registries,
  { registry, repository }: Pick<ImageName, 'registry' | 'repository'>,
): Endpoint[] {
  const own = `https://${registry === defaultRegistry ? defaultHost : registry}/v2`;
  const { endpoints = [], rewrites = [] } = mirrors.get(hostKey(registry)) ?? mirrors.get('*') ?? {};
  const rewrite = rewrites.find(([pattern]) => pattern.test(repository));
  const rewritten = rewrite ? repository.replace(...rewrite) : repository;
  const at = (url: string): Pick<Endpoint, 'url' | 'login'> => {
    const login = (hosts.get(hostKey(url)) ?? hosts.get('*'))?.login;
    return { url, ...(login ? { login } : {}) };
  };
  return [
    ...[...new Set(endpoints)]
      .filter((url) => url !== own)
      .map((url) => ({ ...at(url), repository: rewritten, mirrorOf: registry })),
    { ...at(own), repository },
  ];
}

/** Returns a host's TLS settings, or undefined if the registries file has no entry for it. */
export function settingsFor({ hosts }: Registries, host: string): HostSettings | undefined {
  return hosts.get(hostKey(host)) ?? hosts.get('*');
}

/**
 * Converts a registry's address or URL to a normalized host name. Registry settings are keyed by that name.
 */
function hostKey(text: string): string {
  return text === '*' ? text : registryAt(text);
}

/** Returns the registry name for an address or URL, in the form used in image references. */
export function registryAt(text: string): string {
  const { host } = new URL(withScheme(text));
  return host === `index.${defaultRegistry}` || host === defaultHost ? defaultRegistry : host;
}

function withScheme(text: string): string {
  return /^https?:\/\//.test(text) ? text : `https://${text}`;
}

function endpointList(value: unknown, where: string): string[] {
  const list = nonEmpty(value) ?? [];
  if (Array.isArray(list) && list.every((each) => typeof each === 'string' && isAddress(each)))
    return list.map(endpointUrl);
  throw invalidField(`${where}.endpoint`, 'a list of addresses such as https://127.0.0.1:5000');
}

/**
 * Converts a registry address, such as `example.com:5000`, to the base URL of the registry's API. The path
 * defaults to `/v2`.
 */
function endpointUrl(address: string): string {
  const { protocol, host, pathname } = new URL(withScheme(address));
  const path = pathname.replace(/\/+$/, '');
  const isHub = hostKey(address) === defaultRegistry;
  return `${protocol}//${isHub ? defaultHost : host}${path === '' ? '/v2' : path}`;
}

function isAddress(text: string): boolean {
  const [host = ''] = text.replace(/^https?:\/\//, '').split('/');
  return isRegistryHost(host) && URL.canParse(withScheme(text)) && !/[?#\s]/.test(text);
}

/** Compiles rewrite rules, converting Go's `${1}` group references to JavaScript's `$1`. */
function rewriteList(value: unknown, where: string): [RegExp, string][] {
  return Object.entries(asRecord(value, `${where}.rewrite`)).map(([pattern, replacement]) => {
    try {
      if (typeof replacement === 'string')
        return [new RegExp(pattern), replacement.replace(/\$\{(\d+)\}/g, '$$$1')];
    } catch {
      // The regular expression is invalid. Fall through to the error below, which names the field.
    }
    throw invalidField(
      `${where}.rewrite[${pattern}]`,
      'a valid regular expression with a replacement string',
    );
  });
}

const tlsFields = ['ca_file', 'cert_file', 'key_file', 'insecure_skip_verify'];

function settingsIn(tls: Record<string, unknown>, where: string): HostSettings {
  const path = (field: string): string | undefined => {
    const value = nonEmpty(tls[field]);
    if (value === undefined || typeof value === 'string') return value;
    throw invalidField(`${where}.${field}`, 'a path');
  };
  const [caFile, certFile, keyFile] = [path('ca_file'), path('cert_file'), path('key_file')];
  if ((certFile === undefined) !== (keyFile === undefined))
    throw invalidField(where, 'configured with both cert_file and key_file, or neither');
  const insecure = parseBoolean(tls['insecure_skip_verify'], `${where}.insecure_skip_verify`);
  return {
    ...(caFile === undefined ? {} : { caFile }),
    ...(certFile === undefined || keyFile === undefined ? {} : { certFile, keyFile }),
    ...(insecure === undefined ? {} : { verify: !insecure }),
  };
}

function loginOf(auth: Record<string, unknown>, host: string, where: string): Credential | undefined {
  try {
    return credentialOf(host, { ...auth, identitytoken: auth['identitytoken'] ?? auth['identity_token'] });
  } catch (error) {
    throw new ApiError('BadRequest', `registries: ${where} ${messageOf(error)}`);
  }
}

function entriesOf(document: Record<string, unknown>, field: string): [string, unknown][] {
  const entries = Object.entries(asRecord(document[field], field));
  for (const [name] of entries)
    if (name !== '*' && !isAddress(name))
      throw invalidField(`${field}[${name}]`, 'keyed by a registry host name or "*"');
  return entries;
}

function parseBoolean(value: unknown, where: string): boolean | undefined {
  const text = nonEmpty(value);
  if (text === undefined) return undefined;
  if (/^(true|yes|on|y)$/i.test(String(text))) return true;
  if (/^(false|no|off|n)$/i.test(String(text))) return false;
  throw invalidField(where, 'true or false');
}

/** Returns undefined for an empty or null YAML value, and otherwise the value. */
function nonEmpty(value: unknown): unknown {
  return value === null || value === '' || value === '~' || value === 'null' ? undefined : value;
}

function asRecord(value: unknown, where: string): Record<string, unknown> {
  const record = nonEmpty(value) ?? {};
  if (typeof record === 'object' && !Array.isArray(record)) return record as Record<string, unknown>;
  throw invalidField(where || 'the file', 'a map');
}

function unknownField(where: string, field: string, known: readonly string[]): string {
  const guess = didYouMean(field, known);
  const hint = guess ? `did you mean ${guess}?` : `valid fields are ${known.join(', ')}`;
  return `${where === '' ? '' : `${where}.`}${field} is an unknown field and was ignored: ${hint}`;
}

function invalidField(where: string, wanted: string): ApiError {
  return new ApiError('BadRequest', `registries: ${where} must be ${wanted}`);
}
