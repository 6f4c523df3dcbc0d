/** The listener that loads the dashboard at its first connection. */
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { httpServer } from '../../../client/transport/http-server.ts';
import { listenLazily } from '../../../dashboard/server/lazy-listener.ts';

test('the server is loaded once, and answers the requests that waited for it', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-lazy-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'socket');
  let loads = 0;
  const listener = await listenLazily(path, async () => {
    loads++;
    const server = httpServer().get('/', async () => 'the page');
    await server.ready();
    return server;
  });
  onTestFinished(() => listener.close());
  expect(loads).toBe(0);
  connect(path).end().resume();
  const sockets = [connect(path), connect(path)];
  for (const socket of sockets) socket.write('GET / HTTP/1.0\r\n\r\n');
  for (const socket of sockets) expect(await text(socket)).toContain('the page');
  expect(loads).toBe(1);
});
