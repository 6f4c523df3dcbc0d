/** Port forwarding: connects a WebSocket stream to a TCP port of a task on this node. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { channel, portChannel } from '../../api/meta/streams/stream-channels.ts';
import type { ChannelSocket } from '../../client/transport/channel-socket.ts';
import { whenWritable } from '../../lib/sockets.ts';
import { ignoreWriteResets } from '../../lib/write-resets.ts';

const portBytes = 2;

/**
 * Connects to a port, either on the node's loopback address or on a task's IP address. Throws ApiError
 * ServiceUnavailable if the connection fails.
 */
export async function connectPort(port: number, host = '127.0.0.1'): Promise<Socket> {
  const socket = forwardable(connect({ host, port }));
  try {
    await once(socket, 'connect');
    return socket;
  } catch (error) {
    throw new ApiError(
      'ServiceUnavailable',
      `failed to connect to port ${port}: ${asApiError(error).message}`,
      {},
      error,
    );
  }
}

/** Sets a socket up so that each direction is forwarded without delay, and ends independently of the other. */
export function forwardable(socket: Socket): Socket {
  socket.allowHalfOpen = true;
  ignoreWriteResets(socket);
  // A reset can arrive before anything reads the socket.
  return socket.setNoDelay(true).on('error', () => socket.destroy());
}

/**
 * Forwards data in both directions between the client and the task's port, until both directions are closed.
 * One direction may close while the other stays open.
 */
export async function servePort(socket: ChannelSocket, target: Duplex, port: number): Promise<void> {
  socket.gone.addEventListener('abort', () => target.destroy(), { once: true });
  if (socket.gone.aborted) target.destroy();
  const header = Buffer.alloc(portBytes);
  header.writeUInt16LE(port);
  await socket.send(portChannel.data, header);
  await socket.send(portChannel.error, header);
  await Promise.all([sendData(socket, target), readData(socket, target)]);
  socket.finish();
  target.destroy();
}

async function sendData(socket: ChannelSocket, target: Duplex): Promise<void> {
  try {
    for await (const chunk of target as AsyncIterable<Buffer>) await socket.send(portChannel.data, chunk);
    await socket.closeChannel(portChannel.data);
  } catch {
    // Ignore the error. Either the task reset the forwarded connection, or the port-forward client
    // disconnected.
  }
  // Protocol v4 does not support half-close, so close the whole stream.
  if (target.destroyed || !socket.protocol.startsWith('v5.')) socket.finish();
}

async function readData(socket: ChannelSocket, target: Duplex): Promise<void> {
  try {
    for await (const { channel: number, payload } of socket.frames()) {
      if (number === channel.close) {
        target.end();
        return;
      }
      if (number !== portChannel.data)
        throw new ApiError('BadRequest', `unexpected frame from the client on channel ${number}`);
      if (!target.destroyed && !target.write(payload)) await whenWritable(target, socket.gone);
    }
    target.destroy();
  } catch (error) {
    target.destroy();
    socket.close('protocolError', asApiError(error).message);
  }
}
