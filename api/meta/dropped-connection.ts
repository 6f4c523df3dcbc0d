/** The error with which a server closes a connection that its client still uses. */
import { messageOf } from '../../lib/errors.ts';

export const dropReasons = [
  'body_timeout',
  'connection_limit',
  'credentials',
  'handshake',
  'header_timeout',
  'protocol',
  'read_timeout',
  'response_failed',
  'shutdown',
  'stream_aborted',
] as const;

export type DropReason = (typeof dropReasons)[number];

/** Pass this error to `socket.destroy()`, so that the API server's listener logs and counts the connection. */
export class DroppedConnection extends Error {
  readonly reason: DropReason;

  constructor(reason: DropReason, message: string) {
    super(message);
    this.reason = reason;
  }
}

export function invalidCredentials(): DroppedConnection {
  return new DroppedConnection('credentials', "the client's credentials are no longer valid");
}

/** The error for a response that failed after its status was sent, which only a closed connection can signal. */
export function responseFailed(error: unknown): DroppedConnection {
  return new DroppedConnection('response_failed', messageOf(error));
}

export function shuttingDown(): DroppedConnection {
  return new DroppedConnection('shutdown', 'the server is shutting down');
}
