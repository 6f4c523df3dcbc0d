/** Unary gRPC calls over Node's HTTP/2, for a client and for a server. */
import {
  type ClientHttp2Session,
  connect,
  createServer,
  type Http2Server,
  type IncomingHttpHeaders,
  type SecureClientSessionOptions,
  type ServerHttp2Stream,
} from 'node:http2';
import { buffer } from 'node:stream/consumers';

export const grpcCodes = { unimplemented: 12, internal: 13, unavailable: 14 } as const;

export class GrpcError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

const contentType = { 'content-type': 'application/grpc' };
/** In megabytes. A page of a listing can exceed the default of 10. */
const maxSessionMemory = 1024;
const frameHeaderBytes = 5;

function frame(message: Buffer): Buffer {
  const header = Buffer.alloc(frameHeaderBytes);
  header.writeUInt32BE(message.length, 1);
  return Buffer.concat([header, message]);
}

export class GrpcClient {
  readonly #url: string;
  readonly #tls: (() => SecureClientSessionOptions) | undefined;
  #session: ClientHttp2Session | undefined;

  /** `tls` runs for each connection, so that a renewed certificate takes effect. */
  constructor(url: string, tls?: () => SecureClientSessionOptions) {
    this.#url = url;
    this.#tls = tls;
  }

  /** Throws GrpcError. */
  async call(path: string, request: Buffer, signal: AbortSignal): Promise<Buffer> {
    let status: IncomingHttpHeaders = {};
    let response: Buffer;
    try {
      const headers = { ':method': 'POST', ':path': path, te: 'trailers', ...contentType };
      const stream = this.#connected().request(headers, { signal });
      // A response without a message has its status in the headers.
      for (const event of ['response', 'trailers']) stream.on(event, (fields) => (status = fields));
      response = await buffer(stream.end(frame(request)));
    } catch (error) {
      throw new GrpcError(grpcCodes.unavailable, `${this.#url}: ${(error as Error).message}`);
    }
    const code = Number(status['grpc-status'] ?? grpcCodes.unavailable);
    if (code === 0) return response.subarray(frameHeaderBytes);
    throw new GrpcError(
      code,
      decodeURIComponent(String(status['grpc-message'] ?? 'the connection was lost')),
    );
  }

  /** The next call connects again. */
  disconnect(): void {
    this.#session?.destroy();
  }

  #connected(): ClientHttp2Session {
    if (this.#session && !this.#session.closed && !this.#session.destroyed) return this.#session;
    // The calls of a session report its errors.
    this.#session = connect(this.#url, { maxSessionMemory, ...this.#tls?.() }).on('error', () => {});
    return this.#session;
  }
}

/** The signal of `handle` aborts when the client gives up. */
export function grpcServer(handle: GrpcClient['call']): Http2Server {
  return createServer({ maxSessionMemory }).on('stream', async (stream: ServerHttp2Stream, headers) => {
    const abort = new AbortController();
    stream.on('aborted', () => abort.abort()).on('error', () => abort.abort());
    try {
      const chunks: Buffer[] = [];
      await new Promise((resolve) =>
        stream.on('data', (chunk: Buffer) => chunks.push(chunk)).on('end', resolve),
      );
      const request = Buffer.concat(chunks).subarray(frameHeaderBytes);
      const response = await handle(headers[':path']!, request, abort.signal);
      stream.respond(contentType, { waitForTrailers: true });
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': 0 })).end(frame(response));
    } catch (error) {
      if (stream.closed || stream.destroyed) return;
      const code = error instanceof GrpcError ? error.code : grpcCodes.internal;
      const message = encodeURIComponent((error as Error).message);
      stream.respond({ ...contentType, 'grpc-status': code, 'grpc-message': message }, { endStream: true });
    }
  });
}
