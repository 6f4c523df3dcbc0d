/**
 * Turns a cluster configuration into connection options: proxy, TLS certificates and credentials. All
 * requests use these options, including streams and requests to nodes.
 */

import type { Agent as HttpAgent } from 'node:http';
import { Agent, type AgentOptions } from 'node:https';
import { checkServerIdentity, createSecureContext, type SecureContext } from 'node:tls';
import { ApiError } from '../../api/meta/api-error.ts';
import { certificatesIn, rereadMs } from '../../api/meta/certificates/certificate.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { familyOf } from '../../lib/ip-address.ts';
import { sameJson } from '../../lib/json.ts';
import { connectOptions } from '../../lib/outbound/connect-options.ts';
import { withEarlyData } from '../../lib/outbound/early-data.ts';
import { systemCaCertificates, systemSecureContext } from '../../lib/outbound/system-cas.ts';
import { readPolledFile } from '../../lib/polled-file.ts';
import type { ClusterConfig } from './cluster-config.ts';
import { type Credential, type Credentials, credentialsOf, type Headers } from './credentials.ts';

/** Connection options accepted by both node:https and WebSockets. */
export interface ConnectOptions {
  agent: HttpAgent;
  headers: Headers;
  /**
   * The TLS context, which is created once and reused. Passing PEM strings instead would be slower. Node.js
   * would parse them for each connection, and would also include them in the key that each request uses to
   * find a pooled connection.
   */
  secureContext: SecureContext;
  rejectUnauthorized: boolean;
  servername?: string;
  checkServerIdentity?: typeof checkServerIdentity;
}

/** An agent has four connectors per API server, and creating a TLS context takes milliseconds. */
const initialContexts = new WeakMap<ClusterConfig, { of: ClusterConfig; context: SecureContext }>();

export class Connector {
  readonly #config: ClusterConfig;
  readonly #pooling: AgentOptions;
  readonly #credentials: Credentials;
  readonly #clock: Clock;
  #certificate: string | undefined;
  /** The CA bundle last read from `caFile`, and the monotonic time at which to reload it. */
  #ca: string | undefined;
  #caUntilMs: number;
  /** The connection pool for the current client certificate. */
  #agent: Promise<HttpAgent>;
  #secureContext: SecureContext;

  /**
   * Prepares the TLS settings and credentials for connections to the API server. Throws ApiError BadRequest
   * if a certificate is invalid or the proxy URL has an unsupported scheme.
   */
  constructor(config: ClusterConfig, clock: Clock, pooling: AgentOptions = {}) {
    this.#config = config;
    this.#pooling = pooling;
    this.#credentials = credentialsOf(config, clock);
    this.#clock = clock;
    this.#certificate = config.clientCertificate;
    this.#ca = config.ca;
    this.#caUntilMs = 0;
    this.#secureContext = initialContextOf(config);
    this.#agent = agentOf(config, pooling).then(withEarlyData);
  }

  /**
   * Returns the options for the next request. Throws ApiError Unauthorized if the credentials cannot be
   * obtained.
   */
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
      ...(tlsServerName ? serverNameOptions(tlsServerName) : {}),
    };
  }

  /** Reports that the server responded with 401, so that the credentials are refreshed. */
  refused(): void {
    this.#credentials.refused();
  }

  close(): void {
    void this.#agent.then((agent) => agent.destroy());
  }

  /** Reads the CA bundle. Returns undefined if the file is missing or contains no certificates. */
  async #readCa(file: string): Promise<string | undefined> {
    this.#caUntilMs = this.#clock.monotonicMs() + rereadMs;
    const text = await readPolledFile(file).catch(() => '');
    return certificatesIn(text).length > 0 ? text : undefined;
  }

  /** Switches to a new client certificate or CA. Requests in flight keep their existing connections. */
  #change(credential: Credential, ca: string | undefined): void {
    this.#secureContext = secureContextOf({ ...this.#config, ca }, credential);
    this.#ca = ca;
    this.#certificate = credential.clientCertificate;
    const old = this.#agent;
    this.#agent = agentOf(this.#config, this.#pooling).then(withEarlyData);
    void old.then(({ freeSockets }) => {
      for (const socket of Object.values(freeSockets).flat()) socket?.destroy();
    });
  }
}

function initialContextOf(config: ClusterConfig): SecureContext {
  const known = initialContexts.get(config);
  if (known && sameJson(known.of, config)) return known.context;
  const context = secureContextOf(config, config);
  initialContexts.set(config, { of: { ...config }, context });
  return context;
}

function secureContextOf(
  { ca, insecureSkipTlsVerify }: { ca?: string | undefined; insecureSkipTlsVerify?: boolean | undefined },
  { clientCertificate, clientKey }: Partial<Credential>,
): SecureContext {
  try {
    return createSecureContext({
      ...(insecureSkipTlsVerify ? {} : { ca: ca || systemCaCertificates() }),
      ...(clientCertificate ? { cert: clientCertificate } : {}),
      ...(clientKey ? { key: clientKey } : {}),
    });
  } catch (error) {
    const why = messageOf(error);
    throw new ApiError(
      'BadRequest',
      `invalid CA certificate, client certificate or client key in the kubeconfig or client configuration: ${why}`,
    );
  }
}

function agentOf({ proxyUrl }: ClusterConfig, pooling: AgentOptions): Promise<HttpAgent> {
  if (proxyUrl === undefined) return Promise.resolve(new Agent({ ...connectOptions, ...pooling }));
  // Let the SOCKS proxy resolve the server's host name (socks5h), as Go programs do.
  const proxy = proxyUrl.replace(/^socks5:/i, 'socks5h:');
  const protocol = URL.canParse(proxy) ? new URL(proxy).protocol : '';
  if (protocol === 'socks5h:')
    return import('socks-proxy-agent').then(({ SocksProxyAgent }) => new SocksProxyAgent(proxy, pooling));
  if (protocol === 'http:' || protocol === 'https:') {
    const options = protocol === 'https:' ? { ...pooling, secureContext: systemSecureContext() } : pooling;
    return import('https-proxy-agent').then(({ HttpsProxyAgent }) => new HttpsProxyAgent(proxy, options));
  }
  throw new ApiError(
    'BadRequest',
    'the proxy-url of a cluster must begin with http://, https:// or socks5://',
  );
}

/** An IP address may be the name that the certificate must have, but Node.js 25 refuses to send one as a server name. */
function serverNameOptions(name: string): Pick<ConnectOptions, 'servername' | 'checkServerIdentity'> {
  return familyOf(name)
    ? { servername: '', checkServerIdentity: (_host, certificate) => checkServerIdentity(name, certificate) }
    : { servername: name };
}
