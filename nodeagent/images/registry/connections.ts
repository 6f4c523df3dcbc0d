/**
 * Manages the HTTP(S) connections for image pulls. A pull connects to a registry, which may direct it to
 * other hosts, such as a token service or blob storage. TLS settings come from the node's registry
 * configuration file. A host that is not listed there inherits the settings of the registry that directed the
 * client to it.
 */

import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { createSecureContext, type SecureContext } from 'node:tls';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Exchange } from '../../../api/registry/exchange.ts';
import { hasCode, messageOf } from '../../../lib/errors.ts';
import { isLoopback } from '../../../lib/ip-address.ts';
import { ConnectionPool } from '../../../lib/outbound/connection-pool.ts';
import { ProxyRefusedError } from '../../../lib/outbound/proxy.ts';
import { type OutboundRequest, sendOutbound } from '../../../lib/outbound/request.ts';
import { endpointOf } from '../../../lib/outbound/route.ts';
import { systemCaCertificates } from '../../../lib/outbound/system-cas.ts';
import { hasUnroutedResolvers } from '../../dns/machine-resolvers.ts';
import { type HostSettings, type Registries, settingsFor } from './registries.ts';
import { connectAsResolved, connectToLocalhost } from './supervisor-client.ts';

/** A request times out if its connection is idle for this long. */
const idleTimeoutMs = 60_000;
/** Connections are kept alive for reuse, and close automatically when idle. */
const idle = { keepAlive: true, timeout: 5000 };

type Connection = Pick<OutboundRequest, 'pool' | 'tls' | 'tunnel'>;

interface TlsPool {
  pool: ConnectionPool;
  secureContext: SecureContext;
}

/** A request got no response. `cause` is the error of Node.js or of the proxy. */
export class ConnectionError extends ApiError {
  readonly host: string;

  constructor(host: string, cause: unknown) {
    super('ServiceUnavailable', `${host}: ${messageOf(cause)}`, {}, cause);
    this.host = host;
  }
}

export class Connections {
  readonly #supervisorSocket: string | undefined;
  readonly #registries: Registries;
  readonly #tlsPools = new Map<string, Promise<TlsPool>>();
  readonly #plainPool = new ConnectionPool(idle);
  /** Hosts that turned out to support only plain HTTP. */
  readonly #plain = new Set<string>();

  /** With `supervisorSocket`, localhost is the machine of a local cluster. */
  constructor(registries: Registries, supervisorSocket?: string) {
    this.#supervisorSocket = supervisorSocket;
    this.#registries = registries;
  }

  /**
   * Sends a request and returns the response. Throws ApiError ServiceUnavailable if the host does not
   * respond.
   */
  async exchange(url: URL, exchange: Exchange): Promise<IncomingMessage> {
    const settings = this.#settingsOf(url, exchange.namedBy);
    const isPlain = this.#plain.has(url.host) || (url.protocol === 'http:' && !settings.hasTls);
    try {
      if (isPlain) return await this.#send(over('http:', url), exchange, { pool: this.#plainPool });
      const { pool, secureContext } = await this.#tlsPool(settings);
      return await this.#send(over('https:', url), exchange, {
        pool,
        tls: { secureContext, rejectUnauthorized: settings.verify },
      });
    } catch (error) {
      const mayBePlain = url.protocol === 'http:' || !settings.verify;
      if (!isPlain && mayBePlain && isPlainHttpHost(error, url)) {
        this.#plain.add(url.host);
        return this.exchange(url, exchange);
      }
      exchange.signal.throwIfAborted();
      throw new ConnectionError(url.host, error);
    }
  }

  /**
   * Reports whether HTTPS is required for this URL. A registry with an `http://` endpoint may name other plain URLs,
   * because the requests to that registry are not encrypted either.
   */
  isStrict(url: URL, namedBy?: string): boolean {
    const isNamedInPlain =
      namedBy?.startsWith('http:') && !this.#settingsOf(new URL(namedBy), undefined).hasTls;
    if (isNamedInPlain) return false;
    return this.#settingsOf(url, namedBy).verify;
  }

  #send(url: URL, exchange: Exchange, connection: Connection): Promise<IncomingMessage> {
    const socket = this.#supervisorSocket;
    // An outside registry must not redirect the agent to a service on the user's machine.
    const isLocal = isLoopback(url.host) && isLoopback(new URL(exchange.namedBy ?? url).host);
    if (socket === undefined) return sendRequest(url, exchange, connection);
    if (!isLocal)
      return sendRequest(url, exchange, connection).catch((error: unknown) => {
        if (!hasCode(error, 'EAI_AGAIN') || !hasUnroutedResolvers()) throw error;
        const tunnel = () => connectAsResolved(socket, endpointOf(url));
        return sendRequest(url, exchange, { ...connection, tunnel });
      });
    // The connection stays out of the pool, from which such a redirect could take it.
    return sendRequest(url, exchange, {
      tls: connection.tls,
      tunnel: () => connectToLocalhost(socket, endpointOf(url)),
    });
  }

  #settingsOf({ host }: URL, namedBy: string | undefined) {
    const settings: HostSettings =
      settingsFor(this.#registries, host) ??
      (namedBy === undefined ? undefined : settingsFor(this.#registries, namedBy)) ??
      {};
    const { caFile, certFile, verify } = settings;
    return {
      ...settings,
      // Like Docker and containerd, skip certificate verification by default for registries on loopback
      // addresses.
      verify: verify ?? (caFile !== undefined || !isLoopback(host)),
      hasTls: caFile !== undefined || certFile !== undefined || verify === false,
    };
  }

  #tlsPool({ caFile, certFile, keyFile }: HostSettings): Promise<TlsPool> {
    const key = JSON.stringify([caFile, certFile, keyFile]);
    const known = this.#tlsPools.get(key);
    if (known) return known;
    const read = async (file: string | undefined) => (file === undefined ? '' : readFile(file, 'utf8'));
    const made = Promise.all([certFile, keyFile, ...[caFile ?? []].flat()].map(read)).then(
      ([cert = '', clientKey = '', ...bundles]) => {
        const own = cert === '' ? {} : { cert, key: clientKey };
        const authorities = [...systemCaCertificates(), ...bundles.filter((bundle) => bundle !== '')];
        return {
          pool: new ConnectionPool(idle),
          secureContext: createSecureContext({ ca: authorities, ...own }),
        };
      },
    );
    this.#tlsPools.set(key, made);
    return made;
  }
}

function sendRequest(
  url: URL,
  { method = 'GET', headers = {}, body, signal }: Exchange,
  connection: Connection,
): Promise<IncomingMessage> {
  return sendOutbound(url, {
    ...connection,
    method,
    headers: { ...headers, 'user-agent': 'gantry-node' },
    body,
    signal,
    idleTimeoutMs,
  });
}

function over(protocol: 'http:' | 'https:', url: URL): URL {
  return new URL(url.href.replace(/^https?:/, protocol));
}

/**
 * Reports whether an error suggests an HTTP-only host: the response was not TLS, or the default HTTPS port
 * refused the connection.
 */
function isPlainHttpHost(error: unknown, { port }: URL): boolean {
  const code = error instanceof Error && 'code' in error ? String(error.code) : '';
  const isRefused = code === 'ECONNREFUSED' || (error instanceof ProxyRefusedError && error.status >= 500);
  return /^(EPROTO|ERR_SSL_)/.test(code) || (port === '' && isRefused);
}
