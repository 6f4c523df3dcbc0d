// @module-tag ci
/** Runs an API server with a worker process on etcd, and holds a connection to each of the two processes. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { execa } from 'execa';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { names } from '../../../../api/kinds/names.ts';
import { encryptionKeyIdOf } from '../../../../api/meta/encryption-header.ts';
import { storeKey } from '../../../../api/server/objects/keys.ts';
import { openStore } from '../../../../api/store/open-store.ts';
import { connect } from '../../../../client/http-client.ts';
import { rotateTokenKeys } from '../../../../cluster/credentials/rotate-token-keys.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { ApiServerProcess } from '../../../kit/api-server-process.ts';
import { TestEtcd } from '../../../kit/etcd.ts';
import { eventually } from '../../../kit/eventually.ts';

let directory: string;
let etcd: TestEtcd;
let server: ApiServerProcess;
let worker: number;
const team = '/api/v1/namespaces/default';

const sockets = async (...filter: string[]) => (await execa('ss', ['-Htnp', ...filter])).stdout;
const listeners = async () =>
  [...(await sockets('-l', `sport = :${server.port}`)).matchAll(/pid=(\d+)/g)].map(([, pid]) => Number(pid));
const nextWorker = () =>
  eventually('a worker runs', async () =>
    (await listeners()).find((pid) => pid !== server.pid && pid !== worker),
  );

/** Sends one request to the given process, as the administrator or with a token. */
async function ask(pid: number, path: string, { body, token }: { body?: object; token?: string } = {}) {
  const identity = token ? {} : { cert: server.admin.certPem, key: server.admin.keyPem };
  const agent = new Agent({ keepAlive: true, maxSockets: 1, ca: server.authority.certPem, ...identity });
  const send = async (options: object, sent?: string) => {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request({ host: '127.0.0.1', port: server.port, agent, ...options }, resolve)
        .on('error', reject)
        .end(sent);
    });
    const port = response.headers.connection === 'close' ? 0 : response.socket.localPort;
    return { status: response.statusCode, port, text: await text(response) };
  };
  await eventually(`process ${pid} accepts a connection`, async () => {
    agent.destroy();
    // The kernel chooses among the processes that wait for a connection, so keep the other one from waiting.
    const other = pid === worker ? server.pid : worker;
    process.kill(other, 'SIGSTOP');
    const resume = setTimeout(() => process.kill(other, 'SIGCONT'), 100);
    const { port } = await send({ path: '/version' }).finally(() => {
      clearTimeout(resume);
      process.kill(other, 'SIGCONT');
    });
    return (await sockets(`sport = :${server.port} and dport = :${port}`)).includes(`pid=${pid},`);
  });
  const headers = token ? { authorization: `Bearer ${token}` } : {};
  return send({ path, method: body ? 'POST' : 'GET', headers }, JSON.stringify(body)).finally(() =>
    agent.destroy(),
  );
}

async function tokenFromWorker(account: string) {
  const response = await ask(worker, `${team}/serviceaccounts/${account}/token`, { body: { spec: {} } });
  return JSON.parse(response.text).status.token;
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-workers-'));
  etcd = await TestEtcd.start();
  server = await ApiServerProcess.start([
    ...['--store', `etcd://${etcd.endpoint}`, '--processes', '2', '--namespace-write-rate', '100'],
    ...['--audit-log', join(directory, 'audit.log'), '--advertise-address', '127.0.0.1'],
  ]);
  worker = await nextWorker();
});

afterAll(async () => {
  await server?.stop();
  await etcd?.stop();
  rmSync(directory, { recursive: true });
});

