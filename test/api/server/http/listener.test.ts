// @module-tag ci
/**
 * The listener over real TLS: authentication, limits, streaming, graceful shutdown and logs from a node
 * agent.
 */

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, request, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { AuditRecord } from '../../../../api/server/access/audit.ts';
import { createAuthenticator, parseTokenTable } from '../../../../api/server/access/authenticate.ts';
import { createCertificateAuthority, issueCertificate } from '../../../../api/server/access/pki.ts';
import { createAgentClient } from '../../../../api/server/agents/agent-client.ts';
import { configMapDraft, configMaps, TestServer, taskDraft, tasks } from '../test-server.ts';

type Pair = Awaited<ReturnType<typeof issueCertificate>>;

const token = 'a-secret-token';
const audit: AuditRecord[] = [];
let ca: Pair;
let [serving, admin, stranger, client]: Pair[] = [];
let server: TestServer;
let agent: Server;
let port: number;

beforeAll(async () => {
  ca = await createCertificateAuthority();
  const otherCa = await createCertificateAuthority();
  const hosts = ['127.0.0.1', '127.0.0.2'];
  serving = await issueCertificate(ca, {
    commonName: 'apiserver',
    organizations: [],
    hosts,
    usage: 'both',
    days: 1,
  });
  admin = await issueCertificate(ca, {
    commonName: 'gantry-admin',
    organizations: ['system:masters'],
    usage: 'client',
    days: 1,
  });
  stranger = await issueCertificate(otherCa, {
    commonName: 'gantry-admin',
    organizations: ['system:masters'],
    usage: 'client',
    days: 1,
  });
  client = await issueCertificate(ca, {
    commonName: 'system:gantry-apiserver',
    organizations: ['system:gantry'],
    usage: 'client',
    days: 1,
  });
  const hash = createHash('sha256').update(token).digest('hex');
  server = await TestServer.start({
    authenticator: createAuthenticator({ tokens: parseTokenTable(`${hash} gantry-admin system:masters\n`) }),
    nodeClient: createAgentClient({ cert: client.certPem, key: client.keyPem, ca: ca.certPem }),
    audit: { write: (record) => void audit.push(record), close: async () => {} },
  });
  const listener = await server.server.listen({
    addresses: ['127.0.0.1', '127.0.0.2'],
    port: 0,
    tls: { cert: serving.certPem, key: serving.keyPem, clientCa: ca.certPem },
  });
  port = listener.port;
});
afterAll(async () => {
  await server.close();
  agent?.close();
});

interface Options {
  method?: string;
  identity?: Pair | undefined;
  headers?: Record<string, string>;
  body?: string | Buffer;
  host?: string;
}

async function open(
  path: string,
  { method = 'GET', identity, headers = {}, body, host = '127.0.0.1' }: Options = {},
): Promise<IncomingMessage> {
  const sent = request({
    host,
    port,
    path,
    method,
    headers,
    ca: ca.certPem,
    agent: false,
    ...(identity ? { cert: identity.certPem, key: identity.keyPem } : {}),
  });
  sent.on('error', () => {});
  sent.end(body);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  return response;
}

async function call(path: string, options: Options = {}): Promise<{ status: number; text: string }> {
  const response = await open(path, options);
  let text = '';
  for await (const chunk of response) text += chunk;
  return { status: response.statusCode ?? 0, text };
}

it('survives an anonymous request whose connection closes before the request is handled', async () => {
  const socket = connect({ host: '127.0.0.1', port, ca: ca.certPem }).on('error', () => {});
  // The malformed second request makes Node.js destroy the connection at once.
  socket.write(`GET ${configMaps} HTTP/1.1\r\nHost: localhost\r\n\r\nnot HTTP\r\n\r\n`);
  await new Promise((resolve) => socket.resume().once('close', resolve));
  expect((await call(configMaps, { identity: admin })).status).toBe(200);
});

describe('authentication', () => {
  it('accepts a certificate signed by the cluster CA', async () => {
    expect((await call('/api/v1/nodes', { identity: admin })).status).toBe(200);
  });

  it('accepts a bearer token from the token file', async () => {
    expect((await call('/api/v1/nodes', { headers: { authorization: `Bearer ${token}` } })).status).toBe(200);
    expect((await call('/api/v1/nodes', { headers: { authorization: 'Bearer wrong' } })).status).toBe(401);
  });

  it('rejects a certificate signed by another CA', async () => {
    const { status, text } = await call('/api/v1/nodes', { identity: stranger });
    expect({ status, reason: JSON.parse(text).reason }).toEqual({ status: 401, reason: 'Unauthorized' });
  });

  it('is required for resources, but not for health checks', async () => {
    expect((await call('/api/v1/nodes')).status).toBe(401);
    expect((await call('/readyz')).text).toBe('ok');
  });
});

