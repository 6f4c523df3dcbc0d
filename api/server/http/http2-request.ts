/**
 * Adapts an HTTP/2 stream to ApiRequest, with the same limits on its body as in HTTP/1.1.
 *
 * Invariant: a body that was cut short is an error. A DELETE could otherwise lose its preconditions.
 */
import type { ServerHttp2Stream } from 'node:http2';
import { readBounded } from '../../../lib/read-all.ts';
import type { ClientCertificate } from '../../meta/certificates/client-connections.ts';
import { bodyTooLarge, bufferedBody, incompleteBody, noBody } from './body-chunks.ts';
import { maxBodyBytes } from './decode-body.ts';
import type { ApiRequest } from './request.ts';

export interface Http2Peer {
  certificate: ClientCertificate;
  remoteAddress: string | undefined;
  disconnect: () => void;
}

export class Http2Request implements ApiRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: ApiRequest['headers'];
  readonly certificate: ClientCertificate;
  readonly remoteAddress: string | undefined;
  readonly disconnect: () => void;
  body: Buffer = noBody;
  readonly #stream: ServerHttp2Stream;
  #signal: AbortSignal | undefined;

  constructor(stream: ServerHttp2Stream, received: ApiRequest['headers'], peer: Http2Peer) {
    const headers: Record<string, string | undefined> = { host: received[':authority'] };
    for (const name in received) if (name[0] !== ':') headers[name] = received[name];
    this.#stream = stream;
    this.method = received[':method'] ?? '';
    this.url = received[':path'] ?? '/';
    this.headers = headers;
    this.certificate = peer.certificate;
    this.remoteAddress = peer.remoteAddress;
    this.disconnect = peer.disconnect;
  }

  /** Whether the whole body, if there is one, is waiting to be read. */
  get hasArrived(): boolean {
    return this.#stream.endAfterHeaders || this.#stream.readableLength === this.#declaredBytes;
  }

  async receiveBody(): Promise<void> {
    if (this.#stream.endAfterHeaders) return;
    if (this.#stream.closed) throw incompleteBody();
    if (this.#declaredBytes > maxBodyBytes) throw bodyTooLarge();
    this.body = this.hasArrived
      ? bufferedBody(this.#stream)
      : await readBounded(this.bodyStream(), maxBodyBytes, bodyTooLarge);
  }

  async *bodyStream(): AsyncGenerator<Buffer> {
    try {
      yield* this.#stream.iterator({ destroyOnReturn: false });
    } catch {
      throw incompleteBody();
    }
    // Node.js ends the body of a canceled stream without an error.
    if (this.#stream.aborted) throw incompleteBody();
  }

  /** The signal is created on first use, because most requests never need it. */
  get signal(): AbortSignal {
    if (this.#signal) return this.#signal;
    const closed = new AbortController();
    if (this.#stream.closed) closed.abort();
    else this.#stream.once('close', () => closed.abort());
    this.#signal = closed.signal;
    return this.#signal;
  }

  /** NaN if the client has not declared a length. */
  get #declaredBytes(): number {
    return Number(this.headers['content-length']);
  }
}
