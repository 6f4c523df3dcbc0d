/**
 * The API server's HTTPS listener. It enforces transport limits and knows nothing about the API: it passes
 * each request to `handle` and writes the response as fast as the client reads it.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer as createHttpsServer, type Server } from 'node:https';
import { type AddressInfo, Server as NetServer, type Socket } from 'node:net';
import type { SecureContextOptions, TLSSocket } from 'node:tls';
import { type Clock, systemClock } from '../../../lib/clock.ts';
import { parseFromStreams } from '../../../lib/http-backpressure.ts';
import type { Validity } from '../../meta/certificates/certificate.ts';
import {
  type ClientCertificate,
  ClientConnections,
  certificateOf,
} from '../../meta/certificates/client-connections.ts';
import { invalidCredentials, responseFailed, shuttingDown } from '../../meta/dropped-connection.ts';
import { groupNames } from '../user.ts';
import { bodyTooLarge, bufferedBody, incompleteBody, joined, noBody } from './body-chunks.ts';
import { allowSlowBody, limitBodyTime } from './body-timeout.ts';
import { SharedChunks } from './chunked-coding.ts';
import { clientCertificateProblem, peerValidity } from './client-certificate.ts';
import { ConnectionTable } from './connection-table.ts';
import { maxBodyBytes } from './decode-body.ts';
import type { DropLog } from './drop-log.ts';
import { Http2Sessions } from './http2-sessions.ts';
import { type ApiRequest, type ApiResponse, clientAddress } from './request.ts';
import { inGroups } from './request-groups.ts';
import { ResponseWriter } from './response-writer.ts';
import { extractProtocolToken } from './token-protocol.ts';
import { type StreamLimits, UpgradeHandler } from './upgrade.ts';

export interface ListenOptions {
  /** The IP addresses to listen on. All of them use the same port. */
  addresses: readonly string[];
  /** The port to listen on, or 0 for any free port. */
  port: number;
  /** The inherited listening socket of each address, to be used instead of a new one. */
  descriptors?: readonly number[] | undefined;
  tls: ServerIdentity;
  /** Called for each connection whose client presents a certificate signed by the cluster CA. */
  onClient?: (user: string, validity: Validity) => void;
  clientTimeouts?: ClientTimeouts;
  streams?: StreamLimits;
}

/** The server's certificate, its private key and the client CA, all PEM-encoded. */
export interface ServerIdentity {
  cert: string;
  key: string;
  clientCa: string;
}

/** Timeouts for slow clients, in milliseconds. */
export interface ClientTimeouts {
  /** The time allowed for sending the request headers. */
  headersMs: number;
  /** The time that a client has to send the request body. */
  requestMs: number;
  /** The maximum time for which a client may stop reading while the server has response data to send. */
  readMs: number;
}

const defaultClientTimeouts: ClientTimeouts = { headersMs: 10_000, requestMs: 30_000, readMs: 60_000 };

export interface Listener {
  port: number;
  connections: ClientConnections;
  /**
   * Replaces the TLS certificate for new connections. Throws, without changing anything, if the certificate
   * and key do not match.
   */
  renew(identity: ServerIdentity): void;
  /** Returns the listening sockets, for another process to accept from. */
  descriptors(): number[];
  /** Asks the clients of the next few requests to reconnect afterwards, so that another process can accept them. */
  shed(): void;
  /** Stops accepting connections, and interrupts nothing. Resolves when the last client has left. */
  retire(): Promise<void>;
  close(): Promise<void>;
}

type Handle = (request: ApiRequest) => Promise<ApiResponse>;

const maxConnections = 20_000;
const connectionsPerShed = 4;
/** The number of connections that may wait to be accepted. Node's default of 511 overflows in a failover. */
const backlog = 4096;
/**
 * The groups (certificate Organization values) of administrators, nodes and control plane components. When
 * the server reaches its connection limit, it closes some connections. It never closes the connection of a
 * client in one of these groups. Only these clients may use HTTP/2.
 */