describe('the listener', () => {
  it('listens on every configured address', async () => {
    expect((await call('/readyz', { host: '127.0.0.2' })).status).toBe(200);
  });

  it('rejects a body over 3 MiB while receiving it', async () => {
    const { status, text } = await call(configMaps, {
      method: 'POST',
      identity: admin,
      headers: { 'content-type': 'application/json' },
      body: Buffer.alloc(3 * 1024 * 1024 + 1, 32),
    });
    expect({ status, reason: JSON.parse(text).reason }).toEqual({
      status: 413,
      reason: 'RequestEntityTooLarge',
    });
  });

  it.each(['HEAD', 'OPTIONS', 'TRACE'])('rejects the method %s', async (method) => {
    expect((await call('/api/v1/nodes', { method, identity: admin })).status).toBeGreaterThanOrEqual(400);
  });

  it('does not normalize the request path', async () => {
    expect((await call('/api/v1/namespaces/a%2fb', { identity: admin })).status).toBe(400);
    expect((await call('/api/v1//nodes', { identity: admin })).status).toBe(400);
    expect((await call('/%zz', { identity: admin })).status).toBe(400);
  });

  it('streams watch events immediately and audits the write', async () => {
    const response = await open(`${configMaps}?watch=true`, { identity: admin });
    const lines = response[Symbol.asyncIterator]();
    const body = JSON.stringify(configMapDraft('seen'));
    const created = await call(configMaps, {
      method: 'POST',
      identity: admin,
      headers: { 'content-type': 'application/json' },
      body,
    });
    expect(created.status).toBe(201);
    const { value } = await lines.next();
    expect(JSON.parse(String(value))).toMatchObject({
      type: 'ADDED',
      object: { metadata: { name: 'seen' } },
    });
    response.destroy();
    expect(audit.at(-1)).toMatchObject({
      user: 'gantry-admin',
      verb: 'create',
      resource: 'configmaps',
      namespace: 'default',
      code: 201,
    });
  });
});

