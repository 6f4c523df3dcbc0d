/**
 * Tests client failover between two API servers over real TLS, when one of them is down, frozen or cannot
 * reach its store.
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { ConfigMap } from '../../../api/kinds/resources.ts';
import { loadConfigFile } from '../../../client/access/kubeconfig.ts';
import { kubeconfigOf, writeKubeconfig } from '../../../client/access/kubeconfig-file.ts';
import { connect, type HttpClient } from '../../../client/http-client.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { patience } from '../../kit/eventually.ts';
import { type TestAuthority, testAuthority } from '../../kit/test-authority.ts';

type Handler = (request: IncomingMessage, response: ServerResponse) => void;

const answers: Handler = (request, response) => {
  response.writeHead(200, { 'content-type': 'application/json' });
  response.end(JSON.stringify({ by: request.headers.host }));
};
const isFrozen: Handler = () => {};
const map = { metadata: { namespace: 'default', name: 'a', resourceVersion: '7' } } as ConfigMap;

class FakeServer {
  /** `METHOD path` of each request, excluding /livez probes. */
  seen: string[] = [];
  pulses = 0;
  handler: Handler = answers;
  readonly #server: Server;

  constructor({ serving }: TestAuthority) {
    this.#server = createServer({ cert: serving.certPem, key: serving.keyPem }, (request, response) => {
      if (request.url === '/livez') this.pulses++;
      else this.seen.push(`${request.method} ${request.url}`);
      this.handler(request, response);
    });
  }

  async start(): Promise<this> {
    await new Promise<void>((resolve) => this.#server.listen(0, '127.0.0.1', resolve));
    return this;
  }

  get url(): string {
    return `https://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  async stop(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    await closed;
  }
}

let authority: TestAuthority;
let directory: string;
let path: string;
let first: FakeServer;
let second: FakeServer;
let clock: VirtualClock;
let client: HttpClient;

beforeAll(async () => {
  authority = await testAuthority();
  directory = await mkdtemp(join(tmpdir(), 'gantry-failover-'));
  path = join(directory, 'config');
});
afterAll(() => rm(directory, { recursive: true }));

beforeEach(async () => {
  [first, second] = await Promise.all([new FakeServer(authority).start(), new FakeServer(authority).start()]);
  clock = new VirtualClock();
  client = await connected([first.url, second.url]);
});
afterEach(async () => {
  client.close();
  await Promise.all([first.stop(), second.stop()]);
});

async function connected(servers: string[]): Promise<HttpClient> {
  const ca = authority.authority.certPem;
  const config = { server: first.url, servers, ca, token: 'secret', namespace: 'default' };
  await writeKubeconfig(path, kubeconfigOf('c', config));
  return connect(await loadConfigFile(path), { clock });
}

/** Advances the clock until the client probes the server's /livez, and then past the probe's timeout. */
async function expireLivenessProbe(server: FakeServer): Promise<void> {
  await clock.advance(1_000);
  await vi.waitFor(() => expect(server.pulses).toBe(1), patience);
  await clock.advance(2_000);
}

test('reads and writes fail over to another server when one is down', async () => {
  await first.stop();
  await client.create(ConfigMap, map);
  await client.get(ConfigMap, map.metadata);
  expect(second.seen).toHaveLength(2);
  await second.stop();
  await expect(client.get(ConfigMap, map.metadata)).rejects.toMatchObject({
    reason: 'ServiceUnavailable',
    message: expect.stringMatching(/cannot reach .*; cannot reach /),
  });
  [first, second] = await Promise.all([new FakeServer(authority).start(), new FakeServer(authority).start()]);
});

test('reads and idempotent writes fail over from a frozen server, and other writes time out', async () => {
  first.handler = isFrozen;
  const answers = [client.get(ConfigMap, map.metadata), client.update(ConfigMap, map)];
  const unsure = expect(client.create(ConfigMap, map)).rejects.toMatchObject({ reason: 'Timeout' });
  await vi.waitFor(() => expect(first.seen).toHaveLength(3), patience);
  await expireLivenessProbe(first);
  await Promise.all([...answers, unsure]);
  expect(second.seen.map((line) => line.split(' ')[0]).sort()).toEqual(['GET', 'PUT']);
});

test('a watch on a frozen server ends, so that it can resume on another server', async () => {
  first.handler = (request, response) => {
    if (request.url !== '/livez') response.write(`${JSON.stringify({ type: 'ADDED', object: map })}\n`);
  };
  const watch = client.watch(ConfigMap, { resourceVersion: '4' })[Symbol.asyncIterator]();
  await watch.next();
  const end = expect(watch.next()).rejects.toMatchObject({ reason: 'ServiceUnavailable' });
  await clock.advance(1_000);
  expect(first.pulses).toBe(0);
  await expireLivenessProbe(first);
  await end;
  await client.get(ConfigMap, map.metadata);
  expect(second.seen).toHaveLength(1);
});

test('the client waits for a slow server that still passes liveness probes', async () => {
  let finish = (): void => {};
  first.handler = (request, response) => {
    if (request.url === '/livez') response.end('ok');
    else finish = () => answers(request, response);
  };
  const answer = client.create(ConfigMap, map);
  await vi.waitFor(() => expect(first.seen).toHaveLength(1), patience);
  await clock.advance(1_000);
  await vi.waitFor(() => expect(first.pulses).toBe(1), patience);
  await clock.advance(1_900);
  finish();
  await answer;
  expect(second.seen).toEqual([]);
});

test('the client waits for its only server through a stall', async () => {
  client.close();
  client = await connected([first.url]);
  const stalled: (() => void)[] = [];
  first.handler = (request, response) => stalled.push(() => answers(request, response));
  const answer = client.create(ConfigMap, map);
  await vi.waitFor(() => expect(first.seen).toHaveLength(1), patience);
  await expireLivenessProbe(first);
  await clock.advance(20_000);
  for (const finish of stalled) finish();
  await expect(answer).resolves.toHaveProperty('by');
});

test('the client fails over from a server that cannot reach its store', async () => {
  first.handler = (_request, response) => response.writeHead(503).end('no store');
  await client.get(ConfigMap, map.metadata);
  expect(second.seen).toHaveLength(1);
  await client.create(ConfigMap, map);
  expect(second.seen).toHaveLength(2);
});

test('the client saves discovered servers to the kubeconfig and replaces a removed server', async () => {
  const third = 'https://127.0.0.1:1';
  second.handler = (request, response) => {
    response.setHeader('gantry-servers', `${second.url} ${third}`);
    answers(request, response);
  };
  await first.stop();
  await client.get(ConfigMap, map.metadata);
  first = await new FakeServer(authority).start();
  const known = await loadConfigFile(path);
  expect(known).toMatchObject({ server: second.url, servers: [second.url, third] });
  expect(JSON.parse(await readFile(path, 'utf8'))).toBeTypeOf('object');
});

test('an invalid server list is rejected with an error that names the field', async () => {
  await writeFile(path, (await readFile(path, 'utf8')).replaceAll('https:', 'ftp:'));
  await expect(loadConfigFile(path)).rejects.toThrow('gantry.dev/servers must be a list of https URLs');
});

test('the error of a server without its store is reported when the others are down', async () => {
  first.handler = (_request, response) => {
    response.writeHead(503, { 'content-type': 'application/json' });
    const status = { kind: 'Status', status: 'Failure', reason: 'ServiceUnavailable', code: 503 };
    response.end(JSON.stringify({ ...status, message: 'etcd has no quorum' }));
  };
  await second.stop();
  await expect(client.get(ConfigMap, map.metadata)).rejects.toThrow('etcd has no quorum');
  const download = async (): Promise<void> => {
    for await (const _chunk of client.stream('/backup'));
  };
  await expect(download()).rejects.toThrow('etcd has no quorum');
});
