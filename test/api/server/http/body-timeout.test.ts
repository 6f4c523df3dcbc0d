import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { allowSlowBody, limitBodyTime } from '../../../../api/server/http/body-timeout.ts';
import { VirtualClock } from '../../../../lib/clock.ts';

it('a body that may be slow times out only when its data stops', async () => {
  const clock = new VirtualClock();
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const upload = request({
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
    method: 'PATCH',
  });
  upload.on('error', () => {}).flushHeaders();
  const [incoming, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse];
  limitBodyTime(incoming, response, { clock, limitMs: 1000 });
  allowSlowBody(incoming);
  for (let period = 0; period < 3; period++) {
    upload.write('data');
    await once(incoming, 'data');
    await clock.advance(1000);
    expect(incoming.socket.destroyed).toBe(false);
  }
  await clock.advance(1000);
  expect(incoming.socket.destroyed).toBe(true);
});