describe('a log', () => {
  let respond: (request: IncomingMessage, response: ServerResponse) => void;

  beforeAll(async () => {
    agent = createServer(
      {
        cert: serving!.certPem,
        key: serving!.keyPem,
        ca: ca.certPem,
        requestCert: true,
        rejectUnauthorized: true,
      },
      (incoming, response) => respond(incoming, response),
    );
    agent.listen(0, '127.0.0.1');
    await once(agent, 'listening');
    await server.post('/api/v1/nodes', { metadata: { name: 'n1' } });
    await server.mergePatch('/api/v1/nodes/n1/status', {
      status: {
        allocatable: { cpu: '4' },
        addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
        daemonEndpoints: { kubeletEndpoint: { Port: (agent.address() as AddressInfo).port } },
      },
    });
    for (const name of ['t1', 'unbound']) await server.post(tasks, taskDraft(name));
    await server.post(`${tasks}/t1/binding`, { target: { name: 'n1' } });
  });

  it('is fetched from the agent with the certificate of the API server', async () => {
    let asked = '';
    respond = (incoming, response) => {
      asked = `${(incoming.socket as TLSSocket).getPeerCertificate().subject.CN} ${incoming.url}`;
      response.end('line 1\nline 2\n');
    };
    const { status, text } = await call(`${tasks}/t1/log?tailLines=2&unknown=1`, { identity: admin });
    expect({ status, text }).toEqual({ status: 200, text: 'line 1\nline 2\n' });
    expect(asked).toMatch(
      /^system:gantry-apiserver \/logs\/default\/t1\/main\?uid=[0-9a-f-]{36}&tailLines=2$/,
    );
  });

  it('request returns the error of the agent', async () => {
    respond = (_incoming, response) => {
      response
        .writeHead(404)
        .end(JSON.stringify({ kind: 'Status', reason: 'NotFound', message: 'no such log', code: 404 }));
    };
    const { status, text } = await call(`${tasks}/t1/log`, { identity: admin });
    expect({ status, message: JSON.parse(text).message }).toEqual({ status: 404, message: 'no such log' });
  });

  it.each([
    ['of a task without a node', 'unbound/log', 400],
    ['of a container it does not have', 't1/log?container=other', 400],
    ['of a task that does not exist', 'none/log', 404],
  ])('%s is refused', async (_case, path, code) => {
    expect((await call(`${tasks}/${path}`, { identity: admin })).status).toBe(code);
  });

  it.each([
    ['container', 'uid=x&node=n1&container=../../../stats/summary'],
    ['container', 'uid=x&node=n1&container=../../team-b/web-0-0/main'],
    ['container', 'uid=x&node=n1&container=../../../images/archive%3Freference=busybox'],
    ['container', 'uid=x&node=n1&container=%252e%252e'],
    ['container', 'uid=x&node=n1&container=..'],
    ['container', 'uid=x&node=n1&container=main%23'],
    ['container', 'uid=x&node=n1&container=..%5C..%5Cstats'],
    ['uid', 'uid=../other&node=n1'],
    ['node', 'uid=x&node=n1/../n2'],
  ])(
    'of a deleted task is refused for an invalid %s, before any agent is called: %s',
    async (name, query) => {
      const received: unknown[] = [];
      respond = ({ url }, response) => {
        received.push(url);
        response.end();
      };
      for (const collection of [tasks, '/api/v1/namespaces/default/pods']) {
        const { status, text } = await call(`${collection}/gone/log?${query}`, { identity: admin });
        expect(status).toBe(400);
        expect(JSON.parse(text).message).toContain(`invalid ${name} `);
      }
      expect(received).toEqual([]);
    },
  );

  it('is read from the archive when its node no longer has it', async () => {
    await server.mergePatch('/api/v1/nodes/n1/status', {
      status: { conditions: [{ type: 'Ready', status: 'True' }] },
    });
    respond = ({ url = '' }, response) => {
      if (url.includes('copied=true')) response.end(`${url}\n`);
      else response.writeHead(404).end(JSON.stringify({ kind: 'Status', reason: 'NotFound', code: 404 }));
    };
    const { text } = await call(`${tasks}/t1/log?tailLines=2`, { identity: admin });
    expect(text).toMatch(/^\/logs\/default\/t1\/main\?uid=[0-9a-f-]{36}&copied=true&tailLines=2$/m);
    const gone = `${tasks}/t9-0-0/log?uid=7-7&node=n9&container=side`;
    expect((await call(gone, { identity: admin })).text).toBe(
      '/logs/default/t9-0-0/side?uid=7-7&copied=true\n',
    );
    expect((await call(`${tasks}/t1/log?follow=true`, { identity: admin })).status).toBe(404);
  });

  it('on an unreachable node is unavailable', async () => {
    await server.mergePatch('/api/v1/nodes/n1/status', {
      status: { daemonEndpoints: { kubeletEndpoint: { Port: 1 } } },
    });
    expect((await call(`${tasks}/t1/log`, { identity: admin })).status).toBe(503);
  });
});

it.each([
  ['HTTP/1.0', 'in one piece', /\r\n\r\n\{"type":"BOOKMARK".*\}\n$/s],
  ['HTTP/1.1', 'in chunks', /\r\n\r\n([0-9a-f]+)\r\n\{"type":"BOOKMARK".*\}\n\r\n0\r\n\r\n$/s],
])('an %s client receives a watch %s', async (version, _form, expected) => {
  const url = `${configMaps}?watch=true&timeoutSeconds=1&allowWatchBookmarks=true&fieldSelector=metadata.name=none`;
  const query = `${url}&sendInitialEvents=true&resourceVersionMatch=NotOlderThan`;
  const socket = connect({ host: '127.0.0.1', port, ca: ca.certPem });
  socket.write(
    `GET ${query} ${version}\r\nHost: gantry\r\nConnection: close\r\nAuthorization: Bearer ${token}\r\n\r\n`,
  );
  let text = '';
  for await (const chunk of socket) text += chunk;
  expect(text).toMatch(expected);
});

it('a server that shuts down ends its watches cleanly and accepts no more connections', async () => {
  const response = await open(`${configMaps}?watch=true&resourceVersion=0`, { identity: admin });
  let text = '';
  const read = (async () => {
    for await (const chunk of response) text += chunk;
  })();
  await server.server.close();
  await read;
  expect(response.complete).toBe(true);
  expect(text).toContain('ADDED');
  await expect(open('/readyz')).rejects.toThrow();
});
