/**
 * Manages the HTTP(S) connections for image pulls. A pull connects to a registry, which may direct it to
 * other hosts, such as a token service or blob storage. TLS settings come from the node's registry
 * configuration file. A host that is not listed there inherits the settings of the registry that directed the
 * client to it.
 */
import { readFile } from 'node:fs/promises';
import {
  Agent as HttpAgent,
  request as httpRequest,
  type IncomingMessage,
  type RequestOptions,
} from 'node:http';
import { Agent, request as httpsRequest } from 'node:https';
import { createSecureContext } from 'node:tls';
import { ApiError } from '../../../api/meta/api-error.ts';
import { systemCaCertificates } from '../../../client/access/system-cas.ts';
import { messageOf } from '../../../lib/errors.ts';
import { isLoopback } from '../../../lib/ip-address.ts';
import { type HostSettings, type Registries, settingsFor } from './registries.ts';

export interface Exchange {
  method?: 'GET' | 'HEAD' | 'POST';
  headers?: Record<string, string>;
  /** The request body, as URL-encoded form data. */
  body?: string;
  signal: AbortSignal;
  /**
   * Set if a registry directed the client to another host, such as its token service or blob storage. The
   * value is the URL of that registry.
   */
  namedBy?: string;
}

/** A request times out if its connection is idle for this long. */
const idleTimeoutMs = 60_000;
/** Connections are kept alive for reuse, and close automatically when idle. */
const idle = { keepAlive: true, timeout: 5000 };

export class Connections {
  readonly #registries: Registries;
  readonly #agents = new Map<string, Promise<Agent>>();
  readonly #plainAgent = new HttpAgent(idle);
  /** Hosts that turned out to support only plain HTTP. */
  readonly #plain = new Set<string>();

  constructor(registries: Registries) {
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
      if (isPlain) return await sendRequest(over('http:', url), exchange, { agent: this.#plainAgent });
      return await sendRequest(over('https:', url), exchange, {
        agent: await this.#agent(settings),
        rejectUnauthorized: settings.verify,
      });
    } catch (error) {
      const mayBePlain = url.protocol === 'http:' || !settings.verify;
      if (!isPlain && mayBePlain && isPlainHttpHost(error, url)) {
        this.#plain.add(url.host);
        return this.exchange(url, exchange);
      }
      exchange.signal.throwIfAborted();
      throw new ApiError('ServiceUnavailable', `${url.host}: ${messageOf(error)}`);
    }
  }

  /** Reports whether HTTPS is required for this URL. */
  isStrict(url: URL, namedBy?: string): boolean {
    return this.#settingsOf(url, namedBy).verify;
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

  #agent({ caFile, certFile, keyFile }: HostSettings): Promise<Agent> {
    const key = JSON.stringify([caFile, certFile, keyFile]);
    const known = this.#agents.get(key);
    if (known) return known;
    const read = async (file: string | undefined) => (file === undefined ? '' : readFile(file, 'utf8'));
    const made = Promise.all([caFile, certFile, keyFile].map(read)).then(
      ([ca = '', cert = '', clientKey = '']) => {
        const own = cert === '' ? {} : { cert, key: clientKey };
        const authorities = [...systemCaCertificates(), ...(ca === '' ? [] : [ca])];
        return new Agent({ ...idle, secureContext: createSecureContext({ ca: authorities, ...own }) });
      },
    );
    this.#agents.set(key, made);
    return made;
  }
}

function sendRequest(
  url: URL,
  { method = 'GET', headers = {}, body, signal }: Exchange,
  options: RequestOptions & { rejectUnauthorized?: boolean },
): Promise<IncomingMessage> {
  const send = url.protocol === 'http:' ? httpRequest : httpsRequest;
  return new Promise((resolve, reject) => {
    const request = send(
      url,
      {
        ...options,
        method,
        headers: { ...headers, 'user-agent': 'gantry-node' },
        signal,
        timeout: idleTimeoutMs,
      },
      resolve,
    );
    request.once('error', reject);
    request.once('timeout', () =>
      request.destroy(
        new ApiError('ServiceUnavailable', `timed out: no data received for ${idleTimeoutMs / 1000} s`),
      ),
    );
    request.end(body);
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
  return /^(EPROTO|ERR_SSL_)/.test(code) || (port === '' && code === 'ECONNREFUSED');
}
