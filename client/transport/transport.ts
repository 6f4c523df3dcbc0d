/**
 * The interface that carries requests to an API server, over TLS (https-transport.ts) or in-process (tests).
 * A transport returns responses of any HTTP status, and throws ApiErrors only when there is no response.
 */
export interface TransportRequest {
  method: string;
  /** The request path, including the query string. */
  path: string;
  headers: Record<string, string>;
  body?: string | Buffer;
  signal?: AbortSignal;
  /** The request timeout in milliseconds. Defaults to the transport's timeout. */
  deadlineMs?: number;
  /** Whether this write is safe to retry, because a second attempt would be rejected or have no effect. */
  isRepeatable?: boolean;
}

export interface TransportHead {
  status: number;
  headers: Readonly<Record<string, string | string[] | undefined>>;
}

export interface TransportAnswer extends TransportHead {
  body: Buffer;
}

export interface TransportStream extends TransportHead {
  /**
   * The response body. Iteration ends when the server closes the stream, and throws ApiError
   * ServiceUnavailable if the connection fails.
   */
  chunks: AsyncIterable<Buffer>;
}

export interface Transport {
  /**
   * Sends a request and buffers the response. If there is no response, throws an ApiError with one of these
   * reasons:
   * - ServiceUnavailable: the request was a read, or it certainly did not reach the server.
   * - Timeout: the request was a write that may have taken effect.
   */
  request(request: TransportRequest): Promise<TransportAnswer>;
  /** Sends a request and resolves when the response headers arrive. The body may stream indefinitely. */
  stream(request: TransportRequest): Promise<TransportStream>;
  /** Closes idle connections. */
  close(): void;
}
