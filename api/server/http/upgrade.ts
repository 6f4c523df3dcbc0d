/**
 * Sockets whose request asks for an upgrade. The request takes the way of every other one; only its
 * answer differs: a stream to an agent, to which the socket is joined, or a refusal in plain HTTP.
 *
 * Invariant: a refused socket is closed, so that nothing after the refusal is ever taken for more
 * (CVE-2018-1002105).
 */
import type { IncomingMessage } from 'node:http';
import { type Duplex, Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createWebSocketStream, type WebSocket, WebSocketServer } from 'ws';
import type { Clock } from '../../../lib/clock.ts';
import { keepAlive } from '../../../lib/keep-alive.ts';
import { ApiError } from '../../meta/api-error.ts';
import { maxFrameBytes, socketOptions } from '../../meta/streams/stream-channels.ts';
import { refusalText } from '../../meta/streams/stream-requests.ts';
import { answerForm, sendAnswer } from '../streams/message-answer.ts';
import { type RelayOptions, relay } from '../streams/relay.ts';
import { SpdyChannels } from '../streams/spdy-channels.ts';
import { SpdyPorts } from '../streams/spdy-ports.ts';
import { SpdySession } from '../streams/spdy-session.ts';
import type { SpdyStream } from '../streams/spdy-stream.ts';
import type { AgentSide } from '../streams/transport.ts';
import { WebSocketStream } from '../streams/web-socket-stream.ts';
import type { ApiRequest, ApiResponse } from './request.ts';

export interface Upgrade {
  request: ApiRequest;
  raw: IncomingMessage;
  socket: Duplex;
  head: Buffer;
}

type Handle = (request: ApiRequest) => Promise<ApiResponse>;

export interface StreamLimits {
  /** Open at once, over all tasks. */
  streams: number;
  /** Without a byte in either direction. */
  idleMs: number;
  /** Of one message from the client; agents take no more than the default. */
  messageBytes: number;
}

export const usualStreamLimits: StreamLimits = {
  streams: 1000,
  idleMs: 4 * 3600 * 1000,
  messageBytes: maxFrameBytes,
};

const protocolHeader = 'sec-websocket-protocol';
const retryAfterSeconds = 1;
const openTimeoutMs = 30_000;
/** Error, standard input and outputs, sizes; and one that is too many. */
const maxCommandStreams = 6;
const maxPortStreams = 256;

export class StreamGate {
  readonly #handle: Handle;
  readonly #clock: Clock;
  readonly #limits: StreamLimits;
  readonly #webSockets: WebSocketServer;
  readonly #open = new Set<Duplex>();
  /** Not the size of `#open`: a client that keeps a refused socket open must not use up the limit. */
  #serving = 0;

  constructor(handle: Handle, clock: Clock, limits: StreamLimits = usualStreamLimits) {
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

  /** Ends all streams. */
  close(): void {
    for (const socket of this.#open) socket.destroy();
  }

  async #serve(upgrade: Upgrade): Promise<void> {
    const { request } = upgrade;
    if (!isSameOrigin(request))
      throw new ApiError('Forbidden', 'a page of another origin may open no streams');
    const response = await this.#handle(request);
    const { headers, stream, onStreamEnd } = response;
    if (!stream) return this.#answer(upgrade, response);
    try {
      await this.#join(upgrade, headers, stream);
    } finally {
      onStreamEnd?.();
    }
  }

  /** No stream was asked for, but perhaps messages. */
  async #answer(upgrade: Upgrade, response: ApiResponse): Promise<void> {
    const { headers } = upgrade.request;
    const { messages, body } = response;
    if (!messages || Buffer.isBuffer(body) || headers['upgrade']?.toLowerCase() !== 'websocket')
      return answerPlainly(upgrade.socket, response);
    const form = answerForm(headers[protocolHeader], messages);
    const client = await this.#upgrade(upgrade, form.protocol);
    if (!client) return;
    keepAlive(client, this.#clock);
    await sendAnswer(client, body, { ...form, clock: this.#clock });
  }

  /** Resolves when the stream is over. */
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

  /** A command's streams come one by one; it waits for all that belong to the request. */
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

  /** Resolves with nothing when the client went away, or its handshake was none. */
  #upgrade({ raw, socket, head }: Upgrade, protocol: string | undefined): Promise<WebSocket | undefined> {
    // ws takes no slash in a protocol's name, as kubectl's has one: it is told of none, and the answer given by hand.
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

/** Answers the handshake by hand, and gives the connection from its first byte on. */
function openSocket({ socket, head }: Upgrade, headers: ApiResponse['headers']): Duplex {
  const lines = Object.entries(headers).flatMap(([name, values]) =>
    [values].flat().map((value) => `${name}: ${value}\r\n`),
  );
  socket.write(`HTTP/1.1 101 Switching Protocols\r\n${lines.join('')}\r\n`);
  if (head.length > 0) socket.unshift(head);
  return socket;
}

/** Resolves when both are over; the client gets all that the server has said. */
function passBytes(client: Duplex, server: Duplex): Promise<void> {
  client.pipe(server).pipe(client);
  return new Promise((resolve) => {
    server.on('error', () => client.destroy());
    server.once('close', () => client.end());
    client.once('close', () => {
      server.destroy();
      resolve();
    });
  });
}

function tooMany(open: number): ApiError {
  return new ApiError('TooManyRequests', `${open} streams are open, please try again later`, {
    retryAfterSeconds,
  });
}

/**
 * A browser shows its client certificate to whatever page asks. Programs send no origin, or a made-up one, as Go's do; no
 * page can hide that it is in a browser.
 */
function isSameOrigin({ headers }: ApiRequest): boolean {
  const { origin, host } = headers;
  const isBrowser = /^Mozilla\//i.test(headers['user-agent'] ?? 'Mozilla/') || 'sec-fetch-site' in headers;
  return origin === undefined || !isBrowser || (URL.canParse(origin) && new URL(origin).host === host);
}

/** Anything but a stream was asked for, with a header nobody needs. */
async function answerPlainly(socket: Duplex, { status, headers, body }: ApiResponse): Promise<void> {
  const length = Buffer.isBuffer(body) ? { 'content-length': String(body.length) } : {};
  const lines = Object.entries({ ...headers, ...length, connection: 'close' });
  const head = lines.map(([name, value]) => `${name}: ${[value].flat().join(', ')}`).join('\r\n');
  socket.write(`HTTP/1.1 ${status} -\r\n${head}\r\n\r\n`);
  // Without a length, the end of the connection is the end of the body.
  await pipeline(Readable.from(Buffer.isBuffer(body) ? [body] : body), socket).catch(() => {});
}

function refuse(socket: Duplex, error: ApiError): void {
  if (!socket.destroyed) socket.end(refusalText(error));
}
