/**
 * The HTTP client for servers that extend the API: admission webhooks, conversion webhooks and aggregated API
 * servers. If such a server runs behind a Service, the client connects to one of the Service's tasks through
 * that task's node agent.
 *
 * Three rules prevent server-side request forgery:
 * - Only cluster-scoped objects can specify an extension server.
 * - The client does not follow redirects.
 * - A Service resolves only to the addresses of tasks.
 */
import type { IncomingMessage } from 'node:http';
import { Agent, request as httpsRequest, type RequestOptions } from 'node:https';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import type { Clock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { ClientConfig } from '../../kinds/custom/client-config.ts';
import { names } from '../../kinds/names.ts';
import type { Service } from '../../kinds/services/service.ts';
import { decodeJson, maxBodyBytes } from '../http/decode-body.ts';
import { notFound } from '../objects/object-lifecycle.ts';
import { PortSocket } from '../streams/port-socket.ts';
import { WebSocketStream } from '../streams/web-socket-stream.ts';
import { openPort, pickServiceBackend, type TaskAccess } from './task-ports.ts';

const maxShownBytes = 1000;

export interface ExtensionRequest {
  body: object;
  timeoutMs: number;
  signal: AbortSignal;
}

export class ExtensionClient {
  readonly #reach: TaskAccess;
  readonly #clock: Clock;
  /**
   * The connection pool for webhooks that are configured by URL. Connections are pooled separately per
   * address and CA.
   */
  readonly #agent = new Agent({ keepAlive: true, maxFreeSockets: 8, timeout: 30_000 });

  constructor({ clock, ...reach }: TaskAccess & { clock: Clock }) {
    this.#reach = reach;
    this.#clock = clock;
  }

  close(): void {
    this.#agent.destroy();
  }

  /**
   * POSTs a JSON body and resolves with the decoded JSON response. Errors use the same messages as Kubernetes
   * where it has an equivalent.
   */
  async post(config: ClientConfig, { body, timeoutMs, signal }: ExtensionRequest): Promise<unknown> {
    const url = urlOf(config, timeoutMs);
    const limit = new AbortController();
    const timer = this.#clock.after(timeoutMs, () => limit.abort());
    const sent = Buffer.from(JSON.stringify(body));
    try {
      const options: RequestOptions = {
        method: 'POST',
        headers: {
          'content-type': 'application/json',
          accept: 'application/json',
          'content-length': sent.length,
        },
        signal: AbortSignal.any([limit.signal, signal]),
        ...(await this.#route(config, url, AbortSignal.any([limit.signal, signal]))),
      };
      const { response, bytes } = await exchange(url, options, sent);
      return decodeResponse(response, bytes);
    } catch (error) {
      if (error instanceof BadResponseError) throw error;
      const why = limit.signal.aborted ? 'context deadline exceeded' : messageOf(error);
      throw new Error(`Post ${JSON.stringify(url.href)}: ${why}`, { cause: error });
    } finally {
      timer.cancel();
    }
  }

  async #route({ service, caBundle }: ClientConfig, url: URL, signal: AbortSignal): Promise<RequestOptions> {
    const ca = caBundle ? { ca: Buffer.from(caBundle, 'base64').toString() } : {};
    if (!service) return { agent: this.#agent, ...ca };
    const socket = await this.connect(service, signal);
    const secure = connectTls({ socket, servername: url.hostname, ...ca });
    return { createConnection: () => secure };
  }

  /**
   * Opens a connection to one of the tasks behind the Service. Throws ApiError NotFound or
   * ServiceUnavailable.
   */
  async connect(
    { namespace, name, port }: { namespace: string; name: string; port: number },
    signal: AbortSignal,
  ): Promise<Duplex> {
    const service = this.#reach.cache.kind(names.Service).get(`${namespace}/${name}`);
    if (!service) throw notFound(names.Service, name);
    const target = pickServiceBackend(this.#reach, service.parse<Service>(), String(port));
    return new PortSocket(new WebSocketStream(await openPort(this.#reach, target, { signal })));
  }
}

/** Returns the webhook's URL, with the timeout as a query parameter, as in Kubernetes. */
function urlOf({ url = '', service }: ClientConfig, timeoutMs: number): URL {
  const asked = new URL(
    service ? `https://${service.name}.${service.namespace}.svc:${service.port}${service.path ?? '/'}` : url,
  );
  asked.searchParams.set('timeout', `${timeoutMs / 1000}s`);
  return asked;
}

interface BufferedResponse {
  response: IncomingMessage;
  bytes: Buffer;
}

function exchange(url: URL, options: RequestOptions, body: Buffer): Promise<BufferedResponse> {
  return new Promise((resolve, reject) => {
    const sent = httpsRequest(url, options, (response) => {
      readBytes(response).then((bytes) => resolve({ response, bytes }), reject);
    });
    sent.once('error', (error: NodeJS.ErrnoException) => {
      // Retry on a new connection if the server closed the keep-alive connection just before it was reused.
      const isStale = sent.reusedSocket && error.code === 'ECONNRESET';
      if (isStale) exchange(url, { ...options, agent: false }, body).then(resolve, reject);
      else reject(error);
    });
    sent.end(body);
  });
}

async function readBytes(response: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of response) {
    size += (chunk as Buffer).length;
    if (size > maxBodyBytes) throw new Error(`the response is larger than ${maxBodyBytes} bytes`);
    chunks.push(chunk as Buffer);
  }
  return Buffer.concat(chunks);
}

/** The server was reached, but responded with an error status or an undecodable body. */
class BadResponseError extends Error {}

function decodeResponse({ statusCode = 0 }: IncomingMessage, bytes: Buffer): unknown {
  if (statusCode === 404) throw new BadResponseError('the server could not find the requested resource');
  if (statusCode >= 300 && statusCode < 400)
    throw new BadResponseError(
      `the server responded with HTTP status ${statusCode}: redirects are not followed`,
    );
  if (statusCode < 200 || statusCode >= 300)
    throw new BadResponseError(
      `an error on the server (${JSON.stringify(bytes.toString('utf8', 0, maxShownBytes))}) has prevented the request from succeeding`,
    );
  try {
    return decodeJson(bytes);
  } catch (error) {
    throw new BadResponseError(`cannot decode the response: ${messageOf(error)}`);
  }
}