it("a worker's write shows in the other process, the audit log and the metrics", async () => {
  expect(await ask(worker, `${team}/configmaps`, { body: { metadata: { name: 'first' } } })).toMatchObject({
    status: 201,
  });
  expect(await ask(server.pid, `${team}/configmaps/first`)).toMatchObject({ status: 200 });
  expect((await ask(worker, '/metrics')).text).toMatch(/apiserver_request_total.*"configmaps".*"POST".* 1$/m);
  await eventually('the write is audited', () =>
    /"create".*"first"/.test(readFileSync(join(directory, 'audit.log'), 'utf8')),
  );
  for (const [path, status] of [
    ['/readyz', 200],
    ['/openapi/v2', 200],
    ['/nothing', 404],
  ] as const)
    expect((await ask(worker, path)).status).toBe(status);
});

it('a worker encrypts Secrets with the newest key', async () => {
  const { id } = JSON.parse((await ask(worker, '/secret-keys', { body: {} })).text);
  await ask(worker, `${team}/secrets`, { body: { metadata: { name: 'login' }, data: { a: 'c2VjcmV0' } } });
  const store = await openStore(`etcd://${etcd.endpoint}`, { clock: systemClock, logger: silentLogger });
  const { kv } = await store.get(storeKey(names.Secret, 'default/login')).finally(() => store.close());
  expect([encryptionKeyIdOf(kv!.value), kv!.version]).toEqual([id, 1]);
  expect((await ask(server.pid, `${team}/secrets/login`)).text).toContain('c2VjcmV0');
});

it('a tenant has the same permissions and one write rate in both processes', async () => {
  await ask(worker, `${team}/serviceaccounts`, { body: { metadata: { name: 'app' } } });
  await ask(worker, '/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings', {
    body: {
      metadata: { name: 'app' },
      roleRef: { kind: 'ClusterRole', name: 'edit' },
      subjects: [{ kind: 'ServiceAccount', name: 'app', namespace: 'default' }],
    },
  });
  const token = await tokenFromWorker('app');
  for (const path of ['/api/v1/namespaces/kube-system/configmaps', '/secret-keys/content', '/metrics'])
    expect(await ask(worker, path, { token })).toMatchObject({ status: 403 });
  const write = (pid: number) =>
    ask(pid, `${team}/configmaps`, {
      token,
      body: { metadata: { generateName: 'a' }, data: { a: 'x'.repeat(90_000) } },
    });
  expect((await write(worker)).status).toBe(201);
  // The primary answers this request after it has heard of the write.
  await ask(worker, '/readyz');
  expect([(await write(server.pid)).status, (await write(worker)).status]).toEqual([429, 429]);
});

it('after a key rotation, both processes refuse the old tokens and accept those of the worker', async () => {
  await ask(worker, `${team}/serviceaccounts`, { body: { metadata: { name: 'robot' } } });
  const statuses = async (token: string) => [
    (await ask(worker, '/api', { token })).status,
    (await ask(server.pid, '/api', { token })).status,
  ];
  const old = await tokenFromWorker('robot');
  expect(await statuses(old)).toEqual([200, 200]);
  const client = connect({
    server: `https://127.0.0.1:${server.port}`,
    namespace: 'default',
    ca: server.authority.certPem,
    clientCertificate: server.admin.certPem,
    clientKey: server.admin.keyPem,
  });
  const output = { out() {}, err() {}, isTerminal: false, colours: false };
  await rotateTokenKeys({ client, clock: systemClock, output, timeoutMs: 60_000, skip: [] }, 0).finally(() =>
    client.close(),
  );
  expect(await statuses(old)).toEqual([401, 401]);
  expect(await statuses(await tokenFromWorker('robot'))).toEqual([200, 200]);
});

it('a killed worker is replaced', async () => {
  process.kill(worker, 'SIGKILL');
  worker = await nextWorker();
  expect((await ask(worker, `${team}/secrets/login`)).text).toContain('c2VjcmV0');
});

it('even a frozen worker frees the port when the primary is killed', async () => {
  process.kill(worker, 'SIGSTOP');
  process.kill(server.pid, 'SIGKILL');
  await eventually('the port is free', async () => !server.alive && (await listeners()).length === 0);
});
