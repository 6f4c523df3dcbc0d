/**
 * The API server relays exec, attach and port-forward traffic between a client and a node agent. This file
 * defines the interface for either connection: a bidirectional stream of `v5.channel.k8s.io` messages. It is
 * implemented for WebSockets (web-socket-stream.ts), SPDY exec and attach (spdy-channels.ts), and SPDY
 * port-forward (spdy-port-connection.ts).
 */

/**
 * WebSocket close codes (RFC 6455, 7.4.1). `none` (1005) and `broken` (1006) are only reported locally and
 * are never sent to a peer.
 */
export const closeCode = {
  normal: 1000,
  goingAway: 1001,
  internalError: 1011,
  none: 1005,
  broken: 1006,
} as const;

export interface MessageListener {
  message(data: Buffer): void;
  /** Called once when the stream closes. No messages follow. */
  closed(code: number, reason: string): void;
}

/** A bidirectional message stream. It starts paused. */
export interface MessageStream {
  readonly isClosed: boolean;
  /**
   * Adds a listener. The stream starts paused, so several listeners can be added before `resume` starts the
   * delivery of messages.
   */
  listen(listener: MessageListener): void;
  pause(): void;
  resume(): void;
  /** Sends a message. Calls `done` when it has been written to the socket or the connection has closed. */
  send(message: Buffer, done: () => void): void;
  /** Starts a graceful close. Listeners receive `closed` when the peer has acknowledged it. */
  close(code?: number, reason?: string): void;
  /** Closes the stream immediately, without a handshake. */
  terminate(): void;
}
