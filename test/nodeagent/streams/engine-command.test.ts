/**
 * Tests exec in a CRI container. The runtime is a fake server that accepts the connection and sends nothing.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { expect, it } from 'vitest';
import { EngineCommand } from '../../../nodeagent/runtime/cri/engine-command.ts';

it('a write after the end of stdin does not crash the agent', async () => {
  const server = createServer().on('upgrade', (_request, socket: Socket) => {
    socket
      .resume()
      .write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n');
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const command = await EngineCommand.open(`http://127.0.0.1:${port}`, { stdin: true, tty: false });
  const harm: unknown[] = [];
  const note = (error: unknown): void => void harm.push(error);
  process.prependListener('uncaughtException', note);
  command.stdin?.end('all');
  command.stdin?.write('more');
  await new Promise(setImmediate);
  process.off('uncaughtException', note);
  expect(harm).toEqual([]);
  await command.kill();
  server.close();
});
