/**
 * Serves kubectl port-forward over one SPDY connection. For each forwarded connection, the client opens a
 * pair of SPDY streams: first an error stream, then a data stream. The `streamtype` header tells them apart,
 * and both have the same `requestid` header. The API server opens one stream to the node agent for each pair.
 *
 * Invariant: a failure is reported on the pair's error stream and does not affect other pairs.
 */
import { asApiError } from '../../meta/api-error.ts';
import { portOf } from '../../meta/streams/stream-requests.ts';
import type { MessageStream } from './message-stream.ts';
import { SpdyPortConnection } from './spdy-port-connection.ts';
import type { SpdyStream } from './spdy-stream.ts';

export interface SpdyPortsOptions {
  /** Opens a stream to the node agent for one forwarded connection. */
  open(port: number): Promise<MessageStream>;
  /**
   * Relays messages between the client's stream and the node agent's stream. Resolves when both streams have
   * closed.
   */
  join(client: MessageStream, agent: MessageStream): Promise<void>;
}

export class SpdyPorts {
  readonly #options: SpdyPortsOptions;
  /** Error streams that are waiting for their data stream, keyed by requestid. */
  readonly #errors = new Map<string, SpdyStream>();

  constructor(options: SpdyPortsOptions) {
    this.#options = options;
  }

  /** Called by the SPDY session for each new stream. Returns false to reject it. */
  accept(stream: SpdyStream): boolean {
    const id = stream.headers.get('requestid') ?? '';
    const error = this.#errors.get(id);
    switch (stream.headers.get('streamtype')) {
      case 'error':
        if (error || id === '') return false;
        this.#errors.set(id, stream);
        stream.listener = { data() {}, end() {}, lost: () => this.#errors.delete(id) };
        return true;
      case 'data':
        if (!error) return false;
        this.#errors.delete(id);
        error.listener = undefined;
        void this.#connect({ data: stream, error });
        return true;
      default:
        return false;
    }
  }

  async #connect(pair: { data: SpdyStream; error: SpdyStream }): Promise<void> {
    const client = new SpdyPortConnection(pair);
    try {
      const ports = new URLSearchParams({ ports: pair.data.headers.get('port') ?? '' });
      const agent = await this.#options.open(portOf(ports));
      if (client.isClosed) agent.terminate();
      else await this.#options.join(client, agent);
    } catch (error) {
      pair.error.send(Buffer.from(asApiError(error).message), () => {});
      pair.error.end();
      pair.data.end();
    }
  }
}
