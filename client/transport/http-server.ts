/**
 * HTTP servers of programs beside the API server: node agents, the dashboard, the Mesos master, the scheduler's figures. Errors are answered with a
 * `v1.Status`, as the API server does.
 *
 * Invariant: who asks is judged before anything else of the request is looked at, its path included.
 */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import type { ServerOptions as TlsOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { Duplex, Readable } from 'node:stream';
import { type FastifyInstance, type FastifyReply, type FastifyRequest, fastify } from 'fastify';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import type { Logger } from '../../lib/logger.ts';

export type HttpServer = FastifyInstance;
export type { FastifyReply as HttpReply, FastifyRequest as HttpRequest } from 'fastify';

export interface HttpServerOptions {
  /** Throws ApiError for who may not ask, or not this. */
  admit?: (request: IncomingMessage) => void;
  /** Of every answer, refusals too. */
  headers?: Readonly<Record<string, string>>;
  /** Without it, plain HTTP. */
  tls?: TlsOptions;
  /** A whole request has to be here by then, its body included; 0: whenever it comes. */
  requestTimeoutMs?: number;
  /** Of bodies that are read whole; a stream has no end. */
  bodyLimitBytes?: number;
  /** Is told of failures of our own. */
  logger?: Logger;
  /** Sends every request to the route `/`, for a server that routes by `request.originalUrl` itself. */
  singleRoute?: boolean;
}

/** Longer than a monitoring system rests between two questions, so that it need not connect for each. */
const keepAliveTimeout = 72_000;
/** The most that Node.js takes as headers: parts of a path have no limit of their own. */
const maxParamLength = 16 * 1024;
/** Routes here have no schemas, and the compilers for them are large. */
const noCompiler = () => () => {
  throw new Error('routes of this server have no schemas');
};

/** It listens when its routes have been added. */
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
  const refusal = (request: IncomingMessage): ApiError | undefined => {
    try {
      admit?.(request);
      return undefined;
    } catch (error) {
      return asApiError(error);
    }
  };
  const server = fastify({
    ...(tls ? { https: tls } : {}),
    ...(singleRoute ? { rewriteUrl: () => '/' } : {}),
    // Answers take what they take: logs are followed for days.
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
    // A path that cannot be read comes to no hook.
    frameworkErrors: (_error, { raw }, reply) =>
      answer(
        refusal(raw) ?? new ApiError('BadRequest', `the path has a broken escape: ${raw.url}`),
        reply as FastifyReply,
      ),
  });
  server.addHook('onRequest', ({ raw }, reply, next) => {
    reply.headers(headers);
    next(refusal(raw));
  });
  server.setErrorHandler((error, _request, reply) => answer(error, reply));
  // Node.js takes the longer of the two for the whole request.
  if (requestTimeout > 0) server.server.headersTimeout = requestTimeout;
  return server;
}

/** Those of fastify have a status of their own. */
function problemOf(error: unknown): ApiError {
  const { statusCode, message } = Object(error) as { statusCode?: number; message?: string };
  if (error instanceof ApiError || statusCode === undefined) return asApiError(error);
  return ApiError.fromStatus({ message: message ?? '' }, statusCode);
}

/** Gives the port it listens on; 0 asks for a free one. */
export async function listenOn(server: HttpServer, at: { host: string; port: number }): Promise<number> {
  await server.listen(at);
  return (server.server.address() as AddressInfo).port;
}

/** Hands on connections that turn into something else than HTTP. They end with the server, which would wait for them. */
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

/** Aborts when the answer has ended, or nobody waits for it any more. */
export function endOf({ raw }: FastifyReply): AbortSignal {
  const ended = new AbortController();
  if (raw.closed) ended.abort();
  else raw.once('close', () => ended.abort());
  return ended.signal;
}

/** Resolves when the body has been sent, or its reader has gone: who awaits the reply itself would then wait for ever. */
export async function sendAll(reply: FastifyReply, body: Readable): Promise<void> {
  const ended = endOf(reply);
  reply.send(body);
  if (!ended.aborted) await once(ended, 'abort');
}
