// @module-tag ci
/** The listener delivers every body whole, and reports each connection that it drops. */
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { connect as connectTcp } from 'node:net';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { maxBodyBytes } from '../../../../api/server/http/decode-body.ts';
import { DropLog } from '../../../../api/server/http/drop-log.ts';
import { type ClientTimeouts, listen } from '../../../../api/server/http/listener.ts';
import type { ApiResponse } from '../../../../api/server/http/request.ts';
import { systemClock, VirtualClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { eventuallyPasses } from '../../../kit/eventually.ts';
import { type TestAuthority, testAuthority } from '../../../kit/test-authority.ts';
import { exerciseTransport } from '../../../kit/transport-scenario.ts';
import { TestServer } from '../test-server.ts';

let pki: TestAuthority;
beforeAll(async () => {
  pki = await testAuthority();
});

const listenOptions = () => ({
  addresses: ['127.0.0.1'],
  port: 0,
  tls: { cert: pki.serving.certPem, key: pki.serving.keyPem, clientCa: pki.authority.certPem },
});
const credentials = () => ({ ca: pki.authority.certPem, cert: pki.admin.certPem, key: pki.admin.keyPem });

it('bodies of every size arrive whole, however they are split, and the metric counts only drops', async () => {
  const server = await TestServer.start();
  onTestFinished(() => server.close());
  const { port } = await server.server.listen(listenOptions());
  const dropped = async () =>
    String((await server.get('/metrics')).body).match(/^apiserver_dropped_connections_total.* [1-9]\d*$/gm);

  await exerciseTransport({ port, ...credentials() }, 15);
  expect(await dropped()).toBeNull();

  await once(
    connect({ host: '127.0.0.1', port, ...credentials() })
      .end('nonsense\r\n\r\n')
      .resume(),
    'close',
  );
  await eventuallyPasses(async () =>
    expect(await dropped()).toEqual(['apiserver_dropped_connections_total{reason="protocol"} 1']),
  );
});

describe('a request body over HTTP/2', () => {
  async function start(headers: object) {
    const outcomes: Promise<unknown>[] = [];
    const listener = await listen(
      async (request): Promise<ApiResponse> => {
        outcomes.push(
          request.receiveBody!().then(
            () => request.body.length,
            ({ reason }) => reason,
          ),
        );
        await outcomes[0];
        return { status: 200, headers: {}, body: Buffer.from('ok') };
      },
      {
        clock: systemClock,
        drops: new DropLog({ logger: silentLogger, clock: new VirtualClock(), count() {} }),
      },
      listenOptions(),
    );
    const socket = connect({
      host: '127.0.0.1',
      port: listener.port,
      ...credentials(),
      ALPNProtocols: ['h2'],
    });
    const session = connectHttp2('https://a', { createConnection: () => socket }).on('error', () => {});
    onTestFinished(() => {
      socket.destroy();
      return listener.close();
    });
    const stream = session.request({ ':method': 'PUT', ...headers }).on('error', () => {});
    await eventuallyPasses(() => expect(outcomes).toHaveLength(1));
    return { socket, session, stream, outcome: outcomes[0] };
  }

  it.each([
    [maxBodyBytes, {}, maxBodyBytes],
    [maxBodyBytes + 1, {}, 'RequestEntityTooLarge'],
    [maxBodyBytes + 1, { 'content-length': maxBodyBytes + 1 }, 'RequestEntityTooLarge'],
  ])('of %i bytes with the headers %j results in %s', async (bytes, headers, expected) => {
    const { stream, outcome } = await start(headers);
    await once(stream.end(Buffer.alloc(bytes)).resume(), 'close');
    expect(await outcome).toBe(expected);
  });

  it.each(['stream', 'session', 'socket'] as const)('is refused if its %s ends early', async (part) => {
    const sent = await start({ 'content-length': 9 });
    await new Promise((resolve) => sent.stream.write('1', resolve));
    sent[part].destroy();
    expect(await sent.outcome).toBe('BadRequest');
  });
});

describe('the log of dropped connections', () => {
  async function* endless(): AsyncGenerator<Buffer> {
    for (;;) yield Buffer.alloc(1 << 20);
  }
  async function* failing(): AsyncGenerator<Buffer> {
    yield Buffer.from('first');
    throw new Error('the agent is gone');
  }

  const streams: Record<string, typeof endless> = { '/endless': endless, '/failing': failing };

  async function start(timeouts: Partial<ClientTimeouts> = {}) {
    const lines: Record<string, unknown>[] = [];
    const counted: string[] = [];
    const clock = new VirtualClock();
    const logger = { ...silentLogger, warn: (fields: object) => void lines.push({ ...fields }) };
    const drops = new DropLog({ logger, clock, count: (reason) => counted.push(reason) });
    const listener = await listen(
      async (request): Promise<ApiResponse> => {
        await request.receiveBody?.().catch(() => {});
        const body = streams[request.url]?.() ?? Buffer.from('ok');
        return { status: 200, headers: {}, body };
      },
      { clock: systemClock, drops },
      {
        ...listenOptions(),
        clientTimeouts: { headersMs: 60_000, requestMs: 60_000, readMs: 60_000, ...timeouts },
      },
    );
    const sockets: TLSSocket[] = [];
    onTestFinished(() => {
      for (const socket of sockets) socket.destroy();
      return listener.close();
    });
    const open = (options: ConnectionOptions = {}): TLSSocket => {
      const socket = connect({ host: '127.0.0.1', port: listener.port, ...credentials(), ...options });
      sockets.push(socket.on('error', () => {}));
      return socket;
    };
    const expectDrop = (fields: object) =>
      eventuallyPasses(() => expect(lines).toMatchObject([{ remoteAddress: '127.0.0.1', ...fields }]));
    return { listener, clock, lines, counted, open, expectDrop };
  }
  const get = (path: string): string => `GET ${path} HTTP/1.1\r\nhost: a\r\n\r\n`;

  it.each([
    ['protocol', {}, `GET /${'a'.repeat(20_000)}`, /overflow/],
    ['header_timeout', { headersMs: 100 }, 'GET / HTTP/1.1\r\n', /timeout/],
    ['body_timeout', { requestMs: 50 }, 'PUT / HTTP/1.1\r\nhost: a\r\ncontent-length: 9\r\n\r\n1', /0.05 s/],
    ['read_timeout', { readMs: 50 }, get('/endless'), /read nothing/],
    ['response_failed', {}, get('/failing'), /the agent is gone/],
  ])('has the reason %s, the cause and the client', async (reason, timeouts, sent, cause) => {
    const { open, expectDrop, counted } = await start(timeouts);
    open().write(sent);
    await expectDrop({ reason, cause: expect.stringMatching(cause), user: 'gantry-admin' });
    expect(counted).toEqual([reason]);
  });

  it('has a connection whose certificate was revoked, once for all of its HTTP/2 streams', async () => {
    const { listener, open, expectDrop } = await start();
    const session = connectHttp2('https://a', { createConnection: () => open({ ALPNProtocols: ['h2'] }) });
    session.on('error', () => {});
    const streams = [1, 2].map(() => session.request({ ':path': '/endless' }).on('error', () => {}));
    await Promise.all(streams.map((stream) => once(stream, 'response')));
    listener.connections.closeWhere(() => true);
    await expectDrop({ reason: 'credentials' });
  });

  it('has an HTTP/2 request whose body is late, while its connection stays open', async () => {
    const { open, expectDrop } = await start({ requestMs: 50 });
    const session = connectHttp2('https://a', { createConnection: () => open({ ALPNProtocols: ['h2'] }) });
    session.on('error', () => {});
    await once(session.request({ ':method': 'PUT' }), 'error');
    await expectDrop({ reason: 'body_timeout' });
    await once(session.request().resume(), 'end');
  });

  it('omits connections that the client ends', async () => {
    const { open, expectDrop } = await start();
    for (const sent of [get('/'), get('/endless'), `${get('/')}GET /unfinished`]) {
      const socket = open();
      socket.write(sent);
      await once(socket, 'data');
      await once(socket.destroy(), 'close');
    }
    open().write('nonsense\r\n\r\n');
    await expectDrop({ reason: 'protocol', code: 'HPE_INVALID_METHOD' });
  });

  it('summarizes a flood of failed handshakes, which are all counted', async () => {
    const { listener, clock, lines, counted } = await start();
    for (let client = 0; client < 25; client++)
      connectTcp({ host: '127.0.0.1', port: listener.port })
        .on('error', () => {})
        .end(get('/'))
        .resume();
    await eventuallyPasses(() => expect(counted).toEqual(Array(25).fill('handshake')));
    expect(lines).toMatchObject(Array(20).fill({ remoteAddress: '127.0.0.1', code: 'ERR_SSL_HTTP_REQUEST' }));
    await clock.advance(10_000);
    expect(lines.slice(20)).toEqual([{ reason: 'handshake', connections: 5 }]);
  });
});
