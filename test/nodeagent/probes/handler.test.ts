import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Server as GrpcServer, ServerCredentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Handler } from '../../../api/kinds/tasks/task-probes.ts';
import { systemClock, VirtualClock } from '../../../lib/clock.ts';
import { maxResponseBytes, runHandler, type TaskAddress } from '../../../nodeagent/probes/handler.ts';
import { container } from '../../kit/nodeagent-objects.ts';
import { root } from '../../kit/prerequisites.ts';

describe('runHandler', () => {
  let server: Server;
  let port = 0;
  let seen: string[] = [];
  beforeAll(async () => {
    server = createServer((request, response) => {
      seen.push(`${request.url} ${request.headers['x-probe'] ?? ''}`.trim());
      if (request.url === '/good') response.end('ok');
      else if (request.url === '/script') request.socket.end('HTTP/1.0 200 OK\nServer: sh\n\nok');
      else if (request.url === '/here') response.writeHead(302, { location: '/good' }).end();
      else if (request.url === '/there') response.writeHead(302, { location: 'http://192.0.2.1/' }).end();
      else if (request.url === '/round') response.writeHead(302, { location: '/round' }).end();
      else if (request.url === '/endless') {
        response.writeHead(500);
        const pour = (): void => {
          while (response.write('x'.repeat(65_536)));
          response.once('drain', pour);
        };
        pour();
      } else if (request.url !== '/hangs') response.writeHead(503).end('not yet');
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    port = (server.address() as AddressInfo).port;
  });
  afterAll(() => {
    server.closeAllConnections();
    server.close();
  });

  const run = (
    handler: Handler,
    {
      run = () => 0,
      output = 'oh no',
      timeoutMs = 60_000,
      ...place
    }: { run?: () => number | undefined; output?: string; timeoutMs?: number } & Partial<TaskAddress> = {},
  ) =>
    runHandler(
      handler,
      {
        container: container({ ports: [{ name: 'web', containerPort: port, protocol: 'TCP' }] }),
        cid: 'c',
        address: '127.0.0.1',
        hostNetwork: true,
        ...place,
        variablesOf: () => new Map([['WORD', 'ok']]),
        runtime: {
          run: async (_cid, command) => {
            seen.push(command.join(' '));
            return { exitCode: run(), output };
          },
        },
      },
      { timeoutMs, clock: systemClock },
    );
  const get = (path: string, more: object = {}) => run({ httpGet: { path, port, scheme: 'HTTP', ...more } });

  it('treats status 200 to 399 as success and reports any other status', async () => {
    expect(await get('/good')).toEqual({ isSuccess: true, message: '' });
    expect(await get('/bad')).toEqual({ isSuccess: false, message: 'HTTP 503: not yet' });
  });

  it('accepts a response whose lines end without CR', async () => {
    expect(await get('/script')).toEqual({ isSuccess: true, message: '' });
  });

  it('finds a port by its name and sends the headers', async () => {
    seen = [];
    await get('/good', { port: 'web', httpHeaders: [{ name: 'X-Probe', value: 'yes' }] });
    expect(seen).toEqual(['/good yes']);
  });

  it('follows at most 10 redirects, and only to the same host', async () => {
    seen = [];
    expect((await get('/here')).isSuccess).toBe(true);
    expect(seen).toEqual(['/here', '/good']);
    expect(await get('/there')).toEqual({
      isSuccess: true,
      message: 'the redirect to another host (192.0.2.1) was not followed',
    });
    expect(await get('/round')).toEqual({ isSuccess: false, message: 'more than 10 redirects' });
  });

  it('stops reading an endless response at the size limit', async () => {
    const { isSuccess, message } = await get('/endless');
    expect(isSuccess).toBe(false);
    expect(message.length).toBeLessThan(maxResponseBytes + 100);
  });

  it('times out if the server does not respond', async () => {
    const httpGet = { path: '/hangs', port, scheme: 'HTTP' } as const;
    expect(await run({ httpGet }, { timeoutMs: 300 })).toEqual({
      isSuccess: false,
      isTimeout: true,
      message: 'timed out after 0.3 s',
    });
  });

  it('opens a TCP connection, or reports why it failed', async () => {
    expect((await run({ tcpSocket: { port: 'web' } })).isSuccess).toBe(true);
    expect((await run({ tcpSocket: { port: 1 } })).message).toMatch(/ECONNREFUSED/);
  });

  it('judges a command by its exit code', async () => {
    expect((await run({ exec: { command: ['true'] } })).isSuccess).toBe(true);
    const bad = await run({ exec: { command: ['false'] } }, { run: () => 3 });
    expect(bad).toEqual({ isSuccess: false, message: 'exit code 3: oh no' });
    const silent = await run({ exec: { command: ['false'] } }, { run: () => 1, output: '\n' });
    expect(silent.message).toBe('exit code 1');
  });

  it('expands container variables in a command, and leaves other $ syntax to the shell', async () => {
    seen = [];
    await run({ exec: { command: ['sh', '-c', '$(WORD) $$(WORD) $(date) $$ $WORD'] } });
    expect(seen).toEqual(['sh -c ok $(WORD) $(date) $$ $WORD']);
  });

  const networks = root.isMet ? [undefined, '/proc/self/ns/net'] : [undefined];
  it.each(networks)('connects to an explicit host, from network namespace %s', async (network) => {
    const elsewhere = { address: '192.0.2.1', hostNetwork: false, network };
    const httpGet = { host: '127.0.0.1', port, path: '/good', scheme: 'HTTP' } as const;
    seen = [];
    expect(await run({ httpGet }, elsewhere)).toEqual({ isSuccess: true, message: '' });
    expect(await run({ tcpSocket: { host: 'localhost', port } }, elsewhere)).toEqual({
      isSuccess: true,
      message: '',
    });
    expect(seen).toEqual(['/good']);
    expect((await run({ tcpSocket: { host: '127.0.0.1', port: 1 } }, elsewhere)).message).toMatch(
      /ECONNREFUSED/,
    );
  });

  it('reports an unknown result if the runtime could not run the command', async () => {
    const output = 'connect ENOENT /run/containerd.sock';
    const outcome = await run({ exec: { command: ['true'] } }, { run: () => undefined, output });
    expect(outcome).toEqual({
      isSuccess: false,
      isUnknown: true,
      message: `the command could not be run: ${output}`,
    });
  });

  describe('with gRPC', () => {
    const statuses: Record<string, number> = { '': 1, db: 1, away: 2, hangs: -1, odd: 77 };
    let grpc: GrpcServer;
    let grpcPort = 0;
    beforeAll(async () => {
      grpc = new GrpcServer();
      const check = {
        path: '/grpc.health.v1.Health/Check',
        requestStream: false,
        responseStream: false,
        requestDeserialize: (bytes: Buffer) => ({ service: bytes.subarray(2).toString() }),
        responseSerialize: (status: number) => Buffer.from(status === 0 ? [] : [0x08, status]),
      };
      grpc.addService({ Check: check } as never, {
        Check: (
          { request }: { request: { service: string } },
          answer: (error: object | null, status?: number) => void,
        ) => {
          const status = statuses[request.service];
          if (status === undefined) answer({ code: 5, details: 'unknown service' });
          else if (status >= 0) answer(null, status);
        },
      });
      grpcPort = await new Promise<number>((resolve, reject) =>
        grpc.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
          error ? reject(error) : resolve(bound),
        ),
      );
    });
    afterAll(() => grpc.forceShutdown());

    const ask = (service?: string) => run({ grpc: { port: grpcPort, ...(service ? { service } : {}) } });

    it('succeeds if the server or the service is SERVING', async () => {
      expect(await ask()).toEqual({ isSuccess: true, message: '' });
      expect(await ask('db')).toEqual({ isSuccess: true, message: '' });
    });

    it.each([
      ['away', /service away is NOT_SERVING/],
      ['none', /unknown service/],
      ['odd', /not a valid HealthCheckResponse/],
    ])('fails with a reason for service %s', async (service, message) => {
      const outcome = await ask(service);
      expect(outcome.isSuccess).toBe(false);
      expect(outcome.message).toMatch(message);
    });

    it('fails with a timeout if the server does not respond', async () => {
      const { isSuccess, message } = await run(
        { grpc: { port: grpcPort, service: 'hangs' } },
        { timeoutMs: 300 },
      );
      expect({ isSuccess, message }).toEqual({
        isSuccess: false,
        message: expect.stringContaining('timed out after 0.3 s'),
      });
    });

    it('fails if the server is down or does not speak gRPC', async () => {
      expect((await run({ grpc: { port: 1 } })).isSuccess).toBe(false);
      expect((await run({ grpc: { port } })).isSuccess).toBe(false);
    });
  });

  it('leaves no timer behind', async () => {
    const clock = new VirtualClock();
    const place = { address: '127.0.0.1', hostNetwork: true };
    const target = { container: container(), cid: 'c', ...place, variablesOf: () => new Map() };
    const runtime = { run: async () => ({ exitCode: 0, output: '' }) };
    await runHandler({ exec: { command: ['true'] } }, { ...target, runtime }, { timeoutMs: 1000, clock });
    expect(clock.pendingTimers).toBe(0);
  });
});
