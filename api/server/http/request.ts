/**
 * Transport-independent request and response types. The listener (listener.ts) creates them from sockets, and
 * the test harness passes them to `handle` directly. Header names are lowercase.
 */

import type { ClientCertificate } from '../../meta/certificates/client-connections.ts';
import type { AgentSide } from '../streams/transport.ts';
import type { MessageBoundary } from '../streams/websocket-response.ts';
import type { User } from '../user.ts';

export interface ApiRequest {
  method: string;
  /** The request's path and query string, exactly as the client sent them. */
  url: string;
  headers: Readonly<Record<string, string | undefined>>;
  body: Buffer;
  /** The already parsed body, for a sub-request of a transaction. */
  json?: unknown;
  /** Messages about the repeated keys of a YAML body, which are lost when `body` is converted to JSON. */
  duplicateKeys?: string[];
  /**
   * Reads `body` from the connection. Called only after authentication, so that bodies from unknown clients
   * are never buffered. Throws ApiError RequestEntityTooLarge or BadRequest.
   */
  receiveBody?(): Promise<void>;
  /** Returns the body as a stream. Proxies use this instead of `receiveBody`. */
  bodyStream?(): AsyncIterable<Buffer>;
  /** Lifts the time limit for the body, for as long as data keeps arriving. Call it only after authorization. */
  allowSlowBody?(): void;
  /** The user who makes the request. Set for in-process calls, whose user is already authenticated. */
  user?: User;
  /** The subject of the client's verified TLS certificate. */
  certificate?: ClientCertificate;
  /**
   * Returns the reason why the client's certificate was rejected, or undefined if it was accepted or the
   * client sent none.
   */
  certificateProblem?(): string | undefined;
  /** Closes the connection of a client whose credentials are no longer valid. */
  disconnect?(): void;
  /** The client's IP address, if known. */
  remoteAddress?: string | undefined;
  /** Whether the connection can be upgraded to a bidirectional stream. */
  mayUpgrade?: boolean;
  /** Aborts when the client disconnects. */
  signal: AbortSignal;
}

export type RequestCredentials = Pick<ApiRequest, 'certificate' | 'headers'>;

export interface ApiResponse {
  status: number;
  headers: Record<string, string | string[]>;
  body: Buffer | AsyncIterable<Buffer>;
  /**
   * Allows a streamed body to be sent over a WebSocket, if the client asks for one. With `lines`, each line
   * of the body becomes one WebSocket message. With `chunks`, each buffer does. If this field is unset, the
   * body is always sent as a plain HTTP response.
   */
  messages?: MessageBoundary;
  /**
   * The API server's stream to a node agent, such as an exec session. It is set in a 101 Switching Protocols
   * response. The API server then relays data between the client's connection and this stream.
   */
  stream?: AgentSide;
  /** A callback that the HTTP layer must call when the upgraded stream has closed. */
  onStreamEnd?: () => void;
}

/** Returns the client's IP address. An IPv4-mapped address of a dual-stack socket becomes plain IPv4. */
export function clientAddress({ remoteAddress }: { remoteAddress?: string | undefined }): string | undefined {
  return remoteAddress?.replace(/^::ffff:(?=[\d.]+$)/, '');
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

/** A request for a path that is not a resource, such as `/backup`. */
export interface PathRequest {
  request: ApiRequest;
  path: string;
  query: URLSearchParams;
}

export interface AuthenticatedRequest extends PathRequest {
  user: User;
}
