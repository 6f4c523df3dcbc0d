/** Tests the connection settings of a kubeconfig by inspecting the requests that a test server receives. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer as createProxy, type IncomingMessage } from 'node:http';
import { createServer, type Server } from 'node:https';
import {
  type AddressInfo,
  connect as connectTo,
  createServer as createTcpServer,
  type Socket,
} from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import {
  createCertificateAuthority,
  issueCertificate,
  type KeyPair,
} from '../../../api/server/access/pki.ts';
import { loadClusterConfig } from '../../../client/access/kubeconfig.ts';
import type { KubeconfigUser } from '../../../client/access/kubeconfig-fields.ts';
import { connect, type HttpClient } from '../../../client/http-client.ts';
import { requestNode } from '../../../client/transport/node-request.ts';
import { VirtualClock } from '../../../lib/clock.ts';

let directory: string;
let authority: KeyPair;
let identity: KeyPair;
let server: Server;
let port: number;
/** The HTTP status that the test server responds with. `seen` holds the requests that it received. */
let status: number;
let seen: IncomingMessage[];

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'gantry-connector-'));
  authority = await createCertificateAuthority();
  const one = { organizations: [], days: 1 };
  const serving = await issueCertificate(authority, {
    ...one,
    commonName: 'server',
    hosts: ['127.0.0.1', 'localhost'],
    usage: 'server',
  });
  identity = await issueCertificate(authority, { ...one, commonName: 'anna', usage: 'client' });
  const tls = { cert: serving.certPem, key: serving.keyPem, ca: authority.certPem, requestCert: true };
  server = createServer({ ...tls, rejectUnauthorized: false }, (request, response) => {
    seen.push(request);
    response.writeHead(status, { 'content-type': 'application/json' }).end('{}');
  });
  port = await listening(server);
});
afterAll(async () => {
  server.closeAllConnections();
  server.close();
  await rm(directory, { recursive: true });
});
beforeEach(() => {
  status = 200;
  seen = [];
});

function listening(one: {
  listen(port: number, host: string, done: () => void): unknown;
  address(): unknown;
}) {
  return new Promise<number>((resolve) =>
    one.listen(0, '127.0.0.1', () => resolve((one.address() as AddressInfo).port)),
  );
}

/** Writes and loads a kubeconfig for the test server. The file is JSON, which is also valid YAML. */
async function configOf(user: KubeconfigUser, cluster: Record<string, unknown> = {}) {
  const path = join(directory, 'config');
  const ca = Buffer.from(authority.certPem).toString('base64');
  const text = JSON.stringify({
    'current-context': 'x',
    clusters: [
      {
        name: 'c',
        cluster: { server: `https://127.0.0.1:${port}`, 'certificate-authority-data': ca, ...cluster },
      },
    ],
    users: [{ name: 'u', user }],
    contexts: [{ name: 'x', context: { cluster: 'c', user: 'u' } }],
  });
  await writeFile(path, text);
  return loadClusterConfig([path]);
}

async function ask(client: HttpClient): Promise<IncomingMessage> {
  await client.raw('/version').catch(() => {});
  return seen.at(-1)!;
}

async function askOnce(...[user, cluster]: Parameters<typeof configOf>): Promise<IncomingMessage> {
  const client = connect(await configOf(user, cluster));
  try {
    return await ask(client);
  } finally {
    client.close();
  }
}

test('a tls-server-name that is an IP address is verified, but not sent', async () => {
  const server = `https://localhost:${port}`;
  const { socket } = await askOnce({ token: 't' }, { server, 'tls-server-name': '127.0.0.1' });
  expect((socket as TLSSocket).servername).toBe(false);
  await askOnce({ token: 't' }, { server, 'tls-server-name': '192.0.2.1' });
  expect(seen).toHaveLength(1);
});

