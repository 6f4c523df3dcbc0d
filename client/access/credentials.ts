/**
 * Provides the credentials for each request to a cluster. Credentials from an external source (a token file
 * or an exec credential plugin) are reloaded when they may have changed.
 */
import { readFile } from 'node:fs/promises';
import { createSecureContext } from 'node:tls';
import { ApiError } from '../../api/meta/api-error.ts';
import { rereadMs } from '../../api/meta/certificates/certificate.ts';
import type { Clock } from '../../lib/clock.ts';
import { getOrCreate } from '../../lib/maps.ts';
import { readPolledFile } from '../../lib/polled-file.ts';
import { decodeLeniently } from '../../lib/text-encoding.ts';
import type { ClusterConfig, Impersonation } from './cluster-config.ts';
import { type Login, logIn } from './exec-plugin.ts';

export type Headers = Record<string, string | readonly string[]>;

export interface Credential {
  headers: Headers;
  /** The PEM-encoded client certificate. */
  clientCertificate?: string;
  clientKey?: string;
}

type Identity = Omit<ClusterConfig, 'server' | 'namespace'>;

/**
 * How long a token that was read from a file is cached. The file must be read again from time to time,
 * because another process rotates the token in it.
 */
const fileAgeMs = 60_000;

const known = new WeakMap<Identity, Credentials>();

/**
 * Returns the credentials shared by all connections that use `config`, so that the user logs in only once.
 */
export function credentialsOf(config: Identity, clock: Clock): Credentials {
  return getOrCreate(known, config, () => new Credentials(config, clock));
}

export class Credentials {
  readonly #config: Identity;
  readonly #clock: Clock;
  #known: Credential | undefined;
  /** The monotonic time at which the cached credential expires. */
  #untilMs = 0;
  /** The refresh in progress, shared by concurrent callers. */
  #refreshing: Promise<Credential> | undefined;

  constructor(config: Identity, clock: Clock) {
    this.#config = config;
    this.#clock = clock;
  }

  /**
   * Returns the cached credential, or refreshes it. Throws ApiError Unauthorized if no credential can be
   * obtained.
   */
  async current(): Promise<Credential> {
    if (this.#known && this.#clock.monotonicMs() < this.#untilMs) return this.#known;
    this.#refreshing ??= this.#refresh().finally(() => {
      this.#refreshing = undefined;
    });
    return this.#refreshing;
  }

  /**
   * Called when the server has rejected the cached credential. If the credential comes from a file or an exec
   * plugin, marks it as expired, because those sources can supply a new one.
   */
  refused(): void {
    const { login, certificateFiles, tokenFile } = this.#config;
    if (login || certificateFiles || tokenFile) this.#untilMs = 0;
  }

  async #refresh(): Promise<Credential> {
    const { login, tokenFile, certificateFiles, impersonate, username, password = '' } = this.#config;
    const given: Login = login ? await logIn(login) : {};
    const token = given.token ?? (tokenFile ? await this.#tokenIn(tokenFile) : this.#config.token);
    const basic = username ? Buffer.from(`${username}:${password}`).toString('base64') : undefined;
    const authorization = token ? `Bearer ${token}` : basic && `Basic ${basic}`;
    const { clientCertificate, clientKey } = given.clientCertificate ? given : await this.#certificate();
    this.#known = {
      headers: {
        ...(authorization ? { authorization } : {}),
        ...(impersonate ? headersOf(impersonate) : {}),
      },
      ...(clientCertificate && clientKey ? { clientCertificate, clientKey } : {}),
    };
    const ageMs =
      given.expiresMs === undefined ? Number.POSITIVE_INFINITY : given.expiresMs - this.#clock.now();
    const readMs = certificateFiles && !login ? rereadMs : fileAgeMs;
    this.#untilMs =
      this.#clock.monotonicMs() + (tokenFile || certificateFiles ? Math.min(ageMs, readMs) : ageMs);
    return this.#known;
  }

  /**
   * Reads the client certificate and key from their files. Returns the previous certificate and key if a file
   * is missing or the key does not match the certificate. This can happen while a renewal is replacing the
   * files.
   */
  async #certificate(): Promise<Pick<Credential, 'clientCertificate' | 'clientKey'>> {
    const { certificateFiles: files } = this.#config;
    const known = this.#known ?? this.#config;
    if (!files) return known;
    try {
      const [cert, key] = await Promise.all([files.certificate, files.key].map(readPolledFile));
      if (cert !== known.clientCertificate || key !== known.clientKey) createSecureContext({ cert, key });
      return { clientCertificate: cert ?? '', clientKey: key ?? '' };
    } catch {
      return known;
    }
  }

  async #tokenIn(path: string): Promise<string> {
    try {
      const token = decodeLeniently(await readFile(path)).trim();
      if (token !== '') return token;
    } catch (error) {
      if (!this.#config.token)
        throw new ApiError('Unauthorized', `cannot read token file ${path}`, {}, error);
    }
    if (this.#config.token) return this.#config.token;
    throw new ApiError('Unauthorized', `token file ${path} is empty`);
  }
}

function headersOf({ user, uid, groups = [], extra = {} }: Impersonation): Headers {
  return {
    'impersonate-user': user,
    ...(uid ? { 'impersonate-uid': uid } : {}),
    ...(groups.length > 0 ? { 'impersonate-group': groups } : {}),
    ...Object.fromEntries(
      Object.entries(extra).map(([key, values]) => [`impersonate-extra-${headerName(key)}`, values]),
    ),
  };
}

/** Percent-encodes `%` and the characters that are not allowed in a header name, as client-go does. */
function headerName(key: string): string {
  return key.toLowerCase().replace(/[^!#$&'*+.^_`|~\w-]/g, encodeURIComponent);
}
