/**
 * Tests service account key rotation with the command, two API servers that share a store, and a node with a
 * task.
 */
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { credentialsRecord } from '../../../api/kinds/access/credentials-record.ts';
import { ConfigMap, Secret, ServiceAccount, Task } from '../../../api/kinds/resources.ts';
import { createTokenKey } from '../../../api/server/access/pki.ts';
import type { TokenKeys } from '../../../api/server/access/service-account-tokens.ts';
import { readTokenKeys, writeTokenKeys } from '../../../api/server/access/token-key-files.ts';
import { openMemoryStore } from '../../../api/store/memory-store.ts';
import type { Store } from '../../../api/store/store.ts';
import type { Client } from '../../../client/client.ts';
import { Informer } from '../../../client/informer.ts';
import { until } from '../../../client/testing/until.ts';
import { rotateTokenKeys } from '../../../cluster/credentials/rotate-token-keys.ts';
import { onClock } from '../../../cluster/testing/test-cluster.ts';
import { VirtualClock } from '../../../lib/clock.ts';
import { silentLogger as logger } from '../../../lib/logger.ts';
import { followTokenKeyRotation } from '../../../nodeagent/credentials/follow-rotations.ts';
import { ApiAccess } from '../../../nodeagent/volumes/api-access.ts';
import { addNode, TestServer } from '../../api/server/test-server.ts';
import { ControlPlane } from '../../controllers/control-plane.ts';

const robot = { namespace: 'default', name: 'robot' };
const graceMs = 3000;

let clock: VirtualClock;
let store: Store;
/** The running servers by address. `disks` holds the keys that each server has saved. */
let servers: Map<string, TestServer>;
let disks: Map<string, TokenKeys>;
let client: Client;
let printed: string;
let agent: { stop(): Promise<void> }[];
let tokenOfTask: () => Promise<string>;
let startAgent: () => void;

beforeEach(async () => {
  clock = new VirtualClock();
  store = openMemoryStore({ clock });
  [servers, disks, printed] = [new Map(), new Map(), ''];
  const first = await serve('10.0.0.1');
  await serve('10.0.0.2');
  const plane = ControlPlane.around(first);
  client = plane.client;
  await client.create(ServiceAccount, { metadata: robot });
  await addNode(first, 'n1', { cpu: '1', memory: '1Gi', pods: '10' });
  await first.mergePatch('/api/v1/nodes/n1/status', {
    status: { daemonEndpoints: { kubeletEndpoint: { Port: 10250 } } },
  });
  const containers = [{ name: 'main', command: ['sleep', '100'] }];
  const spec = { nodeName: 'n1', serviceAccountName: 'robot', containers };
  const task = await client.create(Task, { metadata: robot, spec });
  const asNode = plane.clientOfNode('n1');
  const access = new ApiAccess({ client: asNode, server: 'https://api', certificateAuthority: '', clock });
  tokenOfTask = () => access.token({ uid: 'uid', task }, { expirationSeconds: 3600 });
  const scope = {
    namespace: credentialsRecord.namespace,
    fieldSelector: `metadata.name=${credentialsRecord.name}`,
  };
  const informer = new Informer({ client: asNode, resource: ConfigMap, scope, clock, logger }).start();
  const credentials = {
    get current() {
      return informer.cache.list()[0]?.data;
    },
    follow: (handler: (data: Record<string, string>) => void) => void informer.onChange(() => handler({})),
  };
  const loop = followTokenKeyRotation({ node: 'n1', client: asNode, credentials, clock, logger }, access);
  [agent, startAgent] = [[loop, informer], () => void loop.start()];
});
afterEach(async () => {
  for (const part of agent) await onClock(clock, part.stop());
  for (const address of [...servers.keys()]) await end(address);
  await store.close();
});

async function serve(address: string): Promise<TestServer> {
  const tokenKeys = disks.get(address) ?? { signing: createTokenKey() };
  disks.set(address, tokenKeys);
  const saveTokenKeys = async (keys: TokenKeys) => void disks.set(address, keys);
  const server = await TestServer.start({ store, clock, tokenKeys, saveTokenKeys });
  servers.set(address, server);
  server.server.advertise({ address, port: 6443 });
  await clock.advance(0);
  return server;
}

async function end(address: string): Promise<void> {
  await onClock(clock, servers.get(address)!.server.close());
  servers.delete(address);
}