test('the client sends impersonation headers for the user, UID, groups and extra fields', async () => {
  const { rawHeaders } = await askOnce({
    token: 't',
    as: 'jane',
    'as-uid': '7',
    'as-groups': ['dev', 'ops, night'],
    'as-user-extra': { 'acme.org/Team': ['a', 'b'] },
  });
  const pairs = rawHeaders.flatMap((name, at) => (at % 2 ? [] : [[name.toLowerCase(), rawHeaders[at + 1]]]));
  expect(pairs.filter(([name]) => name?.startsWith('impersonate-'))).toEqual([
    ['impersonate-user', 'jane'],
    ['impersonate-uid', '7'],
    ['impersonate-group', 'dev'],
    ['impersonate-group', 'ops, night'],
    ['impersonate-extra-acme.org%2fteam', 'a'],
    ['impersonate-extra-acme.org%2fteam', 'b'],
  ]);
});

test('the client refuses to call a node agent while impersonating, because node agents only accept certificates', async () => {
  const config = await configOf({ as: 'jane', token: 't' });
  const node = { metadata: { name: 'n1' }, status: {} } as Parameters<typeof requestNode>[1];
  const place = {
    addresses: [{ type: 'InternalIP', address: '127.0.0.1' }],
    daemonEndpoints: { kubeletEndpoint: { Port: port } },
  };
  const asked = requestNode(config, { ...node, status: place } as typeof node, {
    method: 'GET',
    path: '/images',
  });
  await expect(asked).rejects.toMatchObject({
    reason: 'Forbidden',
    message: expect.stringContaining('"jane"'),
  });
  expect(seen).toEqual([]);
});

test('the client prefers tokenFile and falls back to the inline token if the file is missing', async () => {
  const tokenFile = join(directory, 'token');
  await writeFile(tokenFile, 'from-file\n');
  expect((await askOnce({ token: 'old', tokenFile })).headers.authorization).toBe('Bearer from-file');
  await rm(tokenFile);
  expect((await askOnce({ token: 'old', tokenFile })).headers.authorization).toBe('Bearer old');
});

test('the client sends a username and password with basic authentication', async () => {
  const { headers } = await askOnce({ username: 'anna', password: 'secret' });
  expect(headers.authorization).toBe(`Basic ${Buffer.from('anna:secret').toString('base64')}`);
});

describe('an exec credential plugin', () => {
  const apiVersion = 'client.authentication.k8s.io/v1';

  /**
   * Returns the exec config of a plugin that prints `status` (a JavaScript expression) as its credential and
   * appends its KUBERNETES_EXEC_INFO to a file.
   */
  async function program(status: string) {
    const script = `
      const { appendFileSync, readFileSync } = require('node:fs');
      appendFileSync('told', process.env.KUBERNETES_EXEC_INFO + '\\n');
      const run = readFileSync('told', 'utf8').split('\\n').length - 1;
      console.log(JSON.stringify({ apiVersion: '${apiVersion}', kind: 'ExecCredential', status: ${status} }))`;
    await rm(join(directory, 'told'), { force: true });
    return {
      apiVersion,
      command: process.execPath,
      args: ['-e', `process.chdir(process.env.WHERE);${script}`],
      env: [{ name: 'WHERE', value: directory }],
      interactiveMode: 'Never',
      provideClusterInfo: true,
    };
  }

  test('runs once, and again when its token expires or the server rejects it', async () => {
    const exec = await program(
      '{ token: "t" + run, expirationTimestamp: new Date(run * 60e3).toISOString() }',
    );
    const clock = new VirtualClock();
    await clock.advance(-clock.now());
    const client = connect(await configOf({ exec }), { clock });
    const tokens = async () =>
      [await ask(client), await ask(client)].map(({ headers }) => headers.authorization);
    expect(await tokens()).toEqual(['Bearer t1', 'Bearer t1']);
    await clock.advance(60_000);
    expect(await tokens()).toEqual(['Bearer t2', 'Bearer t2']);
    status = 401;
    expect((await ask(client)).headers.authorization).toBe('Bearer t2');
    status = 200;
    expect(await tokens()).toEqual(['Bearer t3', 'Bearer t3']);
    client.close();
    const [told] = (await readFile(join(directory, 'told'), 'utf8')).split('\n');
    expect(JSON.parse(told!)).toMatchObject({
      apiVersion,
      kind: 'ExecCredential',
      spec: { interactive: false, cluster: { server: `https://127.0.0.1:${port}` } },
    });
  });

  test('can supply a client certificate', async () => {
    const [clientCertificateData, clientKeyData] = [identity.certPem, identity.keyPem];
    const { socket } = await askOnce({
      exec: await program(JSON.stringify({ clientCertificateData, clientKeyData })),
    });
    expect((socket as TLSSocket).getPeerCertificate().subject.CN).toBe('anna');
  });

  test.each([
    [
      'is not there',
      { command: 'gantry-no-such-login', installHint: 'Get it from IT.' },
      /not installed\. Get it from IT/,
    ],
    ['fails', { args: ['-e', 'process.exit(3)'] }, /exit code 3/],
    ['prints something else', { args: ['-e', 'console.log("secret")'] }, /is not JSON(?!.*secret)/],
    [
      'has no credential',
      { args: ['-e', `console.log('{"kind":"ExecCredential","apiVersion":"${apiVersion}"}')`] },
      /neither a token/,
    ],
  ])('that %s causes an error that describes the problem', async (_case, change, message) => {
    const client = connect(await configOf({ exec: { ...(await program('{}')), ...change } }));
    await expect(client.raw('/version')).rejects.toMatchObject({
      reason: 'Unauthorized',
      message: expect.stringMatching(message),
    });
    client.close();
  });
});

