/**
 * Connects a browser's WebSocket to a shell in a task.
 *
 * Browsers let any page open a WebSocket to any server, so this server checks the Origin header. A page
 * cannot add headers to a WebSocket request, so it sends its bearer token as the second WebSocket
 * subprotocol.
 */
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { type WebSocket, WebSocketServer } from 'ws';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { channel, exitCodeOf, socketOptions } from '../../api/meta/streams/stream-channels.ts';
import { ChannelSocket } from '../../client/transport/channel-socket.ts';
import { systemClock } from '../../lib/clock.ts';
import type { Authenticator } from './authenticator.ts';
import type { ShellPlace } from './viewer.ts';

const protocol = 'gantry.shell';
const path = /^\/shell\/([\w.-]+)\/([\w.-]+)\/([\w.-]+)$/;
const webSockets = new WebSocketServer({
  ...socketOptions,
  noServer: true,
  clientTracking: false,
  handleProtocols: () => protocol,
});

/**
 * Upgrades a browser's request for a shell to a WebSocket connection. The returned promise never rejects. If
 * the request is refused, the browser gets an HTTP error and the socket is closed.
 */
export async function acceptShell(
  { request, socket, head }: { request: IncomingMessage; socket: Duplex; head: Buffer },
  authenticator: Authenticator,
): Promise<void> {
  socket.on('error', () => socket.destroy());
  try {
    const viewer = await authenticator.viewerOf(keyOf(request, authenticator));
    const place = placeOf(request);
    webSockets.handleUpgrade(
      request,
      socket,
      head,
      (browser) => void join(browser, () => viewer.openShell(place)),
    );
  } catch (error) {
    const { code = 500, message } = asApiError(error).toStatus();
    const lines = [`HTTP/1.1 ${code} Refused`, 'connection: close', 'content-type: text/plain', '', message];
    socket.end(lines.join('\r\n'));
  }
}

function keyOf(request: IncomingMessage, authenticator: Authenticator): string {
  const { headers } = request;
  const origin = authenticator.originOf(request);
  if (headers.origin !== origin)
    throw new ApiError('Forbidden', `shells can be opened only from the dashboard at ${origin}`);
  const [asked, key = ''] = (headers['sec-websocket-protocol'] ?? '').split(/, */);
  const given = asked === protocol ? key : '';
  authenticator.requireKey(given);
  return given;
}

function placeOf({ url = '' }: IncomingMessage): ShellPlace {
  const [, namespace, task, container] = path.exec(url) ?? [];
  if (!namespace || !task || !container)
    throw new ApiError('NotFound', 'invalid shell path; expected /shell/NAMESPACE/TASK/CONTAINER');
  return { namespace, task, container };
}

/** Relays between the browser and the task until either side closes. */
async function join(socket: WebSocket, open: () => Promise<ChannelSocket>): Promise<void> {
  const browser = new ChannelSocket(socket, systemClock);
  let task: ChannelSocket | undefined;
  try {
    task = await open();
    // When the browser disconnects, close the connection to the task.
    pass(browser, task)
      .catch(() => {})
      .finally(() => task?.close());
    const code = await pass(task, browser);
    browser.close(
      'normal',
      code === undefined ? 'the connection to the task was closed' : `the shell exited with code ${code}`,
    );
  } catch (error) {
    browser.close('internalError', asApiError(error).message);
  } finally {
    task?.close();
  }
}

/**
 * Forwards the frames of a shell session from one socket to the other, until `from` closes. Resolves with the
 * shell's exit code if `from` sent one.
 */
async function pass(from: ChannelSocket, to: ChannelSocket): Promise<number | undefined> {
  let code: number | undefined;
  for await (const { channel: number, payload } of from.frames()) {
    if (number === channel.status) code = exitCodeOf(payload);
    else await to.send(number, payload);
  }
  return code;
}
