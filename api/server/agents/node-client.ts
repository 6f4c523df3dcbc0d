/**
 * The API server's interface to node agents: requests with a streamed response, and bidirectional streams.
 * main.ts creates the implementation, which uses mutual TLS.
 */
import type { IncomingHttpHeaders } from 'node:http';
import type { WebSocket } from 'ws';

export interface NodeClient {
  /**
   * Sends a request to an agent and returns the response body as a stream. Throws ApiError ServiceUnavailable
   * if the agent is unreachable, or the error that the agent returned.
   */
  stream(
    url: URL,
    signal: AbortSignal,
    /** The body of a POST request. If unset, the request is a GET. */
    body?: Buffer,
  ): Promise<AsyncIterable<Buffer> & { headers?: IncomingHttpHeaders }>;
  /**
   * Opens a WebSocket to an agent with the subprotocol `protocol`, and returns it open and paused. Throws the
   * same errors as `stream`.
   */
  openStream(url: URL, options: { protocol: string; signal: AbortSignal }): Promise<WebSocket>;
}
