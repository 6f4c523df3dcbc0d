/** A listener at its limit of connections, over real sockets on loopback. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { ConnectionTable } from '../../../../api/server/http/connection-table.ts';

it('a full table closes the oldest unprotected connection of the address that has the most', async () => {
  const table = new ConnectionTable(4);
  const server = createServer((socket) => table.add(socket.on('error', () => {}))).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const accepted: Socket[] = [];
  onTestFinished(() => {
    for (const socket of accepted) socket.destroy();
    server.close();
  });
  const open = async (localAddress: string): Promise<void> => {
    connect({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, localAddress }).on(
      'error',
      () => {},
    );
    accepted.push((await once(server, 'connection'))[0]);
  };
  const closed = (): number[] => accepted.flatMap((socket, index) => (socket.destroyed ? [index] : []));

  await open('127.0.0.2');
  await open('127.0.0.3');
  table.protect(accepted[1]!);
  for (let count = 0; count < 3; count++) await open('127.0.0.3');
  expect(closed()).toEqual([]);
  await open('127.0.0.4');
  expect(closed()).toEqual([2]);
  await open('127.0.0.3');
  expect(closed()).toEqual([2, 3]);

  await once(accepted[0]!.destroy(), 'close');
  await open('127.0.0.3');
  expect(closed()).toEqual([0, 2, 3]);
});
