/** Tests the shared HTTP server that components other than the API server use. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { afterEach, expect, test } from 'vitest';
import { ApiError } from '../../../api/meta/api-error.ts';
import {
  endOf,
  type HttpServer,
  type HttpServerOptions,
  httpServer,
  listenOn,
  onUpgrade,
  queryOf,
  sendAll,
} from '../../../client/transport/http-server.ts';

let server: HttpServer;
afterEach(() => server.close());

async function serve(options: HttpServerOptions = {}): Promise<string> {
  server = httpServer(options);
  server.get<{ Params: { name: string } }>('/things/:name', async (request) => ({
    name: request.params.name,
    of: queryOf(request).getAll('of'),
  }));
  server.post('/things', async ({ body }) => body);
  server.get('/broken', async () => {
    throw new Error('a bug');
  });
  return `http://127.0.0.1:${await listenOn(server, { host: '127.0.0.1', port: 0 })}`;
}

/** Sends a raw HTTP request, because fetch would normalize the path. */
async function rawRequest(url: string, request: string): Promise<string> {
  const { hostname, port } = new URL(url);
  const socket = connect(Number(port), hostname);
  socket.end(`${request}\r\nhost: x\r\nconnection: close\r\n\r\n`);
  return text(socket);
}

test.each(['/things/a', '/nothing', '/things/%E0%A4%A', '/../x', '*'])(
  'an unauthorized request for %s gets 403 before any routing',
  async (path) => {
    const admit = (): never => {
      throw new ApiError('Forbidden', 'not you');
    };
    const url = await serve({ admit });
    for (const method of ['GET', 'DELETE', 'PROPFIND'])
      expect(await rawRequest(url, `${method} ${path} HTTP/1.1`)).toMatch(/^HTTP\/1.1 403 .*not you/s);
  },
);

test('the server accepts long path parameters and parses repeated query parameters', async () => {
  const url = await serve();
  const name = 'n'.repeat(8000);
  expect(await (await fetch(`${url}/things/${name}?of=a&of=b+c`)).json()).toEqual({ name, of: ['a', 'b c'] });
});

test('the server ignores a trailing slash in the path', async () => {
  const url = await serve();
  expect(await (await fetch(`${url}/things/a/?of=b`)).json()).toEqual({ name: 'a', of: ['b'] });
});

test('an incomplete request gets 408 after the request timeout', async () => {
  server = httpServer({ requestTimeoutMs: 50 });
  server.post('/things', async ({ body }) => body);
  Object.assign(server.server, { connectionsCheckingInterval: 10 });
  const port = await listenOn(server, { host: '127.0.0.1', port: 0 });
  const socket = connect(port, '127.0.0.1');
  socket.write(
    'POST /things HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\ncontent-length: 9\r\n\r\n{',
  );
  expect(await text(socket)).toMatch(/^HTTP\/1.1 408 /);
});

test('closing the server closes upgraded connections', async () => {
  server = httpServer();
  onUpgrade(server, (_request, socket) => socket.write('HTTP/1.1 101 Switching Protocols\r\n\r\n'));
  const port = await listenOn(server, { host: '127.0.0.1', port: 0 });
  const socket = connect(port, '127.0.0.1');
  socket.write('GET / HTTP/1.1\r\nhost: x\r\nconnection: upgrade\r\nupgrade: other\r\n\r\n');
  await once(socket, 'data');
  const ended = once(socket, 'close');
  await server.close();
  await ended;
});

test('the server responds to errors with a Status and logs only internal errors', async () => {
  const told: unknown[] = [];
  const warn = (fields: object) => told.push(fields);
  const url = await serve({ logger: { warn } as never, bodyLimitBytes: 10 });
  const post = (body: string, type = 'application/json') =>
    fetch(`${url}/things`, { method: 'POST', body, headers: { 'content-type': type } });
  expect((await post('{"a":1}')).status).toBe(200);
  for (const [answer, code, reason] of [
    [await post('{"a":"much too long"}'), 413, 'RequestEntityTooLarge'],
    [await post('{'), 400, 'BadRequest'],
    [await post('{}', 'text/xml'), 415, 'UnsupportedMediaType'],
    [await fetch(`${url}/things/%E0%A4%A`), 400, 'BadRequest'],
  ] as const)
    expect(await answer.json()).toMatchObject({ kind: 'Status', code, reason });
  expect(told).toEqual([]);
  expect(await (await fetch(`${url}/broken`)).json()).toMatchObject({ code: 500, message: 'a bug' });
  expect(told).toHaveLength(1);
});

test('endOf aborts when the client disconnects, not when the request body has been read', async () => {
  server = httpServer();
  let gone: AbortSignal | undefined;
  server.post('/follow', (request, reply) => {
    gone = endOf(reply);
    reply.hijack();
    reply.raw.write(JSON.stringify(request.body));
  });
  const url = `http://127.0.0.1:${await listenOn(server, { host: '127.0.0.1', port: 0 })}`;
  const leaving = new AbortController();
  const headers = { 'content-type': 'application/json' };
  const { signal } = leaving;
  const answer = await fetch(`${url}/follow`, { method: 'POST', body: '{}', headers, signal });
  await answer.body?.getReader().read();
  expect(gone?.aborted).toBe(false);
  const over = new Promise((resolve) => gone?.addEventListener('abort', resolve));
  leaving.abort();
  await over;
});

test('sendAll resolves when the client disconnects mid-response', async () => {
  server = httpServer();
  const endless = async function* () {
    for (;;) yield 'x'.repeat(65_536);
  };
  const over = new Promise<void>((resolve, reject) => {
    server.get('/endless', (_request, reply) => {
      sendAll(reply, Readable.from(endless())).then(resolve, reject);
    });
  });
  const port = await listenOn(server, { host: '127.0.0.1', port: 0 });
  const leaving = new AbortController();
  await fetch(`http://127.0.0.1:${port}/endless`, { signal: leaving.signal });
  leaving.abort();
  await over;
});
