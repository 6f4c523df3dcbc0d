/**
 * The Mesos master's HTTP server. Fastify accepts connections and reads bodies; the master routes requests
 * and negotiates media types itself, because frameworks depend on Mesos' status codes and plain-text errors.
 */
import { type IncomingMessage, METHODS, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { ApiError } from '../../api/meta/api-error.ts';
import { type HttpReply, type HttpServer, httpServer, listenOn } from '../../client/transport/http-server.ts';
import { messageOf } from '../../lib/errors.ts';
import { writeAsChunk } from '../../lib/http-chunk.ts';
import { mapValues } from '../../lib/maps.ts';
import { type Connection, MesosHttpError, type MesosRequest, type MesosResponse } from './response.ts';

export interface ServerOptions {
  host: string;
  port: number;
  /** The TLS certificate and key. If unset, the server uses plain HTTP. */
  tls?: { cert: Buffer; key: Buffer };
  /**
   * An optional access check on the client's socket. For example, a master without credentials accepts only
   * processes of the user who started it. To deny access, the callback throws MesosHttpError.
   */
  admitConnection?: (socket: Socket) => Promise<void>;
  /** Authenticates a request and returns its principal. Throws MesosHttpError if access is denied. */
  admit: (headers: MesosRequest['headers']) => string | undefined;
  /** Handles a request. Never rejects. */
  handle: (request: MesosRequest) => Promise<MesosResponse>;
}

export interface MesosServer {
  port: number;
  close(): Promise<void>;
}

const maxBodyBytes = 32 * 1024 ** 2;
/** A streaming client with more than this many unread bytes is disconnected. */
const maxUnreadBytes = 64 * 1024 ** 2;
const headersTimeoutMs = 60_000;
const requestTimeoutMs = 300_000;

/** Starts the Mesos HTTP server. Throws ApiError Conflict if the port is not available. */
export async function listen(options: ServerOptions): Promise<MesosServer> {
  const { host, port, tls } = options;
  const server = httpServer({
    ...(tls ? { tls } : {}),
    bodyLimitBytes: maxBodyBytes,
    requestTimeoutMs,
    singleRoute: true,
  });
  server.server.headersTimeout = headersTimeoutMs;
  for (const method of METHODS) if (!server.supportedMethods.includes(method)) server.addHttpMethod(method);
  // Register the routes as a Fastify plugin, so that they get their own error handler instead of the default
  // one, which responds with a Kubernetes v1.Status.
  await server.register(async (scope) => serve(scope, options));
  try {
    return { port: await listenOn(server, { host, port }), close: () => server.close() };
  } catch (error) {
    throw new ApiError('Conflict', `cannot listen on ${host}:${port}: ${messageOf(error)}`, {}, error);
  }
}

function serve(server: HttpServer, { admit, admitConnection, handle }: ServerOptions): void {
  server.decorateRequest('principal', undefined);
  // This hook authenticates the request. It runs before the request body is read.
  server.addHook('onRequest', async (request) => {
    request.setDecorator('principal', admit(headersOf(request.raw)));
    await admitConnection?.(request.raw.socket);
    // Hide the Content-Type header from Fastify, so that Fastify neither parses nor rejects the body. The
    // master reads the original header from `request.raw`.
    request.headers = { 'content-type': 'application/octet-stream' };
  });
  server.addContentTypeParser('application/octet-stream', { parseAs: 'buffer' }, (_request, body, done) =>
    done(null, body),
  );
  server.setErrorHandler((error, _request, reply) => {
    const refusal = refusalOf(error);
    if (refusal) send(reply, { status: refusal.status, headers: refusal.headers, body: refusal.message });
    // Close the connection without a response, because the client has disconnected or its request target is
    // not a URL.
    else reply.hijack().raw.destroy();
  });
  server.all<{ Body: Buffer | undefined }>('/', async (request, reply) => {
    const { method, raw, body = Buffer.alloc(0) } = request;
    const { pathname: path, searchParams: query } = new URL(request.originalUrl, 'http://master');
    const principal = request.getDecorator<string | undefined>('principal');
    const headers = headersOf(raw);
    return send(
      reply,
      await handle({ method, path, query, headers, body, ...(principal ? { principal } : {}) }),
    );
  });
}

function headersOf({ headers }: IncomingMessage): MesosRequest['headers'] {
  return mapValues(headers, (value) => [value].flat().join(', '));
}

function refusalOf(error: unknown): MesosHttpError | undefined {
  if (error instanceof MesosHttpError) return error;
  const isTooLarge = Object(error).code === 'FST_ERR_CTP_BODY_TOO_LARGE';
  return isTooLarge
    ? new MesosHttpError(413, `the request body exceeds the limit of ${maxBodyBytes} bytes`)
    : undefined;
}

function send(reply: HttpReply, { status, headers = {}, body = '' }: MesosResponse): HttpReply {
  if (typeof body === 'string' || Buffer.isBuffer(body)) {
    if (typeof body === 'string' && body !== '') reply.type('text/plain; charset=utf-8');
    // Send the body as bytes. For a string body, Fastify would append a charset to the Content-Type
    // `application/json`, but Mesos frameworks require exactly that value.
    const bytes = typeof body === 'string' ? Buffer.from(body) : body;
    return reply
      .code(status)
      .headers(headers)
      .send(bytes.length > 0 ? bytes : undefined);
  }
  // Write the response headers directly, because the Fastify web framework would hold them back until the
  // first record of the streamed body is sent.
  reply.hijack().raw.writeHead(status, headers).flushHeaders();
  body.connect(connectionOf(reply.raw));
  return reply;
}

function connectionOf(response: ServerResponse): Connection {
  return {
    write: (record) => {
      // Some clients treat each HTTP chunk as one record.
      writeAsChunk(response, record);
      if (response.writableLength > maxUnreadBytes) response.destroy();
    },
    end: () => void response.end(),
    onClose: (closed) => {
      if (response.closed || response.destroyed) closed();
      else response.once('close', closed);
    },
  };
}
