import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { requestAuthenticator } from '../../../mesos/http/access.ts';
import {
  type Connection,
  MesosHttpError,
  type MesosRequest,
  type MesosResponse,
} from '../../../mesos/http/response.ts';
import { listen, type MesosServer } from '../../../mesos/http/server.ts';
import { eventually } from '../../kit/eventually.ts';
import { send, testAuthority } from '../../kit/test-authority.ts';

describe("the master's HTTP server", () => {
  let server: MesosServer;
  let connection: Connection | undefined;
  let closed = 0;
  const asked: MesosRequest[] = [];
  beforeAll(async () => {
    server = await listen({
      host: '127.0.0.1',
      port: 0,
      admit: requestAuthenticator(undefined),
      handle: async (request) => {
        asked.push(request);
        if (request.path !== '/stream') return { status: 202 };
        return {
          status: 200,
          headers: { 'mesos-stream-id': 's1' },
          body: {
            connect: (given) => {
              connection = given;
              given.onClose(() => closed++);
            },
          },
        };
      },
    });
  });
  afterAll(() => server.close());

  const ask = (path: string, headers = {}) =>
    httpRequest({ host: '127.0.0.1', port: server.port, path, method: 'POST', headers });

  it('passes requests to the master and rejects a foreign Host header', async () => {
    const statusOf = (headers = {}) =>
      new Promise((resolve) => {
        ask('/master/x?y=1', headers)
          .on('response', (response) => resolve(response.resume().statusCode))
          .end('body');
      });
    expect(await statusOf()).toBe(202);
    expect(asked.at(-1)).toMatchObject({ method: 'POST', path: '/master/x', body: Buffer.from('body') });
    expect(await statusOf({ host: 'evil.example' })).toBe(403);
  });

  it('sends stream headers immediately and each record as a separate chunk', async () => {
    // Node.js's HTTP client merges the chunks that arrive together, so the test reads the socket.
    const socket = connect(server.port, '127.0.0.1');
    let received = '';
    socket.on('data', (bytes) => (received += bytes));
    socket.write('POST /stream HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n\r\n');
    await eventually('the headers came', () => received.endsWith('\r\n\r\n'));
    expect(received).toContain('mesos-stream-id: s1');
    received = '';
    for (const record of ['1\na', '1\nb', '1\nc']) connection?.write(Buffer.from(record));
    await eventually('all came', () => received.endsWith('c\r\n'));
    expect(received).toBe('3\r\n1\na\r\n3\r\n1\nb\r\n3\r\n1\nc\r\n');
    socket.destroy();
    await eventually('the master knows', () => closed === 1);
  });

  it('supports TLS and basic authentication', async () => {
    const { authority, serving } = await testAuthority();
    const secure = await listen({
      host: '127.0.0.1',
      port: 0,
      tls: { cert: Buffer.from(serving.certPem), key: Buffer.from(serving.keyPem) },
      admit: requestAuthenticator(new Map([['marathon', 's3cret']])),
      handle: async ({ principal }) => ({ status: 200, body: `hello ${principal}` }),
    });
    const options = { port: secure.port, ca: authority.certPem, path: '/' };
    const refused = await send(options);
    expect(refused.resume().statusCode).toBe(401);
    expect(refused.headers['www-authenticate']).toMatch(/^Basic /);
    const answer = await send({ ...options, auth: 'marathon:s3cret' });
    expect(String((await answer.toArray())[0])).toBe('hello marathon');
    await secure.close();
  });

  it('fails with an error if its port is in use', async () => {
    const again = listen({
      host: '127.0.0.1',
      port: server.port,
      admit: () => undefined,
      handle: async () => ({ status: 200 }),
    });
    await expect(again).rejects.toThrow(/cannot listen on/);
  });
});

describe('the wire format of a master', () => {
  let server: MesosServer;
  let received: MesosRequest | undefined;
  let response: MesosResponse = { status: 202 };
  let isLocal = true;
  beforeAll(async () => {
    server = await listen({
      host: '127.0.0.1',
      port: 0,
      admit: requestAuthenticator(undefined),
      admitConnection: async () => {
        if (!isLocal) throw new MesosHttpError(403, 'not local');
      },
      handle: async (request) => {
        received = request;
        return response;
      },
    });
  });
  afterAll(() => server.close());

  async function call(options: RequestOptions, body?: Buffer) {
    const request = httpRequest({
      host: '127.0.0.1',
      port: server.port,
      method: 'POST',
      agent: false,
      ...options,
    });
    request.on('error', () => {}).end(body);
    const [reply] = (await once(request, 'response')) as [IncomingMessage];
    const text = Buffer.concat(await reply.toArray()).toString();
    return { status: reply.statusCode, type: reply.headers['content-type'], text, headers: reply.headers };
  }

  it.each(['application/json', 'application/x-protobuf', 'text/plain', 'not a type', undefined])(
    'passes on a body of type %s unparsed',
    async (type) => {
      const body = Buffer.from([0x7b, 0xff, 0x00]);
      await call({ headers: type ? { 'content-type': type } : {} }, body);
      expect(received?.body).toEqual(body);
      expect(received?.headers['content-type']).toBe(type);
    },
  );

  const unusual = [
    { method: 'GET', path: '/%zz' },
    { method: 'HEAD', path: '/health/' },
    { method: 'PROPFIND', path: '/api/v1' },
  ];

  it.each(unusual)('passes $method $path to the master', async (request) => {
    await call({ ...request, path: `${request.path}?a=1` });
    expect(received).toMatchObject({ ...request, body: Buffer.alloc(0) });
    expect(received?.query?.get('a')).toBe('1');
  });

  it('checks the caller of every request', async () => {
    isLocal = false;
    received = undefined;
    for (const request of unusual) expect((await call(request)).status).toBe(403);
    expect(await call({})).toMatchObject({ type: 'text/plain; charset=utf-8', text: 'not local' });
    expect(received).toBeUndefined();
    isLocal = true;
  });

  it('does not alter content types or redirects', async () => {
    response = { status: 200, headers: { 'content-type': 'application/json' }, body: '{}' };
    expect(await call({})).toMatchObject({ status: 200, type: 'application/json', text: '{}' });
    response = { status: 307, headers: { location: '//leader:5050' } };
    expect(await call({})).toMatchObject({ status: 307, type: undefined, headers: response.headers });
  });

  it('accepts a body of 32 MiB and rejects a longer one', async () => {
    const limit = 32 * 1024 ** 2;
    await call({}, Buffer.alloc(limit));
    expect(received?.body.length).toBe(limit);
    expect(await call({ headers: { 'content-length': limit + 1 } })).toMatchObject({
      status: 413,
      type: 'text/plain; charset=utf-8',
      text: `the request body exceeds the limit of ${limit} bytes`,
    });
  });
});
