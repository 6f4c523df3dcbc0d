/**
 * Opens a WebSocket stream to a running task through the API server, using the credentials of the cluster
 * configuration.
 */
import type { IncomingMessage } from 'node:http';
import WebSocket from 'ws';
import { ApiError } from '../../api/meta/api-error.ts';
import { responseError } from '../../api/meta/response-error.ts';
import { socketOptions, streamProtocols } from '../../api/meta/streams/stream-channels.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { ClusterConfig } from '../access/cluster-config.ts';
import { Connector } from '../access/connector.ts';
import { knownServers } from '../access/known-servers.ts';
import { ChannelSocket } from './channel-socket.ts';

const handshakeTimeoutMs = 15_000;

/**
 * Opens a WebSocket stream to `path`, which includes the query string. If the server rejects the request,
 * throws the server's error as an ApiError. Throws ServiceUnavailable if the server is unreachable.
 */
export async function openStream(
  config: ClusterConfig,
  path: string,
  { clock = systemClock, signal }: { clock?: Clock; signal?: AbortSignal } = {},
): Promise<ChannelSocket> {
  const { headers, ...connection } = await new Connector(config, clock).options();
  const [server = config.server] = knownServers(config).inOrder();
  const socket = new WebSocket(server.replace(/\/$/, '') + path, [...streamProtocols], {
    ...socketOptions,
    handshakeTimeout: handshakeTimeoutMs,
    ...connection,
    // The types of `ws` do not allow multi-valued headers, but node:https supports them.
    headers: headers as Record<string, string>,
  });
  const abort = (): void => socket.terminate();
  signal?.addEventListener('abort', abort, { once: true });
  await opened(socket);
  const stream = new ChannelSocket(socket, clock);
  stream.gone.addEventListener('abort', () => signal?.removeEventListener('abort', abort), { once: true });
  return stream;
}

function opened(socket: WebSocket): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.on('error', (error) =>
      reject(new ApiError('ServiceUnavailable', `cannot open the stream: ${error.message}`, {}, error)),
    );
    socket.once('unexpected-response', (_request: unknown, response: IncomingMessage) => {
      responseError(response, 'the server')
        .then(reject, reject)
        .finally(() => socket.terminate());
    });
    socket.once('open', () => {
      socket.pause();
      resolve();
    });
  });
}
