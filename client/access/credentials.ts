/**
 * Who we are to a cluster, as each request says it. What is kept elsewhere (a token's file, a login program) is asked
 * again when it may have changed.
 */
import { readFile } from 'node:fs/promises';
import { createSecureContext } from 'node:tls';
import { ApiError } from '../../api/meta/api-error.ts';
import { rereadMs } from '../../api/meta/certificates/certificate.ts';
import type { Clock } from '../../lib/clock.ts';
import type { ClusterConfig, Impersonation } from './cluster-config.ts';
import { type Login, logIn } from './login-program.ts';

export type Headers = Record<string, string | readonly string[]>;

export interface Credential {
  headers: Headers;
  /** PEM. */
  clientCertificate?: string;
  clientKey?: string;
}

type Identity = Omit<ClusterConfig, 'server' | 'namespace'>;

/** How long a file is believed: whoever wrote it renews it. */
const fileAgeMs = 60_000;

const known = new WeakMap<Identity, Credentials>();

/** One for each configuration, however many connections are made with it: nobody has to log in twice. */
export function credentialsOf(config: Identity, clock: Clock): Credentials {
  const credentials = known.get(config) ?? new Credentials(config, clock);
  known.set(config, credentials);
  return credentials;
}

export class Credentials {
  readonly #config: Identity;
  readonly #clock: Clock;
  #known: Credential | undefined;
  /** On the monotonic clock. */
  #untilMs = 0;
  /** Callers at the same time share one login. */
  #asked: Promise<Credential> | undefined;

  constructor(config: Identity, clock: Clock) {
    this.#config = config;
    this.#clock = clock;
  }

  /** Throws ApiError Unauthorized when there is none to be had. */
  async current(): Promise<Credential> {
    if (this.#known && this.#clock.monotonicMs() < this.#untilMs) return this.#known;
    this.#asked ??= this.#ask().finally(() => {
      this.#asked = undefined;
    });
    return this.#asked;
  }

  /** The server did not take it: the next request comes with a new one, where one can be had. */
  refused(): void {
    const { login, certificateFiles, tokenFile } = this.#config;
    if (login || certificateFiles || tokenFile) this.#untilMs = 0;
  }

  async #ask(): Promise<Credential> {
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

  /** The one in the files; the one known, while these are gone or only one of them is renewed. */
  async #certificate(): Promise<Pick<Credential, 'clientCertificate' | 'clientKey'>> {
    const { certificateFiles: files } = this.#config;
    const known = this.#known ?? this.#config;
    if (!files) return known;
    try {
      const [cert, key] = await Promise.all(
        [files.certificate, files.key].map((path) => readFile(path, 'utf8')),
      );
      if (cert !== known.clientCertificate || key !== known.clientKey) createSecureContext({ cert, key });
      return { clientCertificate: cert ?? '', clientKey: key ?? '' };
    } catch {
      return known;
    }
  }

  async #tokenIn(path: string): Promise<string> {
    try {
      const token = (await readFile(path, 'utf8')).trim();
      if (token !== '') return token;
    } catch (error) {
      if (!this.#config.token)
        throw new ApiError('Unauthorized', `the token cannot be read: ${path}`, {}, error);
    }
    if (this.#config.token) return this.#config.token;
    throw new ApiError('Unauthorized', `the token's file is empty: ${path}`);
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

/** As client-go does: what a header's name may not have is escaped, and so is the escape. */
function headerName(key: string): string {
  return key.toLowerCase().replace(/[^!#$&'*+.^_`|~\w-]/g, encodeURIComponent);
}
