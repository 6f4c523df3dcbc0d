/** Connects a browser's WebSocket to a shell in a task. */
import type { IncomingMessage } from 'node:http';
import { type WebSocket, WebSocketServer } from 'ws';
import { ApiError, asApiError } from '../../api/meta/api-error.ts';
import { channel, exitCodeOf, socketOptions } from '../../api/meta/streams/stream-channels.ts';
import { ChannelSocket } from '../../client/transport/channel-socket.ts';
import { systemClock } from '../../lib/clock.ts';
import type { SocketEndpoint } from './upgrade.ts';
import type { ShellPlace } from './viewer.ts';

const protocol = 'gantry.shell';
const path = /^\/shell\/([\w.-]+)\/([\w.-]+)\/([\w.-]+)$/;
const webSockets = new WebSocketServer({
  ...socketOptions,
  noServer: true,
  clientTracking: false,
  handleProtocols: () => protocol,
});

export const shellEndpoint: SocketEndpoint = {
  protocol,
  accept({ request, socket, head }, viewer) {
    const place = placeOf(request);
    webSockets.handleUpgrade(
      request,
      socket,
      head,
      (browser) => void join(browser, () => viewer.openShell(place)),
    );
  },
};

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