const protectedGroups: readonly string[] = [groupNames.masters, groupNames.nodes, 'system:gantry'];
/**
 * When the server rejects a request, it reads and discards the request body before it responds. This is the
 * maximum number of bytes that it reads.
 */
const maxDiscardedBytes = 16 * 1024 * 1024;
/** How long shutdown waits for open requests. A limit is needed because followed logs never finish. */
const drainMs = 3000;
/**
 * Go clients reuse a connection that was idle for up to 90 s. If the server closed it sooner, a write that is sent
 * at that moment would fail with EOF, and clients do not repeat writes.
 */
const idleMs = 120_000;

export async function listen(
  handle: Handle,
  { clock, drops }: { clock: Clock; drops: DropLog },
  options: ListenOptions,
): Promise<Listener> {
  const servers: Server[] = [];
  const sockets = new Set<TLSSocket>();
  const streams = new UpgradeHandler(handle, clock, options.streams);
  const connections = new ClientConnections(options.tls.clientCa);
  let { port } = options;
  let toShed = 0;
  const isShed = (): boolean => toShed > 0 && toShed-- > 0;
  const timeouts = { ...(options.clientTimeouts ?? defaultClientTimeouts), idleMs };
  const http2 = new Http2Sessions({ handle, isAllowed: isProtected, isShed, clock, drops, ...timeouts });
  try {
    for (const [at, host] of options.addresses.entries()) {
      const server = createServer({ handle, http2, isShed }, clock, options);
      acceptStreams(server, streams);
      connections.track(server);
      drops.watch(server);
      keepOpenSockets(server, sockets);
      servers.push(server);
      const fd = options.descriptors?.[at];
      await listening(server, fd === undefined ? { host, port } : { fd });
      port = (server.address() as AddressInfo).port;
    }
  } catch (error) {
    for (const server of servers) server.close();
    throw error;
  }
  return {
    port,
    connections,
    renew(identity) {
      for (const server of servers) server.setSecureContext(contextOf(identity));
      connections.trust(identity.clientCa);
    },
    // Node.js has no public property for a server's descriptor.
    descriptors: () => servers.map((server) => (server as unknown as { _handle: { fd: number } })._handle.fd),
    shed() {
      toShed = connectionsPerShed;
    },
    async retire() {
      http2.close();
      // The HTTPS server's own method also closes idle connections, on which a write may just be arriving.
      await Promise.all(
        servers.map((server) => new Promise((done) => NetServer.prototype.close.call(server, done))),
      );
    },
    async close() {
      streams.close();
      await drain({ servers, sockets, http2 }, clock);
    },
  };
}

/** Keeps `sockets` equal to the server's open TLS connections. */
function keepOpenSockets(server: Server, sockets: Set<TLSSocket>): void {
  server.on('secureConnection', (socket) => {
    // A WebSocket has more `close` listeners than the 10 above which Node.js warns of a leak.
    sockets.add(socket.setMaxListeners(20));
    socket.once('close', () => sockets.delete(socket));
  });
}

/** Starts listening. Rejects if the address cannot be bound. */
function listening(server: Server, socket: { host: string; port: number } | { fd: number }): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(socket, backlog, () => {
      server.off('error', reject);
      resolve();
    });
  });
}

function acceptStreams(server: Server, streams: UpgradeHandler): void {
  server.on('upgrade', (raw, socket, head) => {
    extractProtocolToken(raw.headers);
    const request = new SocketRequest(raw, socket);
    request.mayUpgrade = true;
    void streams.accept({ request, raw, socket, head });
  });
}

/**
 * Stops accepting connections. In-flight requests have `drainMs` to finish, and then any remaining
 * connections are closed.
 */
async function drain(
  {
    servers,
    sockets,
    http2,
  }: { servers: readonly Server[]; sockets: ReadonlySet<TLSSocket>; http2: Http2Sessions },
  clock: Clock,
): Promise<void> {
  // Closing destroys connections whose response has ended, so first let such a response reach its socket.
  await new Promise((resolve) => setImmediate(resolve));
  const force = clock.after(drainMs, () => {
    for (const socket of sockets) socket.destroy(shuttingDown());
  });
  http2.close();
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  force.cancel();
}

