/** Entry point of the child process of relay.ts, which runs in a rootless cluster's network and ends with its parent. */
import { Socket } from 'node:net';
import { systemClock } from '../../../lib/clock.ts';
import { DirectForwarder } from './forwarder.ts';
import type { Listener } from './listeners.ts';
import type { RelayRequest } from './relay.ts';

const forwarders = new Map<number, DirectForwarder>();

function handle(request: RelayRequest, socket: Listener | Socket | undefined): void {
  const forwarder = forwarders.get(request.id);
  if (request.verb === 'setTarget') {
    if (forwarder) forwarder.setTarget(request.target);
    else forwarders.set(request.id, new DirectForwarder(request.target, systemClock));
  } else if (request.verb === 'close') {
    forwarders.delete(request.id);
    void forwarder?.close().then(() => process.send?.(request.id));
  } else if (forwarder && socket) forwarder.add(socket);
  else if (socket instanceof Socket) socket.destroy();
}

process.on('message', (request, socket) =>
  handle(request as RelayRequest, socket as Listener | Socket | undefined),
);
process.on('disconnect', () => process.exit());
// The parent may have ended while this module was loading.
if (!process.connected) process.exit();
// Node.js accepts connections on a socket as soon as it arrives, and loses them if nothing handles them yet.
process.send?.('ready');