async function tokenFrom(address: string): Promise<string> {
  const path = '/api/v1/namespaces/default/serviceaccounts/robot/token';
  return (await servers.get(address)!.post(path, { spec: {} })).body.status.token;
}

/** Returns the number of running servers that accept the token. */
async function acceptedBy(token: string): Promise<number> {
  const request = { method: 'GET', url: '/api', body: Buffer.alloc(0), signal: new AbortController().signal };
  const headers = { authorization: `Bearer ${token}` };
  const answers = await Promise.all(
    [...servers.values()].map(({ server }) => server.handle({ ...request, headers })),
  );
  return answers.filter(({ status }) => status === 200).length;
}

function rotate(): Promise<number> {
  const write = (text: string): void => void (printed += text);
  const output = { out: write, err: write, isTerminal: false, colours: false };
  return rotateTokenKeys({ client, clock, output, timeoutMs: 2000, skip: [] }, graceMs);
}

it('accepts old tokens until tasks and Secrets have new ones and the grace period is over', async () => {
  startAgent();
  const annotations = { 'kubernetes.io/service-account.name': 'robot' };
  const type = 'kubernetes.io/service-account-token';
  await client.create(Secret, { metadata: { ...robot, annotations }, type });
  const foreign = { namespace: 'default', name: 'foreign' };
  const { data } = await client.create(Secret, {
    metadata: { ...foreign, annotations },
    type,
    data: { token: 'eA==' },
  });
  const tokenOfSecret = async () => atob((await client.get(Secret, robot)).data?.['token'] ?? '');
  const tokens = () => Promise.all([tokenOfTask(), tokenOfSecret(), tokenFrom('10.0.0.2')]);
  const before = await tokens();
  const rotation = rotate();
  await until(clock, () => printed.includes('Secret default/robot has a new token'));
  const after = await tokens();
  expect(await Promise.all([...before, ...after].map(acceptedBy))).toEqual([2, 2, 2, 2, 2, 2]);
  await onClock(clock, rotation);
  expect(await Promise.all([...before, ...after].map(acceptedBy))).toEqual([0, 0, 0, 2, 2, 2]);
  expect((await client.get(Secret, foreign)).data).toEqual(data);
});

it('reports a node that does not complete a phase, and resumes after a server restart', async () => {
  const [old, ofSecond] = [await tokenOfTask(), await tokenFrom('10.0.0.2')];
  await expect(onClock(clock, rotate())).rejects.toThrow(
    'node n1 (not ready) did not complete the rotation phase Reissue',
  );
  const between = await tokenFrom('10.0.0.2');
  await end('10.0.0.2');
  await serve('10.0.0.2');
  expect(await Promise.all([old, ofSecond, between].map(acceptedBy))).toEqual([2, 2, 2]);
  startAgent();
  await onClock(clock, rotate());
  expect(await Promise.all([old, ofSecond, between, await tokenOfTask()].map(acceptedBy))).toEqual([
    0, 0, 2, 2,
  ]);
});

it('retires the key of a server that is down, which gets a new one when it returns', async () => {
  startAgent();
  const old = await tokenFrom('10.0.0.2');
  await end('10.0.0.2');
  await clock.advance(5000);
  expect(await acceptedBy(old)).toBe(1);
  await onClock(clock, rotate());
  expect(await acceptedBy(old)).toBe(0);
  await serve('10.0.0.2');
  expect([await acceptedBy(old), await acceptedBy(await tokenFrom('10.0.0.2'))]).toEqual([0, 2]);
});

it('stores the keys and the rotation number in sa.key and sa.pub', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'gantry-token-keys-'));
  try {
    const signing = createTokenKey();
    await writeFile(join(directory, 'sa.key'), signing);
    expect(await readTokenKeys(directory)).toEqual({ signing, former: '', rotation: 0 });
    await writeTokenKeys(directory, { signing, former: 'public', rotation: 7 });
    const saved = await readTokenKeys(directory);
    expect(saved).toEqual({ signing: `# rotation 7\n${signing}`, former: 'public', rotation: 7 });
    await writeTokenKeys(directory, { ...saved, former: '' });
    expect([await readdir(directory), await readTokenKeys(directory)]).toEqual([
      ['sa.key'],
      { ...saved, former: '' },
    ]);
  } finally {
    await rm(directory, { recursive: true });
  }
});
