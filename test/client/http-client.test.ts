/**
 * Tests the HTTP client over real TLS sockets, against a small server that simulates normal and failing API
 * server responses.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import { createServer as createTcpServer, type Server as TcpServer } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { ConfigMap, Job, Namespace, Node, Task } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import { createCertificateAuthority, issueCertificate, type KeyPair } from '../../api/server/access/pki.ts';
import type { ClusterConfig } from '../../client/access/cluster-config.ts';
import { connect, type HttpClient } from '../../client/http-client.ts';
import { VirtualClock } from '../../lib/clock.ts';

type Handler = (request: IncomingMessage, response: ServerResponse, body: string) => void;

let authority: KeyPair;
let identity: KeyPair;
let server: Server;
let config: ClusterConfig;
let client: HttpClient;
let handler: Handler;
/** `METHOD path` of each request the server saw. */
let seen: string[] = [];

beforeAll(async () => {
  authority = await createCertificateAuthority();
  const serving = await issueCertificate(authority, {
    commonName: 'test',
    hosts: ['127.0.0.1', 'localhost'],
    usage: 'server',
    days: 1,
  });
  identity = await issueCertificate(authority, {
    commonName: 'gantry-admin',
    organizations: ['system:masters'],
    usage: 'client',
    days: 1,
  });
  const tls = { cert: serving.certPem, key: serving.keyPem, ca: authority.certPem, requestCert: true };
  server = createServer({ ...tls, rejectUnauthorized: false }, (request, response) => {
    seen.push(`${request.method} ${request.url}`);
    let body = '';
    request.on('data', (chunk) => (body += chunk));
    request.on('end', () => handler(request, response, body));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
});

afterAll(() => {
  server.closeAllConnections();
  server.close();
});

beforeEach(() => {
  seen = [];
  handler = (_request, response) => answer(response, 200, {});
  config = {
    server: `https://127.0.0.1:${portOf(server)}`,
    ca: authority.certPem,
    clientCertificate: identity.certPem,
    clientKey: identity.keyPem,
    namespace: 'default',
  };
  client = connect(config);
});

afterEach(() => client.close());

function portOf(listening: TcpServer): number {
  const address = listening.address();
  return typeof address === 'object' && address ? address.port : 0;
}

function answer(response: ServerResponse, status: number, body: unknown, headers = {}): void {
  response.writeHead(status, { 'content-type': 'application/json', ...headers });
  response.end(typeof body === 'string' ? body : JSON.stringify(body));
}

const key = { namespace: 'default', name: 'web' };

describe('the HTTP client', () => {
  test('requests the same paths as a Kubernetes client', async () => {
    handler = (_request, response) => answer(response, 200, { metadata: {}, items: [] });
    await client.get(Job, key);
    await client.get(Node, { name: 'n1' });
    await client.get(Job, key, { resourceVersion: '7', resourceVersionMatch: 'Exact' });
    await client.list(Task, { namespace: 'x', labelSelector: 'app=web,tier in (a,b)', limit: 5 });
    await client.list(Task);
    await client.create(Job, { metadata: { ...key } });
    await client.create(Namespace, { metadata: { name: 'x' } }, { dryRun: true, fieldManager: 'me' });
    await client.patch(Job, key, { type: 'merge', body: {} }, { subresource: 'scale' });
    await client.delete(Job, key);
    await client.get(Job, { namespace: 'default', name: '../nodes?x' });
    expect(seen).toEqual([
      'GET /apis/gantry.dev/v1/namespaces/default/jobs/web',
      'GET /api/v1/nodes/n1',
      'GET /apis/gantry.dev/v1/namespaces/default/jobs/web?resourceVersion=7&resourceVersionMatch=Exact',
      'GET /apis/gantry.dev/v1/namespaces/x/tasks?labelSelector=app%3Dweb%2Ctier+in+%28a%2Cb%29&limit=5',
      'GET /apis/gantry.dev/v1/tasks',
      'POST /apis/gantry.dev/v1/namespaces/default/jobs',
      'POST /api/v1/namespaces?dryRun=All&fieldManager=me',
      'PATCH /apis/gantry.dev/v1/namespaces/default/jobs/web/scale',
      'DELETE /apis/gantry.dev/v1/namespaces/default/jobs/web',
      'GET /apis/gantry.dev/v1/namespaces/default/jobs/..%2Fnodes%3Fx',
    ]);
  });

  test('authenticates with a client certificate or a bearer token', async () => {
    const who: unknown[] = [];
    handler = (request, response) => {
      const { subject } = (request.socket as TLSSocket).getPeerCertificate();
      who.push([subject?.CN, request.headers.authorization]);
      answer(response, 200, {});
    };
    await client.raw('/version');
    const { clientCertificate: _certificate, clientKey: _key, ...anonymous } = config;
    const withToken = connect({ ...anonymous, token: 'secret' });
    await withToken.raw('/version');
    withToken.close();
    expect(who).toEqual([
      ['gantry-admin', undefined],
      [undefined, 'Bearer secret'],
    ]);
  });

  test('throws a Status response as an ApiError with its details', async () => {
    const details = { kind: 'jobs', name: 'web', causes: [{ field: 'spec', message: 'wrong' }] };
    handler = (_request, response) =>
      answer(response, 422, { kind: 'Status', reason: 'Invalid', message: 'bad job', details, code: 422 });
    await expect(client.get(Job, key)).rejects.toMatchObject({
      reason: 'Invalid',
      message: 'bad job',
      details,
    });
  });

  test('parses a plain-text proxy error and its Retry-After header', async () => {
    handler = (_request, response) => answer(response, 503, 'no backend\n', { 'retry-after': '7' });
    await expect(client.get(Job, key)).rejects.toMatchObject({
      reason: 'ServiceUnavailable',
      message: 'no backend',
      details: { retryAfterSeconds: 7 },
    });
  });

  test('throws InternalError if a response is not JSON', async () => {
    handler = (_request, response) => answer(response, 200, '<html>');
    await expect(client.get(Job, key)).rejects.toMatchObject({ reason: 'InternalError' });
  });

  test('passes server warnings to onWarning', async () => {
    const warnings: string[] = [];
    const warned = connect(config, { onWarning: (text) => warnings.push(text) });
    handler = (_request, response) =>
      answer(response, 200, {}, { warning: ['299 - "unknown field \\"spec.x\\""', '299 - "second"'] });
    await warned.raw('/version');
    warned.close();
    expect(warnings).toEqual(['unknown field "spec.x"', 'second']);
  });

  test('reports the result of each bind separately', async () => {
    handler = (_request, response, body) => {
      expect(JSON.parse(body)).toMatchObject({ kind: 'Plan', binds: [{ name: 'a' }, { name: 'b' }] });
      const status = { kind: 'Status', reason: 'Conflict', message: 'no room', code: 409 };
      answer(response, 200, { kind: 'PlanResult', binds: [{}, { status }] });
    };
    const [first, second] = await client.commit({
      mode: 'Incremental',
      binds: [
        { namespace: 'default', name: 'a', node: 'n1' },
        { namespace: 'default', name: 'b', node: 'n1' },
      ],
    });
    expect(first).toBeUndefined();
    expect(second).toMatchObject({ reason: 'Conflict', message: 'no room' });
  });

  test('reuses connections', async () => {
    const sockets = new Set<unknown>();
    handler = (request, response) => {
      sockets.add(request.socket);
      answer(response, 200, {});
    };
    for (let i = 0; i < 20; i++) await client.raw('/version');
    expect(sockets.size).toBe(1);
  });
});

describe('a broken connection', () => {
  test('is ServiceUnavailable when nothing was sent', async () => {
    const closed = createTcpServer();
    await new Promise<void>((resolve) => closed.listen(0, '127.0.0.1', resolve));
    const port = portOf(closed);
    await new Promise((resolve) => closed.close(resolve));
    const lost = connect({ ...config, server: `https://127.0.0.1:${port}` });
    await expect(lost.create(Job, { metadata: { ...key } })).rejects.toMatchObject({
      reason: 'ServiceUnavailable',
    });
  });

  test("is ServiceUnavailable when the server's certificate is not trusted", async () => {
    const { certPem } = await createCertificateAuthority();
    const wary = connect({ ...config, ca: certPem });
    await expect(wary.create(Job, { metadata: { ...key } })).rejects.toMatchObject({
      reason: 'ServiceUnavailable',
    });
    expect(seen).toEqual([]);
    const trusting = connect({ ...config, ca: certPem, insecureSkipTlsVerify: true });
    await trusting.raw('/version');
    trusting.close();
  });

  test('is a Timeout for a write, which is not retried', async () => {
    await client.raw('/version');
    handler = (request) => request.socket.destroy();
    await expect(client.create(Job, { metadata: { ...key } })).rejects.toMatchObject({ reason: 'Timeout' });
    expect(seen.filter((line) => line.startsWith('POST'))).toHaveLength(1);
  });

  test('is retried once for a read on a reused connection', async () => {
    await client.raw('/version');
    let requests = 0;
    handler = (request, response) => {
      if (++requests === 1) request.socket.destroy();
      else answer(response, 200, { ok: true });
    };
    expect(await client.raw('/version')).toEqual({ ok: true });
    handler = (request) => request.socket.destroy();
    await expect(client.raw('/version')).rejects.toMatchObject({ reason: 'ServiceUnavailable' });
  });

  test('is ServiceUnavailable when the response is truncated', async () => {
    handler = (request, response) => {
      response.writeHead(200, { 'content-length': '1000' });
      response.write('{"metadata"');
      setImmediate(() => request.socket.destroy());
    };
    await expect(client.list(ConfigMap)).rejects.toMatchObject({ reason: 'ServiceUnavailable' });
  });

  test('is a Timeout when the server does not respond before the deadline', async () => {
    const impatient = connect(config, { deadlineMs: 100 });
    handler = () => {};
    await expect(impatient.raw('/version')).rejects.toMatchObject({ reason: 'Timeout' });
    handler = (_request, response) => {
      response.writeHead(200);
      response.write('{');
    };
    await expect(impatient.raw('/version')).rejects.toMatchObject({ reason: 'Timeout' });
    impatient.close();
  });

  test('is a Timeout when the caller aborts the request', async () => {
    const caller = new AbortController();
    handler = () => caller.abort();
    await expect(client.list(ConfigMap, { signal: caller.signal })).rejects.toMatchObject({
      reason: 'Timeout',
    });
    await expect(client.list(ConfigMap, { signal: caller.signal })).rejects.toMatchObject({
      reason: 'Timeout',
    });
    expect(seen).toHaveLength(1);
  });
});

describe('a watch', () => {
  const line = (type: string, name: string): string =>
    `${JSON.stringify({ type, object: { metadata: { name, resourceVersion: '5' } } })}\n`;

  async function namesUntilEnd(signal?: AbortSignal, onEvent = (_name: string) => {}): Promise<string[]> {
    const names: string[] = [];
    for await (const event of client.watch(ConfigMap, { resourceVersion: '4', ...(signal && { signal }) })) {
      const { name = '' } = event.object.metadata;
      names.push(name);
      onEvent(name);
    }
    return names;
  }

  test('yields events as they arrive and is not subject to the request deadline', async () => {
    const clock = new VirtualClock();
    const patient = connect(config, { deadlineMs: 500, clock });
    let end = (): void => {};
    handler = (_request, response) => {
      response.writeHead(200);
      response.write(line('ADDED', 'a'));
      end = () => void response.end(line('MODIFIED', 'b'));
    };
    const types: string[] = [];
    for await (const { type } of patient.watch(ConfigMap, { resourceVersion: '4' })) {
      types.push(type);
      await clock.advance(800);
      end();
    }
    patient.close();
    expect(types).toEqual(['ADDED', 'MODIFIED']);
    expect(seen).toEqual(['GET /api/v1/configmaps?resourceVersion=4&watch=true&allowWatchBookmarks=true']);
  });

  test('throws Expired for both an HTTP 410 and an ERROR event with code 410', async () => {
    const status = { kind: 'Status', reason: 'Expired', code: 410, message: 'too old' };
    handler = (_request, response) => answer(response, 410, status);
    await expect(namesUntilEnd()).rejects.toMatchObject({ reason: 'Expired' });
    handler = (_request, response) =>
      answer(response, 200, `${JSON.stringify({ type: 'ERROR', object: status })}\n`);
    await expect(namesUntilEnd()).rejects.toMatchObject({ reason: 'Expired' });
  });

  test('throws ServiceUnavailable when the connection breaks', async () => {
    handler = (request, response) => {
      response.writeHead(200);
      response.write(line('ADDED', 'a'), () => request.socket.destroy());
    };
    await expect(namesUntilEnd()).rejects.toSatisfy((error) => hasReason(error, 'ServiceUnavailable'));
  });

  test('ends without an error when aborted, and closes its connection', async () => {
    const stop = new AbortController();
    const closed = new Promise((resolve) => {
      handler = (request, response) => {
        request.socket.once('close', resolve);
        response.writeHead(200);
        response.write(line('ADDED', 'a'));
      };
    });
    expect(await namesUntilEnd(stop.signal, () => stop.abort())).toEqual(['a']);
    await closed;
  });

  test('closes its connection when the consumer stops iterating', async () => {
    const closed = new Promise((resolve) => {
      handler = (request, response) => {
        request.socket.once('close', resolve);
        response.writeHead(200);
        response.write(line('ADDED', 'a'));
      };
    });
    for await (const _event of client.watch(ConfigMap, {})) break;
    await closed;
  });

  test('applies backpressure to the server when the consumer is slow', async () => {
    let written = 0;
    const filler = 'x'.repeat(100_000);
    const stop = new AbortController();
    handler = (_request, response) => {
      response.writeHead(200);
      const fill = (): void => {
        if (++written < 1_000) response.write(line('ADDED', filler), (error) => error ?? fill());
      };
      fill();
    };
    const events = client.watch(ConfigMap, { signal: stop.signal })[Symbol.asyncIterator]();
    await events.next();
    await new Promise((resolve) => setTimeout(resolve, 200));
    expect(written).toBeLessThan(500);
    stop.abort();
    await events.return(undefined);
  });
});
