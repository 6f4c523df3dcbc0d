/**
 * The proxy subresource: requests through a real node agent to the ports of its tasks, and to the agent
 * itself.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import WebSocket, { WebSocketServer } from 'ws';
import { type TestAuthority, testAuthority } from '../../../kit/test-authority.ts';
import { startReachableTask } from '../reachable-task.ts';
import { type TestServer, tasks } from '../test-server.ts';

const pods = '/api/v1/namespaces/default/pods';
const services = '/api/v1/namespaces/default/services';
const closing: (() => unknown)[] = [];
let authority: TestAuthority;
let server: TestServer;
let plainPort = 0;
let apiPort = 0;

beforeAll(async () => {
  const { serving: own } = await testAuthority();
  const { certPem: cert, keyPem: key } = own;
  plainPort = await listening(createServer(answer));
  const securePort = await listening(createHttpsServer({ cert, key }, answer) as unknown as Server);
  const reachable = await startReachableTask({ web: plainPort, tls: securePort });
  closing.push(() => reachable.close());
  ({ server, authority } = reachable);
  const { certPem, keyPem } = authority.serving;
  const serving = { cert: certPem, key: keyPem, clientCa: authority.authority.certPem };
  apiPort = (await server.server.listen({ addresses: ['127.0.0.1'], port: 0, tls: serving })).port;
});
afterAll(async () => {
  for (const close of closing.reverse()) await close();
});

/** The test backend. Echoes the request as JSON, or serves a redirect or an HTML page on special paths. */
function answer(request: IncomingMessage, response: ServerResponse): void {
  const { method, url = '', headers } = request;
  if (url === '/moved') return void response.writeHead(302, { location: '/there' }).end();
  const type = url.endsWith('.html') ? 'text/html' : 'application/json';
  response.writeHead(url === '/none' ? 404 : 200, { 'content-type': type, 'x-own': 'yes' });
  if (type === 'text/html') return void response.end('<a href="/a">/b</a><img src=\'/c\'><a href="d">');
  let body = '';
  request.on('data', (chunk) => {
    body += chunk;
  });
  request.on('end', () => response.end(JSON.stringify({ method, url, headers, body })));
}

async function listening(http: Server): Promise<number> {
  const echo = new WebSocketServer({ noServer: true });
  http.on('upgrade', (request, socket, head) =>
    echo.handleUpgrade(request, socket, head, (client) => {
      client.on('message', (data) => client.send(`${request.url} ${data}`));
    }),
  );
  http.listen(0, '127.0.0.1');
  await once(http, 'listening');
  closing.push(() => http.close());
  return (http.address() as AddressInfo).port;
}

describe('a request to a port of a task', () => {
  it.each([
    () => `${pods}/web/proxy/x`,
    () => `${pods}/web:web/proxy/x`,
    () => `${pods}/web:${plainPort}/proxy/x`,
    () => `${pods}/https:web:tls/proxy/x`,
    () => `${pods}/https%3Aweb%3Atls/proxy/x`,
    () => `${tasks}/web/proxy/x`,
    () => `${services}/front/proxy/x`,
    () => `${services}/front:http/proxy/x`,
    () => `${services}/front:80/proxy/x`,
  ])('reaches the task with each way to specify the port (%s)', async (url) => {
    const { status, headers, body } = await server.get(url());
    expect({ status, own: headers['x-own'], url: body.url }).toEqual({ status: 200, own: 'yes', url: '/x' });
  });

  it('is forwarded unchanged, except for credentials and impersonation headers', async () => {
    const headers = { authorization: 'Bearer secret', 'impersonate-user': 'x', 'x-theirs': 'yes' };
    const { body } = await server.raw('PUT', `${pods}/web/proxy/a%2Fb//c/../d?e=%20f`, { g: 1 }, { headers });
    expect(body).toMatchObject({ method: 'PUT', url: '/a/b//c/../d?e=%20f', body: '{"g":1}' });
    expect(body.headers).toMatchObject({ 'x-theirs': 'yes' });
    expect(Object.keys(body.headers)).not.toEqual(expect.arrayContaining(['authorization']));
    expect(Object.keys(body.headers)).not.toEqual(expect.arrayContaining(['impersonate-user']));
  });

  it('returns the response of the backend, even an error', async () => {
    expect((await server.get(`${pods}/web/proxy/none`)).status).toBe(404);
  });

  it('has links and redirects in its response rewritten to go through the proxy', async () => {
    const root = `${pods}/web/proxy`;
    expect((await server.get(`${root}/page.html`)).body).toBe(
      `<a href="${root}/a">/b</a><img src='${root}/c'><a href="d">`,
    );
    expect((await server.get(`${root}/moved`)).headers['location']).toBe(`${root}/there`);
    const { status, headers } = await server.get(`${root}?a=b`);
    expect({ status, to: headers['location'] }).toEqual({ status: 301, to: `${root}/?a=b` });
  });

  it('can be upgraded to a WebSocket', async () => {
    const { certPem: cert, keyPem: key } = authority.admin;
    const url = `wss://127.0.0.1:${apiPort}${pods}/web/proxy/echo`;
    const socket = new WebSocket(url, { ca: authority.authority.certPem, cert, key });
    await once(socket, 'open');
    socket.send('hello');
    const [data] = await once(socket, 'message');
    expect(String(data)).toBe('/echo hello');
    socket.close();
    await once(socket, 'close');
  });

  it.each([
    ['no process listens on the port', () => `${pods}/web:1/proxy/`, 503],
    ['there is no such port', () => `${pods}/web:other/proxy/`, 400],
    ['there is no such task', () => `${pods}/none/proxy/`, 404],
    ['there is no such service', () => `${services}/none/proxy/`, 404],
    ['there is no such port of the service', () => `${services}/front:81/proxy/`, 503],
  ])('is refused when %s', async (_why, url, status) => {
    const { body } = await server.get(url());
    expect(body).toMatchObject({ kind: 'Status', code: status });
  });

  it('requires permission for the proxy subresource', async () => {
    const user = { name: 'ann', groups: ['system:authenticated'] };
    expect((await server.get(`${pods}/web/proxy/`, { user })).status).toBe(403);
  });
});

describe('a request to a node', () => {
  it('returns the metrics of its agent', async () => {
    const { status, headers, body } = await server.get('/api/v1/nodes/n1/proxy/metrics');
    expect({ status, type: headers['content-type'] }).toEqual({
      status: 200,
      type: 'text/plain; version=0.0.4',
    });
    expect(body).toContain('kubelet_node_name{node="n1"} 1');
  });

  it('may have a fully escaped path, as Python clients send it', async () => {
    expect((await server.get('/api/v1/nodes/n1/proxy/metrics%2Fother')).status).toBe(200);
  });

  it.each([
    '/images',
    '/logs/default/web/main',
    '/exec/default/web/main',
    '/',
    '',
    '/metrics/../images',
    '/metrics/%2e%2e/images',
    '/metrics%2F..%2Fimages',
    '//127.0.0.1/metrics',
  ])('cannot reach %j, which needs separate permissions', async (path) => {
    expect((await server.get(`/api/v1/nodes/n1/proxy${path}`)).status).toBe(404);
  });
});
