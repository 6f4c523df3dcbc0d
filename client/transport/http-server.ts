/**
 * The HTTP server shared by node agents, the dashboard, the Mesos master and the scheduler's metrics
 * endpoint. Like the API server, it returns errors as `v1.Status`.
 *
 * Invariant: the caller is authenticated before anything else in the request is examined, including its path.
 */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import type { Server as HttpsServer, ServerOptions as TlsOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { Duplex, Readable } from 'node:stream';
import { type FastifyInstance, type FastifyReply, type FastifyRequest, fastify } from 'fastify';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { parseFromStreams } from '../../lib/http-backpressure.ts';
import type { Logger } from '../../lib/logger.ts';

export type HttpServer = FastifyInstance;
export type { FastifyReply as HttpReply, FastifyRequest as HttpRequest } from 'fastify';

export interface HttpServerOptions {
  /** Authenticates and authorizes a request. Throws ApiError to reject it. */
  admit?: (request: IncomingMessage) => void | Promise<void>;
  /** Headers to set on every response, including errors. */
  headers?: Readonly<Record<string, string>>;
  /** The TLS configuration. If unset, the server uses plain HTTP. */
  tls?: TlsOptions;
  /** The timeout for receiving a whole request, including its body. 0 disables the timeout. */
  requestTimeoutMs?: number;
  /** The maximum size of a buffered request body. Streamed bodies are not limited. */
  bodyLimitBytes?: number;
  /** The logger for internal server errors. */
  logger?: Logger;
  /**
   * Whether to send every request to the handler for `/`. Use this if that handler does its own routing,
   * based on `request.originalUrl`.
   */
  singleRoute?: boolean;
}

/**
 * The keep-alive timeout is longer than a typical metrics scrape interval, so that a monitoring system can
 * reuse its connection.
 */
export const keepAliveTimeout = 72_000;
/**
 * The maximum length of a URL path parameter. It equals the header size limit of Node.js, so in practice only
 * that limit applies.
 */
const maxParamLength = 16 * 1024;
/**
 * Replaces Fastify's schema compilers with a stub. The real compilers are large, and these routes have no
 * schemas to compile.
 */
const noCompiler = () => () => {
  throw new Error(
    "Fastify schema validation is disabled in Gantry's HTTP server; remove the schema option from the route",
  );
};

/** Creates a server. Add the routes, and then call `listenOn`. */
export function httpServer({
  admit,
  headers = {},
  tls,
  requestTimeoutMs: requestTimeout = 30_000,
  bodyLimitBytes: bodyLimit = 64 * 1024,
  logger,
  singleRoute = false,
}: HttpServerOptions = {}): HttpServer {
  const answer = (error: unknown, reply: FastifyReply): void => {
    const problem = problemOf(error);
    if (problem.reason === 'InternalError') logger?.warn({ err: error }, 'request failed');
    void reply.code(problem.status).headers(headers).send(problem.toStatus());
  };
  const refusal = async (request: IncomingMessage): Promise<ApiError | undefined> => {
    try {
      await admit?.(request);
      return undefined;
    } catch (error) {
      return asApiError(error);
    }
  };
  const server = fastify({
    ...(tls ? { https: tls } : {}),
    ...(singleRoute ? { rewriteUrl: () => '/' } : {}),
    // Responses have no timeout, because a client may follow logs for days.
    bodyLimit,
    requestTimeout,
    keepAliveTimeout,
    connectionTimeout: 0,
    forceCloseConnections: true,
    exposeHeadRoutes: false,
    routerOptions: {
      maxParamLength,
      ignoreTrailingSlash: true,
      querystringParser: (text) => new URLSearchParams(text) as never,
    },
    schemaController: { compilersFactory: { buildValidator: noCompiler, buildSerializer: noCompiler } },
    // Fastify does not run its request hooks for a request with an invalid path, so authenticate such a
    // request here.
    frameworkErrors: async (_error, { raw }, reply) =>
      answer(
        (await refusal(raw)) ??
          new ApiError('BadRequest', `the path contains an invalid percent-encoding: ${raw.url}`),
        reply.header('connection', 'close') as FastifyReply,
      ),
  });
  if (tls) parseFromStreams(server.server as HttpsServer);
  server.addHook('onRequest', ({ raw }, reply, next) => {
    reply.headers(headers);
    if (admit) void refusal(raw).then(next);
    else next();
  });
  server.setErrorHandler((error, _request, reply) => answer(error, reply));
  // Set headersTimeout to the same value as requestTimeout. If the two differed, Node.js would apply the
  // longer one to the whole request.
  if (requestTimeout > 0) server.server.headersTimeout = requestTimeout;
  return server;
}

/** Converts an error to an ApiError, preserving the status code of Fastify's own errors. */
function problemOf(error: unknown): ApiError {
  const { statusCode, message } = Object(error) as { statusCode?: number; message?: string };
  if (error instanceof ApiError || statusCode === undefined) return asApiError(error);
  return ApiError.fromStatus({ message: message ?? '' }, statusCode);
}

/** Starts listening and returns the bound port. Port 0 selects a free port. */
export async function listenOn(server: HttpServer, at: { host: string; port: number }): Promise<number> {
  await server.listen(at);
  return (server.server.address() as AddressInfo).port;
}

/**
 * Passes HTTP upgrade requests to `accept`. Upgraded sockets are destroyed when the server closes, since they
 * would otherwise block shutdown.
 */
export function onUpgrade(
  server: HttpServer,
  accept: (request: IncomingMessage, socket: Duplex, head: Buffer) => void,
): void {
  const open = new Set<Duplex>();
  server.server.on('upgrade', (request: IncomingMessage, socket: Duplex, head: Buffer) => {
    open.add(socket);
    socket.once('close', () => open.delete(socket)).on('error', () => socket.destroy());
    accept(request, socket, head);
  });
  server.addHook('preClose', (done) => {
    for (const socket of open) socket.destroy();
    done();
  });
}

export function queryOf({ query }: Pick<FastifyRequest, 'query'>): URLSearchParams {
  return query as URLSearchParams;
}

/** Returns a signal that aborts when the response is complete or the client disconnects. */
export function endOf({ raw }: FastifyReply): AbortSignal {
  const ended = new AbortController();
  if (raw.closed) ended.abort();
  else raw.once('close', () => ended.abort());
  return ended.signal;
}

/**
 * Sends `body` as a streamed response. Resolves when the body has been sent or the client has disconnected.
 * Callers must not await Fastify's `reply` object instead, because that would hang after a disconnect.
 */
export async function sendAll(reply: FastifyReply, body: Readable): Promise<void> {
  const ended = endOf(reply);
  reply.send(body);
  if (!ended.aborted) await once(ended, 'abort');
}
