/**
 * Lets an HTTP request use a connection that is already open.
 *
 * Node.js 26.15 fails a request with "socket hang up" if its socket has unread bytes when the request receives it. The
 * check is meant for stray responses on pooled connections, but it also hits a new connection whose peer is quick: in a
 * tunnel, TLS starts at once, and the server's part of the handshake can arrive first. Node.js has no option for this.
 * Waiting for the handshake instead would hide it from the request's timeout, signal and observers.
 */
import type { Agent } from 'node:http';
import type { Duplex } from 'node:stream';

interface SocketInternals {
  connecting?: boolean;
  _handle?: { hasPendingRead?: () => boolean } | null;
}

/** Skips the check for the socket's first request. Node.js still checks the socket before each reuse. */
export function acceptEarlyData<Socket extends Duplex>(socket: Socket): Socket {
  const { connecting, _handle: handle } = socket as SocketInternals;
  if (connecting || !handle?.hasPendingRead) return socket;
  const skipOnce = (): boolean => {
    delete handle.hasPendingRead;
    return false;
  };
  Object.defineProperty(handle, 'hasPendingRead', { value: skipOnce, configurable: true });
  return socket;
}

/** Applies `acceptEarlyData` to each connection that the agent creates. */
export function withEarlyData<Wrapped extends Agent>(agent: Wrapped): Wrapped {
  const connect = agent.createConnection.bind(agent);
  agent.createConnection = (...args) => {
    const socket = connect(...args);
    return socket && acceptEarlyData(socket);
  };
  return agent;
}
