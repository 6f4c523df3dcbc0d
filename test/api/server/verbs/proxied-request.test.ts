/** Proxying a request to a backend that closes the connection before it has read the whole body. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import type { ApiResponse } from '../../../../api/server/http/request.ts';
import { forwardRequest } from '../../../../api/server/verbs/proxied-request.ts';

/**
 * Proxies a request whose body continues right after the backend has written `answer` and closed the
 * connection.
 */
async function proxyToClosingBackend(answer: string): Promise<ApiResponse> {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-test-'));
  const path = join(directory, 'socket');
  const server = createServer((socket) =>
    socket.once('data', () => {
      socket.write(answer);
      socket.destroy();
      server.emit('hung up');
    }),
  ).listen(path);
  onTestFinished(() => {
    server.close();
    rmSync(directory, { recursive: true, force: true });
  });
  await once(server, 'listening');
  const hungUp = once(server, 'hung up');
  async function* bodyStream(): AsyncIterable<Buffer> {
    yield Buffer.from('first');
    await hungUp;
    yield Buffer.from('second');
  }
  const { signal } = new AbortController();
  return forwardRequest(
    { method: 'POST', url: '/', headers: {}, body: Buffer.alloc(0), bodyStream, signal },
    { prefix: '', path: '/', isSecure: false, connect: async () => connect(path) },
  );
}

test('an error response that arrives before the body is fully sent is passed to the client', async () => {
  const { status, body } = await proxyToClosingBackend(
    'HTTP/1.1 403 Forbidden\r\ncontent-length: 2\r\n\r\nno',
  );
  expect([status, await text(body as AsyncIterable<Buffer>)]).toEqual([403, 'no']);
});

test('a backend that closes the connection without a response is reported as unavailable', async () => {
  await expect(proxyToClosingBackend('')).rejects.toMatchObject({ reason: 'ServiceUnavailable' });
});