function contextOf({ cert, key, clientCa }: ServerIdentity): SecureContextOptions {
  return { cert, key, ca: clientCa, minVersion: 'TLSv1.2' };
}

function isProtected(certificate: ClientCertificate | undefined): boolean {
  return certificate?.organizations.some((group) => protectedGroups.includes(group)) ?? false;
}

function createServer(
  { handle, http2, isShed }: { handle: Handle; http2: Http2Sessions; isShed: () => boolean },
  clock: Clock,
  { tls, onClient, clientTimeouts = defaultClientTimeouts }: ListenOptions,
): Server {
  const server = createHttpsServer({
    ...contextOf(tls),
    // Client certificates are optional. Without a valid one, the authenticator tries other credentials.
    requestCert: true,
    rejectUnauthorized: false,
    // The server's order decides, so clients that offer both, such as kubectl and browsers, get HTTP/1.1.
    ALPNProtocols: ['http/1.1', 'h2'],
    handshakeTimeout: 10_000,
    headersTimeout: clientTimeouts.headersMs,
    // `limitBodyTime` replaces this timeout, which cannot be lifted for one request.
    requestTimeout: 0,
    keepAliveTimeout: idleMs,
    // How often Node.js checks the header timeout. The default interval of 30 s is too long,
    // because it exceeds that timeout.
    connectionsCheckingInterval: clientTimeouts.headersMs / 10,
    maxHeaderSize: 16 * 1024,
  });
  http2.attach(server);
  parseFromStreams(server);
  const connections = new ConnectionTable(maxConnections);
  server.on('connection', (socket) => connections.add(socket as Socket));
  server.on('secureConnection', (socket) => {
    if (isProtected(certificateOf(socket))) connections.protect(socket);
  });
  server.maxHeadersCount = 100;
  if (onClient)
    server.on('secureConnection', (socket) => {
      const { commonName } = certificateOf(socket) ?? {};
      if (commonName !== undefined) onClient(commonName, peerValidity(socket));
    });
  // Use real time, as Node.js does for the header timeout.
  const bodyLimit = { clock: systemClock, limitMs: clientTimeouts.requestMs };
  const chunks = new SharedChunks();
  const serve = (raw: IncomingMessage, response: ServerResponse): void => {
    // Disable keep-alive during shutdown, because closing the server waits for all connections to close.
    if (!server.listening || isShed()) response.shouldKeepAlive = false;
    if (!raw.complete && hasBody(raw)) limitBodyTime(raw, response, bodyLimit);
    void answer(handle, raw, new ResponseWriter(response, { clock, chunks, readMs: clientTimeouts.readMs }));
  };
  server.on('request', inGroups(server, systemClock, serve));
  return server;
}

async function answer(handle: Handle, raw: IncomingMessage, writer: ResponseWriter): Promise<void> {
  const { response } = writer;
  const result = await responseFor(handle, raw, response);
  if (response.destroyed) return;
  const { status, headers, body } = result;
  if (Buffer.isBuffer(body)) {
    response.writeHead(status, { ...headers, 'content-length': body.length });
    response.end(body);
    return;
  }
  response.writeHead(status, headers);
  response.flushHeaders();
  try {
    for await (const chunk of body) {
      if (response.destroyed) return;
      await writer.write(chunk);
    }
    response.end();
  } catch (error) {
    response.destroy(responseFailed(error));
  }
}

async function responseFor(
  handle: Handle,
  raw: IncomingMessage,
  response: ServerResponse,
): Promise<ApiResponse> {
  const answer = await handle(new SocketRequest(raw, response));
  if (hasBody(raw) && !raw.complete) {
    await discardRest(raw);
    // The request body has not been read completely. Close the connection, so that the rest of the body is
    // not parsed as another request.
    response.shouldKeepAlive = false;
  }
  return answer;
}

function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0;
}

/**
 * Reads the request body. Rejects with ApiError RequestEntityTooLarge as soon as the limit is exceeded, or
 * BadRequest if the client disconnects.
 */
