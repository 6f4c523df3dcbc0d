/** The order in which an overloaded listener starts TLS handshakes. listener.test.ts covers real connections. */
import { createServer } from 'node:net';
import { PassThrough } from 'node:stream';
import { expect, it } from 'vitest';
import { queueHandshakes } from '../../../../api/server/http/handshake-queue.ts';
import { VirtualClock } from '../../../../lib/clock.ts';
import { eventuallyPasses } from '../../../kit/eventually.ts';

function arrive(count: number) {
  const started: number[] = [];
  const server = createServer((socket) => started.push(Number(socket.read())));
  queueHandshakes(server, new VirtualClock());
  const sockets = Array.from({ length: count }, (_, at) => {
    const socket = new PassThrough();
    server.emit('connection', socket);
    socket.write(String(at + 1));
    return socket;
  });
  return { started, sockets };
}

it('starts the newest handshakes first, with the data that their clients sent', async () => {
  const { started } = arrive(10);
  await eventuallyPasses(async () => expect(started).toEqual([3, 4, 5, 6, 7, 8, 9, 10, 1, 2]));
});

it('drops a connection that closes, fails or sends too much while it waits', async () => {
  const { started, sockets } = arrive(4);
  sockets[1]!.end();
  sockets[2]!.destroy(new Error('ECONNRESET'));
  sockets[3]!.write(Buffer.alloc(40_000));
  await eventuallyPasses(async () => expect(started).toEqual([1]));
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([false, true, true, true]);
});