describe('a proxy', () => {
  test('that uses HTTP CONNECT tunnels requests, including the client certificate', async () => {
    const asked: string[] = [];
    const proxy = createProxy().on('connect', ({ url, headers }, client: Socket) => {
      asked.push(`${url} ${headers['proxy-authorization']}`);
      relay(client, port, () => client.write('HTTP/1.1 200 OK\r\n\r\n'));
    });
    const at = await listening(proxy);
    const proxyUrl = `http://me:secret@127.0.0.1:${at}`;
    const certificate = {
      'client-certificate-data': Buffer.from(identity.certPem).toString('base64'),
      'client-key-data': Buffer.from(identity.keyPem).toString('base64'),
    };
    const { socket } = await askOnce(certificate, { 'proxy-url': proxyUrl });
    expect((socket as TLSSocket).getPeerCertificate().subject.CN).toBe('anna');
    expect(asked).toEqual([`127.0.0.1:${port} Basic ${Buffer.from('me:secret').toString('base64')}`]);
    proxy.close();
  });

  test("that uses SOCKS receives the server's hostname unresolved", async () => {
    const asked: string[] = [];
    const proxy = createTcpServer((client) => {
      client.once('data', () => {
        client.write(Buffer.from([5, 0]));
        client.once('data', (request: Buffer) => {
          asked.push(request.subarray(5, 5 + request[4]!).toString());
          relay(client, port, () => client.write(Buffer.from([5, 0, 0, 1, 127, 0, 0, 1, 0, 0])));
        });
      });
    });
    const at = await listening(proxy);
    await askOnce(
      { token: 't' },
      { server: `https://localhost:${port}`, 'proxy-url': `socks5://127.0.0.1:${at}` },
    );
    expect(asked).toEqual(['localhost']);
    expect(seen).toHaveLength(1);
    proxy.close();
  });

  test('with an unsupported scheme is rejected without revealing its password', async () => {
    const config = await configOf({ token: 't' }, { 'proxy-url': 'ftp://me:secret@proxy' });
    expect(() => connect(config)).toThrow(/proxy-url of a cluster must begin with(?!.*secret)/);
  });
});

function relay(client: Socket, to: number, connected: () => void): void {
  const far = connectTo(to, '127.0.0.1', () => {
    connected();
    client.pipe(far).pipe(client);
  });
  for (const socket of [client, far]) socket.on('error', () => {});
}