function bodyOf(raw: IncomingMessage): Promise<Buffer> {
  if (raw.destroyed) return Promise.reject(incompleteBody());
  if (raw.complete && raw.readableLength <= maxBodyBytes) return Promise.resolve(bufferedBody(raw));
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    const refuseIfOver = (length: number): void => {
      if (length > maxBodyBytes) reject(bodyTooLarge());
    };
    refuseIfOver(Number(raw.headers['content-length'] ?? 0));
    raw.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      refuseIfOver(bytes);
      if (bytes <= maxBodyBytes) chunks.push(chunk);
    });
    raw.once('end', () => resolve(joined(chunks)));
    raw.once('error', () => reject(incompleteBody()));
  });
}

/**
 * The properties and methods of an HTTP response or a socket that are needed to detect a client disconnect.
 */
interface Connection {
  readonly destroyed: boolean;
  readonly socket?: Socket | null;
  once(event: 'close', listener: () => void): unknown;
}

/** Adapts Node's IncomingMessage to ApiRequest. */
class SocketRequest implements ApiRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: ApiRequest['headers'];
  body: Buffer = noBody;
  readonly certificate?: NonNullable<ApiRequest['certificate']>;
  mayUpgrade?: boolean;
  readonly #raw: IncomingMessage;
  readonly #connection: Connection;
  #signal: AbortSignal | undefined;

  constructor(raw: IncomingMessage, connection: Connection) {
    this.#raw = raw;
    this.method = raw.method ?? '';
    this.url = raw.url ?? '/';
    this.headers = raw.headers as ApiRequest['headers'];
    this.#connection = connection;
    const certificate = certificateOf(raw.socket as TLSSocket);
    if (certificate) this.certificate = certificate;
  }

  get remoteAddress(): string | undefined {
    return clientAddress(this.#raw.socket);
  }

  allowSlowBody(): void {
    allowSlowBody(this.#raw);
  }

  disconnect(): void {
    this.#raw.socket.destroy(invalidCredentials());
  }

  certificateProblem(): string | undefined {
    return clientCertificateProblem(this.#raw.socket as TLSSocket);
  }

  /**
   * Reads the request body. Does nothing for a request that upgrades the connection, because the bytes after
   * its headers belong to the upgraded stream.
   */
  async receiveBody(): Promise<void> {
    if (!this.mayUpgrade && hasBody(this.#raw)) this.body = await bodyOf(this.#raw);
  }

  /**
   * Returns the request body as a stream. If the caller stops reading early, the underlying stream is not
   * destroyed. The server can then still read and discard the rest of the body.
   */
  bodyStream(): AsyncIterable<Buffer> {
    return this.#raw.iterator({ destroyOnReturn: false });
  }

  /**
   * A signal that aborts when the client disconnects. The signal is created on first use, because most
   * requests never need it.
   */
  get signal(): AbortSignal {
    if (this.#signal) return this.#signal;
    const controller = new AbortController();
    const { socket } = this.#raw;
    const abort = (): void => {
      socket.off('close', abort);
      controller.abort();
    };
    if (this.#connection.destroyed || socket.destroyed) abort();
    else {
      this.#connection.once('close', abort);
      // With HTTP pipelining, this response may still be queued behind an earlier one. A queued response
      // emits no `close` event when the client disconnects, so listen on the socket too.
      if (this.#connection.socket === null) socket.once('close', abort);
    }
    this.#signal = controller.signal;
    return this.#signal;
  }
}

/**
 * Reads and discards the rest of the request body. Clients read the response only after sending the whole
 * body, so closing early would look like a broken connection. Resolves at the end of the body or after
 * `maxDiscardedBytes`.
 */
function discardRest(raw: IncomingMessage): Promise<void> {
  if (raw.complete || raw.destroyed) return Promise.resolve();
  return new Promise((resolve) => {
    let bytes = 0;
    raw.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      if (bytes > maxDiscardedBytes) resolve();
    });
    raw.once('end', resolve);
    raw.once('close', resolve);
    raw.resume();
  });
}
