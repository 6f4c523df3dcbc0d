/**
 * Handles HTTP upgrade requests. They pass through the normal request pipeline. If the request is accepted,
 * its socket is relayed to a node agent. Otherwise the client receives a plain HTTP error.
 *
 * Invariant: the socket of a rejected request is closed. Any further bytes on that socket are therefore never
 * treated as another request (CVE-2018-1002105).
 */
import type { IncomingMessage } from 'node:http';
import { type Duplex, Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createWebSocketStream, type WebSocket, WebSocketServer } from 'ws';
import type { Clock } from '../../../lib/clock.ts';
import { keepAlive } from '../../../lib/keep-alive.ts';
import { ApiError } from '../../meta/api-error.ts';
import { responseFailed, shuttingDown } from '../../meta/dropped-connection.ts';
import { maxFrameBytes, socketOptions } from '../../meta/streams/stream-channels.ts';
import { upgradeErrorResponse } from '../../meta/streams/stream-requests.ts';
import { type RelayOptions, relay } from '../streams/relay.ts';
import { SpdyChannels } from '../streams/spdy-channels.ts';
import { SpdyPorts } from '../streams/spdy-ports.ts';
import { SpdySession } from '../streams/spdy-session.ts';
import type { SpdyStream } from '../streams/spdy-stream.ts';
import type { AgentSide } from '../streams/transport.ts';
import { WebSocketStream } from '../streams/web-socket-stream.ts';
import { negotiateFraming, sendResponseMessages } from '../streams/websocket-response.ts';
import type { ApiRequest, ApiResponse } from './request.ts';

export interface Upgrade {
  request: ApiRequest;
  raw: IncomingMessage;
  socket: Duplex;
  head: Buffer;
}

type Handle = (request: ApiRequest) => Promise<ApiResponse>;

export interface StreamLimits {
  /** The maximum number of open streams, across all tasks. */
  streams: number;
  /** How long a stream may carry no data in either direction before it is closed. */
  idleMs: number;
  /**
   * The maximum size of one client message, in bytes. Node agents always enforce the default limit, even if
   * this setting is higher.
   */
  messageBytes: number;
}

export const defaultStreamLimits: StreamLimits = {
  streams: 1000,
  idleMs: 4 * 3600 * 1000,
  messageBytes: maxFrameBytes,
};

const protocolHeader = 'sec-websocket-protocol';
const retryAfterSeconds = 1;
const openTimeoutMs = 30_000;
/**
 * The maximum number of SPDY streams in one exec or attach session. A session needs up to five: error, stdin,
 * stdout, stderr and resize. One more is allowed, so that an unexpected stream can be detected.
 */
const maxCommandStreams = 6;
const maxPortStreams = 256;

export class UpgradeHandler {
  readonly #handle: Handle;
  readonly #clock: Clock;
  readonly #limits: StreamLimits;
  readonly #webSockets: WebSocketServer;
  readonly #open = new Set<Duplex>();
  /**
   * The number of upgrade requests that are being served. The limit on open streams applies to this number. A
   * rejected request is not counted, even while its socket is still open. If it were, a client could exhaust
   * the limit by keeping such sockets open.
   */
  #serving = 0;

