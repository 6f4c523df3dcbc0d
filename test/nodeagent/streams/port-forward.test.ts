/** Tests port forwarding with a client that sends a large amount of data. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer } from 'node:net';
import { expect, it } from 'vitest';
import type { ChannelSocket } from '../../../client/transport/channel-socket.ts';
import { servePort } from '../../../nodeagent/streams/port-forward.ts';

it('waiting on backpressure does not leak event listeners', async () => {
  const server = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const target = connect((server.address() as AddressInfo).port, '127.0.0.1');
  await once(target, 'connect');
  const before = target.listenerCount('close');
  const counts = new Set<number>();
  const client = {
    gone: new AbortController().signal,
    protocol: 'v5.channel.k8s.io',
    send: async () => {},
    closeChannel: async () => {},
    finish: () => {},
    async *frames() {
      for (let megabytes = 0; megabytes < 50; megabytes++) {
        yield { channel: 0, payload: Buffer.alloc(1024 ** 2) };
        counts.add(target.listenerCount('close'));
      }
    },
  };
  await servePort(client as unknown as ChannelSocket, target, 80);
  server.close();
  expect(Math.max(...counts)).toBeLessThan(before + 5);
});
