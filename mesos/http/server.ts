/** Sockets for the API: requests as they come, answers as they are given, streams for as long as they last. */
import { once } from 'node:events';
import {
  createServer as createHttpServer,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { ApiError } from '../../api/meta/api-error.ts';
import { messageOf } from '../../lib/errors.ts';
import { type Connection, type MesosAnswer, type MesosRequest, Refusal } from './answer.ts';

export interface ServerOptions {
  host: string;
  port: number;
  /** Without it, plain HTTP. */
  tls?: { cert: Buffer; key: Buffer };
  /** Rejects with Refusal for a connection that may ask nothing. */
  admitConnection?: (socket: Socket) => Promise<void>;
  /** Who asks; throws Refusal when it may not. */
  admit: (headers: MesosRequest['headers']) => string | undefined;
  /** Never rejects. */
  answer: (request: MesosRequest) => Promise<MesosAnswer>;
}

export interface MesosServer {
  port: number;
  close(): Promise<void>;
}

const maxBodyBytes = 32 * 1024 ** 2;
/** Who reads so much slower than it is told has gone. */
const maxUnreadBytes = 64 * 1024 ** 2;

/** Throws ApiError Conflict when the port cannot be had. */
export async function listen(options: ServerOptions): Promise<MesosServer> {
  const { host, port, tls } = options;
  const take = (request: IncomingMessage, response: ServerResponse): void => {
    respond(request, options).then(
      (answer) => write(response, answer),
      () => response.destroy(),
    );
  };
  const server: Server = tls ? createHttpsServer(tls, take) : createHttpServer(take);
  try {
    server.listen({ host, port });
    await once(server, 'listening');
  } catch (error) {
    throw new ApiError('Conflict', `${host}:${port} cannot be listened on: ${messageOf(error)}`, {}, error);
  }
  return {
    port: (server.address() as AddressInfo).port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

/** Rejects when the caller goes while it still speaks. */
async function respond(
  request: IncomingMessage,
  { admitConnection, admit, answer }: ServerOptions,
): Promise<MesosAnswer> {
  const headers = Object.fromEntries(
    Object.entries(request.headers).map(([name, value]) => [name, [value].flat().join(', ')]),
  );
  try {
    const principal = admit(headers);
    await admitConnection?.(request.socket);
    const { pathname, searchParams: query } = new URL(request.url ?? '/', 'http://master');
    const body = await bodyOf(request);
    const { method = 'GET' } = request;
    return await answer({
      method,
      path: pathname,
      query,
      headers,
      body,
      ...(principal ? { principal } : {}),
    });
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return { status: error.status, headers: error.headers, body: error.message };
  }
}

async function bodyOf(request: IncomingMessage): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > maxBodyBytes) throw new Refusal(413, `the body is longer than ${maxBodyBytes} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

function write(response: ServerResponse, { status, headers = {}, body = '' }: MesosAnswer): void {
  if (typeof body === 'string' || Buffer.isBuffer(body)) {
    const type =
      typeof body === 'string' && body !== '' ? { 'content-type': 'text/plain; charset=utf-8' } : {};
    response.writeHead(status, { ...type, ...headers }).end(body);
    return;
  }
  response.writeHead(status, headers);
  response.flushHeaders();
  body.connect(connectionOf(response));
}

function connectionOf(response: ServerResponse): Connection {
  return {
    write: (record) => {
      // Each record is a chunk of its own: there are clients that take chunks for records.
      response.write(record);
      if (response.writableLength > maxUnreadBytes) response.destroy();
    },
    end: () => void response.end(),
    onClose: (closed) => {
      if (response.closed || response.destroyed) closed();
      else response.once('close', closed);
    },
  };
}