  constructor(handle: Handle, clock: Clock, limits: StreamLimits = defaultStreamLimits) {
    this.#handle = handle;
    this.#clock = clock;
    this.#limits = limits;
    this.#webSockets = new WebSocketServer({
      ...socketOptions,
      noServer: true,
      clientTracking: false,
      maxPayload: limits.messageBytes,
    });
  }

  /** Resolves when the socket is closed; never rejects. */
  async accept(upgrade: Upgrade): Promise<void> {
    const { socket } = upgrade;
    socket.on('error', () => socket.destroy());
    if (this.#serving >= this.#limits.streams) return refuse(socket, tooMany(this.#serving));
    this.#serving++;
    this.#open.add(socket);
    socket.once('close', () => this.#open.delete(socket));
    try {
      await this.#serve(upgrade);
    } catch (error) {
      refuse(socket, error instanceof ApiError ? error : new ApiError('InternalError', 'the stream failed'));
    } finally {
      this.#serving--;
    }
  }

  /** Closes all open streams. */
  close(): void {
    for (const socket of this.#open) socket.destroy(shuttingDown());
  }

  async #serve(upgrade: Upgrade): Promise<void> {
    const { request } = upgrade;
    if (!isSameOrigin(request))
      throw new ApiError('Forbidden', 'cross-origin streaming requests from a browser are not allowed');
    const response = await this.#handle(request);
    const { headers, stream, onStreamEnd } = response;
    if (!stream) return this.#sendResponse(upgrade, response);
    try {
      await this.#join(upgrade, headers, stream);
    } finally {
      onStreamEnd?.();
    }
  }

  /**
   * Sends a one-way response, such as a watch, to a client that requested an upgrade. Uses WebSocket messages
   * if the client asked for a WebSocket and the body can be split into messages. Otherwise uses plain HTTP.
   */
  async #sendResponse(upgrade: Upgrade, response: ApiResponse): Promise<void> {
    const { headers } = upgrade.request;
    const { messages, body } = response;
    if (!messages || Buffer.isBuffer(body) || headers['upgrade']?.toLowerCase() !== 'websocket')
      return sendPlainResponse(upgrade.socket, response);
    const form = negotiateFraming(headers[protocolHeader], messages);
    const client = await this.#upgrade(upgrade, form.protocol);
    if (!client) return;
    keepAlive(client, this.#clock);
    await sendResponseMessages(client, body, { ...form, clock: this.#clock });
  }

  /**
   * Completes the upgrade and relays the client's connection to `stream`. Resolves when the stream closes.
   */
  async #join(upgrade: Upgrade, headers: ApiResponse['headers'], stream: AgentSide): Promise<void> {
    if (stream.over === 'bytes') return passBytes(openSocket(upgrade, headers), stream.server);
    if (stream.over === 'spdy') return this.#serveSpdy(upgrade, headers, stream);
    if (stream.over === 'spdy ports') return this.#servePorts(openSocket(upgrade, headers), stream.open);
    const client = await this.#upgrade(upgrade, headers[protocolHeader]?.toString());
    if (stream.over === 'spdy ports tunnel')
      return client && this.#servePorts(createWebSocketStream(client), stream.open);
    if (!client) return stream.agent.terminate();
    keepAlive(client, this.#clock);
    await relay(new WebSocketStream(client, stream.form), stream.agent, this.#relaying);
  }

  /**
   * Serves exec or attach over SPDY. The client opens its streams one at a time, so relaying starts only when
   * all expected streams are open.
   */
  async #serveSpdy(
    upgrade: Upgrade,
    headers: ApiResponse['headers'],
    { agent, request }: Extract<AgentSide, { over: 'spdy' }>,
  ): Promise<void> {
    const options = { clock: this.#clock, maxStreams: maxCommandStreams };
    const session = new SpdySession(openSocket(upgrade, headers), {
      ...options,
      onStream: (stream) => client.accept(stream),
    });
    const client = new SpdyChannels(session, request);
    const serving = session.serve().then(() => client.connectionClosed());
    const late = this.#clock.after(openTimeoutMs, () => session.destroy());
    const isComplete = await client.complete;
    late.cancel();
    if (isComplete) await relay(client, new WebSocketStream(agent), this.#relaying);
    else agent.terminate();
    await serving;
  }

  #servePorts(socket: Duplex, open: (port: number) => Promise<WebSocket>): Promise<void> {
    const ports = new SpdyPorts({
      open: async (port) => new WebSocketStream(await open(port)),
      join: (client, agent) => relay(client, agent, this.#relaying),
    });
    const onStream = (stream: SpdyStream): boolean => ports.accept(stream);
    return new SpdySession(socket, { clock: this.#clock, maxStreams: maxPortStreams, onStream }).serve();
  }

  get #relaying(): RelayOptions {
    return { clock: this.#clock, idleMs: this.#limits.idleMs };
  }

  /**
   * Performs the WebSocket handshake. Resolves to undefined if the client disconnects or the handshake is
   * invalid.
   */
  #upgrade({ raw, socket, head }: Upgrade, protocol: string | undefined): Promise<WebSocket | undefined> {
    // kubectl offers a subprotocol name that contains a slash, and the ws library rejects such names. Remove
    // the Sec-WebSocket-Protocol request header before ws sees it, and add the response header manually.
    delete raw.headers[protocolHeader];
    const answer = (lines: string[]): void => {
      if (protocol !== undefined) lines.push(`Sec-WebSocket-Protocol: ${protocol}`);
    };
    return new Promise((resolve) => {
      socket.once('close', () => resolve(undefined));
      if (socket.destroyed) return resolve(undefined);
      this.#webSockets.once('headers', answer);
      this.#webSockets.handleUpgrade(raw, socket, head, (client) => {
        client.pause();
        resolve(client);
      });
      this.#webSockets.off('headers', answer);
    });
  }
}

/**
 * Writes the 101 response manually and returns the raw socket. Any bytes that were already read after the
 * request headers are pushed back into the socket.
 */
function openSocket({ socket, head }: Upgrade, headers: ApiResponse['headers']): Duplex {
  const lines = Object.entries(headers).flatMap(([name, values]) =>
    [values].flat().map((value) => `${name}: ${value}\r\n`),
  );
  socket.write(`HTTP/1.1 101 Switching Protocols\r\n${lines.join('')}\r\n`);
  if (head.length > 0) socket.unshift(head);
  return socket;
}

/**
 * Pipes data in both directions, and resolves when both sides have closed. If the server closes first, its
 * remaining data is flushed to the client before the client's connection is closed.
 */
function passBytes(client: Duplex, server: Duplex): Promise<void> {
  client.pipe(server).pipe(client);
  return new Promise((resolve) => {
    server.on('error', (error) => client.destroy(responseFailed(error)));
    server.once('close', () => client.end());
    client.once('close', () => {
      server.destroy();
      resolve();
    });
  });
}

function tooMany(open: number): ApiError {
  return new ApiError(
    'TooManyRequests',
    `too many open streams (${open}): this API server is at its --max-streams limit for exec, attach, port-forward and WebSocket connections; please try again later`,
    {
      retryAfterSeconds,
    },
  );
}

/**
 * Returns false for a cross-origin request from a browser. Such a request is dangerous because a browser
 * presents its client certificate on behalf of any web page.
 *
 * Clients other than browsers are not checked, because some of them, such as Go clients, send an arbitrary
 * Origin. A web page cannot use this exemption, because it cannot remove the headers that identify a browser.
 */
function isSameOrigin({ headers }: ApiRequest): boolean {
  const { origin, host } = headers;
  const isBrowser = /^Mozilla\//i.test(headers['user-agent'] ?? 'Mozilla/') || 'sec-fetch-site' in headers;
  return origin === undefined || !isBrowser || (URL.canParse(origin) && new URL(origin).host === host);
}

/** Sends a plain HTTP response to a request that has an Upgrade header but needs no upgrade. */
async function sendPlainResponse(socket: Duplex, { status, headers, body }: ApiResponse): Promise<void> {
  const length = Buffer.isBuffer(body) ? { 'content-length': String(body.length) } : {};
  const lines = Object.entries({ ...headers, ...length, connection: 'close' });
  const head = lines.map(([name, value]) => `${name}: ${[value].flat().join(', ')}`).join('\r\n');
  socket.write(`HTTP/1.1 ${status} -\r\n${head}\r\n\r\n`);
  // Without a Content-Length, closing the connection marks the end of the body.
  await pipeline(Readable.from(Buffer.isBuffer(body) ? [body] : body), socket).catch(() => {});
}

function refuse(socket: Duplex, error: ApiError): void {
  if (!socket.destroyed) socket.end(upgradeErrorResponse(error));
}
