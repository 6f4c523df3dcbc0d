/**
 * Logs and counts the connections that the server drops. The client of such a connection sees only `EOF` or a
 * reset, so this log is the one place that gives the cause. Connections that a client closes, and idle ones that
 * expire, are not drops.
 */
import type { Server, TLSSocket } from 'node:tls';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { certificateOf } from '../../meta/certificates/client-connections.ts';
import { DroppedConnection, type DropReason } from '../../meta/dropped-connection.ts';

export interface DropLogOptions {
  logger: Logger;
  clock: Clock;
  count: (reason: DropReason) => void;
}

/** Clients without credentials can cause drops, so each reason gets a limited number of lines per period. */
const logLimit = { lines: 20, periodMs: 10_000 };

/** The error codes of a connection that the client or the network ended. */
const clientCodes = new Set([
  'ECONNRESET',
  'EPIPE',
  'ETIMEDOUT',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'HPE_INVALID_EOF_STATE',
  'ERR_HTTP2_STREAM_ERROR',
  'ERR_HTTP2_SESSION_ERROR',
  'ERR_STREAM_PREMATURE_CLOSE',
  'ERR_STREAM_WRITE_AFTER_END',
  'ABORT_ERR',
]);

export class DropLog {
  readonly #options: DropLogOptions;
  /** The number of drops in the current period, by reason. */
  readonly #recent = new Map<DropReason, number>();
  /** The errors already logged. One error can reach a socket, its HTTP/2 session and each of the session's streams. */
  readonly #reported = new WeakSet<Error>();

  constructor(options: DropLogOptions) {
    this.#options = options;
  }

  /** Reports each connection to `server` that ends with an error. */
  watch(server: Server): void {
    server.on('tlsClientError', (error, socket) => this.#report(error, 'handshake', peerOf(socket)));
    server.on('secureConnection', (socket) => socket.on('error', this.reporter(socket)));
    // WebSocket and SPDY sessions destroy their socket without an error, so detect a drop from the socket's state.
    server.on('upgrade', (_request: unknown, socket: TLSSocket) => {
      const report = this.reporter(socket);
      socket.once('close', (hadError) => {
        if (hadError || socket.readableEnded || socket.writableFinished) return;
        const cause = 'the client of a stream stopped reading, or violated the protocol';
        report(new DroppedConnection('stream_aborted', cause));
      });
    });
  }

  /** Returns an `error` listener for `socket`, or for an HTTP/2 session or stream on it. */
  reporter(socket: TLSSocket): (error: Error) => void {
    // Read the peer's address in advance, because a destroyed socket no longer has it.
    const peer = { ...peerOf(socket), user: certificateOf(socket)?.commonName };
    return (error) => this.#report(error, 'protocol', peer);
  }

  #report(error: NodeJS.ErrnoException, otherwise: DropReason, peer: object): void {
    if (clientCodes.has(error.code ?? '') || this.#reported.has(error)) return;
    this.#reported.add(error);
    const reason = reasonOf(error) ?? otherwise;
    const { logger, clock, count } = this.#options;
    count(reason);
    const drops = (this.#recent.get(reason) ?? 0) + 1;
    this.#recent.set(reason, drops);
    if (drops === 1) clock.after(logLimit.periodMs, () => this.#endPeriod(reason));
    if (drops <= logLimit.lines)
      logger.warn({ ...peer, reason, code: error.code, cause: error.message.trim() }, 'dropped a connection');
  }

  #endPeriod(reason: DropReason): void {
    const connections = (this.#recent.get(reason) ?? 0) - logLimit.lines;
    this.#recent.delete(reason);
    if (connections > 0) this.#options.logger.warn({ reason, connections }, 'dropped further connections');
  }
}

function peerOf({ remoteAddress, remotePort }: TLSSocket): object {
  return { remoteAddress, remotePort };
}

function reasonOf(error: NodeJS.ErrnoException): DropReason | undefined {
  if (error instanceof DroppedConnection) return error.reason;
  return error.code === 'ERR_HTTP_REQUEST_TIMEOUT' ? 'header_timeout' : undefined;
}
