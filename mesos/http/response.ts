/**
 * Request and response types for the Mesos API. They are independent of sockets, so handlers can be tested
 * without a network.
 */

export interface MesosRequest {
  method: string;
  /** The URL path, without the query string. */
  path: string;
  query?: URLSearchParams;
  /** The request headers, with lowercase names. */
  headers: Readonly<Record<string, string | undefined>>;
  body: Buffer;
  /** The authenticated principal. Undefined if the master does not require authentication. */
  principal?: string;
}

export interface MesosResponse {
  status: number;
  headers?: Readonly<Record<string, string>>;
  /**
   * The response body. If the body is a stream, the response stays open until the client or the master closes
   * it.
   */
  body?: string | Buffer | ResponseStream;
}

/** A streaming response body. */
export interface ResponseStream {
  /**
   * Receives the open connection to the client, so that the stream can start writing the response body. The
   * HTTP server calls this once, after it has sent the response headers.
   */
  connect(connection: Connection): void;
}

export interface Connection {
  write(record: Buffer): void;
  /** Closes the connection after pending writes are flushed. */
  end(): void;
  /**
   * Calls `closed` once when the connection closes for any reason, or immediately if it is already closed.
   */
  onClose(closed: () => void): void;
}

/** An HTTP error response, with the status code that Mesos uses and a human-readable message. */
export class MesosHttpError extends Error {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;

  constructor(status: number, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message);
    this.status = status;
    this.headers = headers;
  }
}
