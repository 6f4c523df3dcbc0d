import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { connectPort } from '../../../nodeagent/streams/port-forward.ts';

test('the response of a task that closes its port during an upload is still read', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const [[task], socket] = await Promise.all([
    once(server, 'connection'),
    connectPort((server.address() as AddressInfo).port),
  ]);
  socket.write('unread');
  task.write('no space');
  task.destroy();
  socket.write('more');
  expect(await text(socket)).toBe('no space');
});
