/**
 * A request and its answer, free of any transport: the listener (listener.ts) makes them from sockets, the
 * test harness calls `handle` with them directly. Header names are lower case.
 */

import type { ClientCertificate } from '../../meta/certificates/client-connections.ts';
import type { MessageCut } from '../streams/message-answer.ts';
import type { AgentSide } from '../streams/transport.ts';
import type { User } from '../user.ts';

export interface ApiRequest {
  method: string;
  /** Raw path and query, as they came over the wire. */
  url: string;
  headers: Readonly<Record<string, string | undefined>>;
  body: Buffer;
  /** What `body` says, where it was read as part of another. */
  json?: unknown;
  /** Fills `body` from the connection: what a stranger sends is not kept. Throws ApiError RequestEntityTooLarge or BadRequest. */
  receiveBody?(): Promise<void>;
  /** The body as it comes, for whoever passes it on: instead of `receiveBody`. */
  bodyStream?(): AsyncIterable<Buffer>;
  /** Who asks, when the transport already knows (in-process calls). */
  user?: User;
  /** Subject of the client's verified certificate. */
  certificate?: ClientCertificate;
  /** Why the certificate that the client has shown does not count; undefined when it does, or when there was none. */
  certificateProblem?(): string | undefined;
  /** Closes the client's connection. */
  disconnect?(): void;
  /** From where the client connects, if it is known. */
  remoteAddress?: string;
  /** Its connection can become a stream both ways. */
  mayUpgrade?: boolean;
  /** Aborts when the client has gone away. */
  signal: AbortSignal;
}

export interface ApiResponse {
  status: number;
  headers: Record<string, string | string[]>;
  body: Buffer | AsyncIterable<Buffer>;
  /** What one message is when the client asks over a WebSocket; without it, the answer is an ordinary one. */
  messages?: MessageCut;
  /** With status 101: what the client's connection is to be joined with. */
  stream?: AgentSide;
  /** To be called when the stream is over. */
  onStreamEnd?: () => void;
}

const json = 'application/json';

export function jsonResponse(
  status: number,
  body: unknown,
  headers: ApiResponse['headers'] = {},
): ApiResponse {
  return bytesResponse(status, Buffer.from(JSON.stringify(body)), headers);
}

export function bytesResponse(
  status: number,
  body: ApiResponse['body'],
  headers: ApiResponse['headers'] = {},
): ApiResponse {
  return { status, headers: { 'content-type': json, ...headers }, body };
}

export function textResponse(status: number, text: string): ApiResponse {
  return bytesResponse(status, Buffer.from(text), { 'content-type': 'text/plain; charset=utf-8' });
}
