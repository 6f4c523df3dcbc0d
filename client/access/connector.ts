/**
 * From a cluster's configuration to the options of a request: through which proxy, with which certificates, as whom.
 * Every request is opened with them, streams and those to nodes too.
 */
import { readFile } from 'node:fs/promises';
import type { Agent as HttpAgent } from 'node:http';
import { Agent, type AgentOptions } from 'node:https';
import { createSecureContext, type SecureContext } from 'node:tls';
import { ApiError } from '../../api/meta/api-error.ts';
import { certificatesIn, rereadMs } from '../../api/meta/certificates/certificate.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { ClusterConfig } from './cluster-config.ts';
import { type Credential, type Credentials, credentialsOf, type Headers } from './credentials.ts';

/** For node:https and for WebSockets alike. */
export interface ConnectOptions {
  agent: HttpAgent;
  headers: Headers;
  /** Made once: given as PEM, it would be parsed for each connection and be part of each request's pool key. */
  secureContext: SecureContext;
  rejectUnauthorized: boolean;
  servername?: string;
}

export class Connector {
  readonly #config: ClusterConfig;
  readonly #pooling: AgentOptions;
  readonly #credentials: Credentials;
  readonly #clock: Clock;
  #certificate: string | undefined;
  /** As last read from `caFile`, and when to read it again, on the monotonic clock. */
  #ca: string | undefined;
  #caUntilMs: number;
  /** The connections that this certificate may use. */
  #agent: Promise<HttpAgent>;
  #secureContext: SecureContext;

  /** Throws ApiError BadRequest for certificates that are none, and for an unknown kind of proxy. */
  constructor(config: ClusterConfig, clock: Clock, pooling: AgentOptions = {}) {
    this.#config = config;
    this.#pooling = pooling;
    this.#credentials = credentialsOf(config, clock);
    this.#clock = clock;
    this.#certificate = config.clientCertificate;
    this.#ca = config.ca;
    this.#caUntilMs = 0;
    this.#secureContext = secureContextOf(config, config);
    this.#agent = agentOf(config, pooling);
  }

  /** Throws ApiError Unauthorized when a credential is needed and not to be had. */
  async options(): Promise<ConnectOptions> {
    const { caFile } = this.#config;
    const isDue = caFile !== undefined && this.#clock.monotonicMs() >= this.#caUntilMs;
    const read = isDue ? await this.#readCa(caFile) : undefined;
    const credential = await this.#credentials.current();
    const ca = read ?? this.#ca;
    if (credential.clientCertificate !== this.#certificate || ca !== this.#ca) this.#change(credential, ca);
    const { insecureSkipTlsVerify, tlsServerName } = this.#config;
    const secureContext = this.#secureContext;
    return {
      agent: await this.#agent,
      headers: credential.headers,
      secureContext,
      rejectUnauthorized: !insecureSkipTlsVerify,
      ...(tlsServerName ? { servername: tlsServerName } : {}),
    };
  }

  /** The server answered 401. */
  refused(): void {
    this.#credentials.refused();
  }

  close(): void {
    void this.#agent.then((agent) => agent.destroy());
  }

  /** Undefined while the file is missing or empty. */
  async #readCa(file: string): Promise<string | undefined> {
    this.#caUntilMs = this.#clock.monotonicMs() + rereadMs;
    const text = await readFile(file, 'utf8').catch(() => '');
    return certificatesIn(text).length > 0 ? text : undefined;
  }

  /** What is under way goes on with the certificate it began with. */
  #change(credential: Credential, ca: string | undefined): void {
    this.#secureContext = secureContextOf({ ca }, credential);
    this.#ca = ca;
    this.#certificate = credential.clientCertificate;
    const old = this.#agent;
    this.#agent = agentOf(this.#config, this.#pooling);
    void old.then(({ freeSockets }) => {
      for (const socket of Object.values(freeSockets).flat()) socket?.destroy();
    });
  }
}

function secureContextOf(
  { ca }: { ca?: string | undefined },
  { clientCertificate, clientKey }: Partial<Credential>,
): SecureContext {
  try {
    return createSecureContext({
      ...(ca ? { ca } : {}),
      ...(clientCertificate ? { cert: clientCertificate } : {}),
      ...(clientKey ? { key: clientKey } : {}),
    });
  } catch (error) {
    const why = messageOf(error);
    throw new ApiError('BadRequest', `the certificates of this cluster's configuration are unusable: ${why}`);
  }
}

function agentOf({ proxyUrl }: ClusterConfig, pooling: AgentOptions): Promise<HttpAgent> {
  if (proxyUrl === undefined) return Promise.resolve(new Agent(pooling));
  // As Go's programs do, the proxy is asked for the server's address too.
  const proxy = proxyUrl.replace(/^socks5:/i, 'socks5h:');
  const protocol = URL.canParse(proxy) ? new URL(proxy).protocol : '';
  if (protocol === 'socks5h:')
    return import('socks-proxy-agent').then(({ SocksProxyAgent }) => new SocksProxyAgent(proxy, pooling));
  if (protocol === 'http:' || protocol === 'https:')
    return import('https-proxy-agent').then(({ HttpsProxyAgent }) => new HttpsProxyAgent(proxy, pooling));
  throw new ApiError(
    'BadRequest',
    'the proxy-url of a cluster must begin with http://, https:// or socks5://',
  );
}
