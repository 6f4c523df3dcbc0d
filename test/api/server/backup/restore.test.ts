// @module-tag ci
/** Backup and restore of a running cluster, into the same cluster and into a new one. */
import { afterEach, expect, it } from 'vitest';
import { artifactsFinalizer, names } from '../../../../api/kinds/names.ts';
import { localVolume } from '../../../../api/kinds/storage/local-volume.ts';
import { isUnconfirmed } from '../../../../api/kinds/storage/volume-names.ts';
import type { RestoreChange } from '../../../../api/meta/restore-report.ts';
import { storedNow } from '../../../../api/server/backup/restore.ts';
import { storeKey } from '../../../../api/server/objects/keys.ts';
import { componentNames } from '../../../../api/server/user.ts';
import { openMemoryStore } from '../../../../api/store/memory-store.ts';
import { openStore } from '../../../../api/store/open-store.ts';
import type { Store } from '../../../../api/store/store.ts';
import { isReplacement, replacementVolume } from '../../../../controllers/storage/volumes/claim-switch.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { silentLogger } from '../../../../lib/logger.ts';
import { seededRandom } from '../../../../lib/random.ts';
import { TestEtcd } from '../../../kit/etcd.ts';
import { eventually } from '../../../kit/eventually.ts';
import { cronTabDefinition, cronTabs, define, definitions } from '../reconcilers/crontab.ts';
import { nodeUser, storedForm, TestServer, take } from '../test-server.ts';

const core = '/api/v1/namespaces/default';
const gantry = '/apis/gantry.dev/v1/namespaces/default';
const servers: TestServer[] = [];

/** Starts a server. `seed` determines the uids that it generates. */
async function start(seed = 7, store?: Store): Promise<TestServer> {
  const server = await TestServer.start({ random: seededRandom(seed), ...(store ? { store } : {}) });
  servers.push(server);
  return server;
}

afterEach(async () => {
  for (const server of servers.splice(0)) await server.close();
});

async function backupOf(server: TestServer): Promise<Buffer> {
  const { status, body } = await server.server.handle({
    method: 'GET',
    url: '/backup',
    headers: {},
    body: Buffer.alloc(0),
    user: { name: 'admin', groups: ['system:masters'] },
    signal: new AbortController().signal,
  });
  expect(status).toBe(200);
  const chunks: Buffer[] = [];
  for await (const chunk of body as AsyncIterable<Buffer>) chunks.push(chunk);
  return Buffer.concat(chunks);
}

const settings = (name: string, text: string) => ({ metadata: { name }, data: { text } });
const job = (name: string) => ({
  metadata: { name },
  spec: { type: 'Service', template: { spec: { containers: [{ name: 'main', command: ['ls'] }] } } },
});

/** Creates a task and binds it to node n1, as a controller and the scheduler would. */
async function runTask(server: TestServer, name: string, of?: { name: string; uid: string }): Promise<void> {
  const ownerReferences = of && [{ apiVersion: 'gantry.dev/v1', kind: 'Job', controller: true, ...of }];
  const spec = { containers: [{ name: 'main', command: ['ls'] }] };
  const made = await server.post(`${gantry}/tasks`, { metadata: { name, ownerReferences }, spec });
  expect(made.status).toBe(201);
  const bound = await server.post(`${gantry}/tasks/${name}/binding`, { target: { name: 'n1' } });
  expect(bound.status).toBe(201);
}

async function addNode(server: TestServer): Promise<void> {
  const node = {
    metadata: { name: 'n1' },
    status: { allocatable: { cpu: '4', memory: '4Gi', pods: '100' } },
  };
  await server.post('/api/v1/nodes', node, { user: nodeUser('n1') });
  const patched = await server.mergePatch('/api/v1/nodes/n1/status', { status: node.status });
  expect(patched.status).toBe(200);
}

it('a restore recreates deleted objects, reverts changed ones and deletes newer ones', async () => {
  const server = await start();
  await server.post(`${core}/configmaps`, settings('kept', 'old'));
  await server.post(`${core}/configmaps`, settings('deleted', 'old'));
  const backup = await backupOf(server);
  await server.mergePatch(`${core}/configmaps/kept`, { data: { text: 'new' } });
  await server.delete(`${core}/configmaps/deleted`);
  await server.post(`${core}/configmaps`, settings('late', 'new'));
  const changes = [
    { effect: 'change', kind: 'ConfigMap', namespace: 'default', name: 'kept' },
    { effect: 'remove', kind: 'ConfigMap', namespace: 'default', name: 'late' },
    { effect: 'put back', kind: 'ConfigMap', namespace: 'default', name: 'deleted' },
  ];
  expect((await server.post('/restore?dryRun=All', backup)).body.changes).toEqual(changes);
  expect((await server.get(`${core}/configmaps/late`)).status).toBe(200);

  expect((await server.post('/restore', backup)).body.changes).toEqual(changes);
  expect((await server.get(`${core}/configmaps/kept`)).body.data).toEqual({ text: 'old' });
  expect((await server.get(`${core}/configmaps/deleted`)).body.data).toEqual({ text: 'old' });
  expect((await server.get(`${core}/configmaps/late`)).status).toBe(404);
  expect((await server.post('/restore', backup)).body.changes).toEqual([]);
});

it('a restore keeps the tasks of a restored job and terminates those of a deleted job', async () => {
  const server = await start();
  await addNode(server);
  const { body: web } = await server.post(`${gantry}/jobs`, job('web'));
  const backup = await backupOf(server);
  await server.mergePatch(`${gantry}/jobs/web`, { spec: { replicas: 5 } });
  await runTask(server, 'web-0-0', web.metadata);
  const { body: late } = await server.post(`${gantry}/jobs`, job('late'));
  await runTask(server, 'late-0-0', late.metadata);

  await server.post('/restore', backup);
  const { body: restored } = await server.get(`${gantry}/jobs/web`);
  expect(restored.spec.replicas).toBe(1);
  expect(restored.metadata.generation).toBe(3);
  expect((await server.get(`${gantry}/tasks/web-0-0`)).body.metadata.deletionTimestamp).toBeUndefined();
  expect((await server.get(`${gantry}/tasks/late-0-0`)).body.metadata.deletionTimestamp).toBeDefined();
  expect((await server.get(`${gantry}/jobs/late`)).status).toBe(404);
});

it('a restore keeps newer claims, because they hold data', async () => {
  const server = await start();
  const backup = await backupOf(server);
  await server.post('/api/v1/namespaces', { metadata: { name: 'shop' } });
  const claim = {
    metadata: { name: 'data' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  };
  await server.post('/api/v1/namespaces/shop/persistentvolumeclaims', claim);
  await server.post('/api/v1/namespaces/shop/configmaps', settings('late', 'new'));
  await server.post('/restore', backup);
  expect((await server.get('/api/v1/namespaces/shop/persistentvolumeclaims/data')).status).toBe(200);
  expect((await server.get('/api/v1/namespaces/shop')).status).toBe(200);
  expect((await server.get('/api/v1/namespaces/shop/configmaps/late')).status).toBe(404);
});

it('a restore does not make a maintenance update nodes again', async () => {
  const server = await start();
  const path = '/apis/gantry.dev/v1/nodemaintenances';
  for (const name of ['kept', 'deleted'])
    await server.post(path, { metadata: { name }, spec: { update: { command: ['true'] } } });
  const backup = await backupOf(server);
  await server.mergePatch(`${path}/kept`, { spec: { round: 2 } });
  await server.delete(`${path}/deleted`);
  await server.mergePatch(`${path}/deleted`, { metadata: { finalizers: null } });
  expect((await server.post('/restore', backup)).body.changes).toEqual([]);
  expect((await server.get(path)).body.items).toMatchObject([{ spec: { round: 2 } }]);
});

const claimSpec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };

it('a restore detaches a claim from a job that it deletes, so that the garbage collector keeps the claim', async () => {
  const server = await start();
  const { body: early } = await server.post(`${gantry}/jobs`, job('early'));
  const backup = await backupOf(server);
  const { body: late } = await server.post(`${gantry}/jobs`, job('late'));
  for (const { name, uid } of [early.metadata, late.metadata]) {
    const ownerReferences = [{ apiVersion: 'gantry.dev/v1', kind: 'Job', name, uid, controller: true }];
    await server.post(`${core}/persistentvolumeclaims`, {
      metadata: { name, ownerReferences },
      spec: claimSpec,
    });
  }
  await server.post('/restore', backup);
  const ownersOf = async (name: string) =>
    (await server.get(`${core}/persistentvolumeclaims/${name}`)).body.metadata.ownerReferences;
  expect(await ownersOf('early')).toHaveLength(1);
  expect(await ownersOf('late')).toBeUndefined();
  expect((await server.post('/restore', backup)).body.changes).toEqual([]);
});

it('a restore does not delete a namespace with claims because its predecessor was terminating in the backup', async () => {
  const server = await start();
  const shop = '/api/v1/namespaces/shop';
  await server.post('/api/v1/namespaces', { metadata: { name: 'shop' } });
  await server.delete(shop);
  const backup = await backupOf(server);
  const key = storeKey(names.Namespace, 'shop');
  await server.store.transact({ compares: [], operations: [{ type: 'delete', key }] });
  expect((await server.get(shop)).status).toBe(404);
  await server.post('/api/v1/namespaces', { metadata: { name: 'shop' } });
  await server.get(shop);
  await server.post(`${shop}/persistentvolumeclaims`, { metadata: { name: 'data' }, spec: claimSpec });
  await server.post('/restore', backup);
  const { body } = await server.get(shop);
  expect([body.metadata.deletionTimestamp, body.status.phase]).toEqual([undefined, 'Active']);
});

it.each([
  ['an earlier restore has cancelled its deletion', false],
  ['it is in another cluster', true],
])('a namespace that was terminating in the backup keeps its claims if %s', async (_why, isNew) => {
  const shop = '/api/v1/namespaces/shop';
  const fill = async (server: TestServer, name: string): Promise<void> => {
    await server.post('/api/v1/namespaces', { metadata: { name: 'shop' } });
    await server.post(`${shop}/persistentvolumeclaims`, {
      metadata: { name, finalizers: ['example.com/hold'] },
      spec: claimSpec,
    });
  };
  const old = await start();
  await fill(old, 'data');
  const earlier = await backupOf(old);
  await old.delete(shop);
  await old.delete(`${shop}/persistentvolumeclaims/data`);
  const backup = await backupOf(old);
  const server = isNew ? await start(8) : old;
  await (isNew ? fill(server, 'own') : server.post('/restore', earlier));
  expect((await server.post('/restore', backup)).status).toBe(200);
  const { body } = await server.get(shop);
  expect([body.metadata.deletionTimestamp, body.status.phase]).toEqual([undefined, 'Active']);
  const { items } = (await server.get(`${shop}/persistentvolumeclaims`)).body;
  expect([items.length, items[0].metadata.deletionTimestamp]).toEqual([1, undefined]);
  expect((await server.post('/restore', backup)).body.changes).toEqual([]);
});

it('a restore returns a Service its cluster IP and marks that address as allocated', async () => {
  const server = await start();
  const service = (name: string) => ({ metadata: { name }, spec: { ports: [{ port: 80 }] } });
  const { body: web } = await server.post(`${core}/services`, service('web'));
  const backup = await backupOf(server);
  await server.delete(`${core}/services/web`);
  const { clusterIP } = web.spec;
  await server.post(`${core}/services`, { ...service('late'), spec: { ...service('').spec, clusterIP } });
  await server.post('/restore', backup);
  expect((await server.get(`${core}/services/web`)).body.spec.clusterIP).toBe(clusterIP);
  const taken = await server.post(`${core}/services`, {
    ...service('next'),
    spec: { ...service('').spec, clusterIP },
  });
  expect(taken.status).toBe(422);
});

it('a restore populates a new cluster, including the node bindings of tasks', async () => {
  const old = await start();
  await addNode(old);
  const { body: web } = await old.post(`${gantry}/jobs`, job('web'));
  await runTask(old, 'web-0-0', web.metadata);
  const backup = await backupOf(old);

  const fresh = await start(8);
  await addNode(fresh);
  await fresh.post(`${core}/configmaps`, settings('own', ''));
  await fresh.post('/restore', backup);
  const { body: task } = await fresh.get(`${gantry}/tasks/web-0-0`);
  expect(task.spec.nodeName).toBe('n1');
  expect((await fresh.get('/api/v1/namespaces/kube-system')).body.metadata.uid).toBe(
    (await old.get('/api/v1/namespaces/kube-system')).body.metadata.uid,
  );
  expect((await fresh.get(`${core}/configmaps/own`)).status).toBe(404);
  expect((await fresh.post('/restore', backup)).body.changes).toEqual([]);
});

it('the preview for a new cluster omits objects with the same content, unless others depend on them', async () => {
  const [old, fresh] = [await start(), await start(8)];
  for (const [server, text] of [
    [old, 'old'],
    [fresh, 'new'],
  ] as const) {
    await addNode(server);
    await server.post(`${core}/configmaps`, settings('same', ''));
    await server.post(`${core}/configmaps`, settings('other', text));
    await runTask(server, 'web-0-0', (await server.post(`${gantry}/jobs`, job('web'))).body.metadata);
  }
  const { changes } = (await fresh.post('/restore', await backupOf(old))).body;
  const listed = changes.map(({ kind, name }: RestoreChange) => `${kind}/${name}`);
  expect(listed).toEqual(expect.arrayContaining(['ConfigMap/other', 'Job/web', 'Namespace/kube-system']));
  expect(listed.filter((one: string) => /^(ConfigMap\/same|ClusterRole|PriorityClass)/.test(one))).toEqual(
    [],
  );
  const uidIn = async (server: TestServer) => (await server.get(`${core}/configmaps/same`)).body.metadata.uid;
  expect(await uidIn(fresh)).toBe(await uidIn(old));
});

it('a restore copies object history to a new cluster in order, and does not duplicate it in the same cluster', async () => {
  const old = await start();
  await old.post(`${core}/configmaps`, settings('app', 'one'));
  for (const text of ['two', 'three']) await old.mergePatch(`${core}/configmaps/app`, { data: { text } });
  const backup = await backupOf(old);
  const past = async (server: TestServer): Promise<(string | undefined)[]> =>
    (await server.get(`${core}/configmaps/app?versions=true`)).body.items.map(
      ({ before }: { before?: { data: { text: string } } }) => before?.data.text,
    );
  expect(await past(old)).toEqual(['two', 'one', undefined]);
  await old.post('/restore', backup);
  expect(await past(old)).toEqual(['two', 'one', undefined]);
  const next = await start(8);
  await next.post('/restore', backup);
  expect(await past(next)).toEqual(['two', 'one', undefined]);
});

it('a restore into etcd stays within its transaction size limit', async () => {
  const old = await start();
  for (let at = 0; at < 150; at++) await old.post(`${core}/configmaps`, settings(`many-${at}`, 'old'));
  const backup = await backupOf(old);
  const etcd = await TestEtcd.start();
  const store = await openStore(`etcd://${etcd.endpoint}`, { clock: systemClock, logger: silentLogger });
  const fresh = await start(8, store);
  await fresh.post('/restore', backup);
  expect((await fresh.get(`${core}/configmaps`)).body.items).toHaveLength(150);
  expect((await fresh.post('/restore', await backupOf(fresh))).body.changes).toEqual([]);
  await fresh.close();
  servers.splice(servers.indexOf(fresh), 1);
  await etcd.stop();
});

it('a restore leaves the token keys that API servers share untouched', async () => {
  const server = await start();
  const backup = await backupOf(server);
  const key = '/registry/tokenkeys/10.0.0.1:6443';
  const operation = { type: 'put', key, value: Buffer.from('{}') } as const;
  await server.store.transact({ compares: [], operations: [operation] });
  await server.post('/restore', backup);
  expect((await server.store.get(key)).kv).toBeDefined();
});

it('a restore ends watches and expires all earlier resource versions', async () => {
  const server = await start();
  await server.post(`${core}/configmaps`, settings('a', 'old'));
  const backup = await backupOf(server);
  const { body: list } = await server.get(`${core}/configmaps`);
  const version = list.metadata.resourceVersion;
  const watch = `${core}/configmaps?watch=true&resourceVersion=${version}`;
  const seen = take(server.watch(watch), 10);
  await server.post(`${core}/configmaps`, settings('b', 'new'));
  await server.post('/restore', backup);
  expect((await seen).at(-1)).toMatchObject({ type: 'ERROR', object: { code: 410 } });
  expect(await take(server.watch(watch), 1)).toMatchObject([{ object: { code: 410 } }]);
});

it('a server responds with 503 while another server restores a backup', async () => {
  const server = await start();
  const key = '/registry/restoring';
  const statusOf = async () => (await server.get(`${core}/configmaps`)).status;
  await server.store.transact({
    compares: [],
    operations: [{ type: 'put', key, value: Buffer.from('{}') }],
  });
  await eventually('requests are refused', async () => (await statusOf()) === 503);
  await server.store.transact({ compares: [], operations: [{ type: 'delete', key }] });
  await eventually('requests are answered', async () => (await statusOf()) === 200);
});

it('a restore rejects an invalid or truncated backup before it changes anything', async () => {
  const server = await start();
  const backup = await backupOf(server);
  await server.post(`${core}/configmaps`, settings('late', 'new'));
  const messages: string[] = [];
  for (const file of [Buffer.alloc(0), Buffer.from('kind: Job'), backup.subarray(0, -30)]) {
    const { status, body } = await server.post('/restore', file);
    expect(status).toBe(400);
    messages.push(body.message);
  }
  expect(messages).toEqual([
    'the file is not a valid backup: it was not written by gantry backup',
    'the file is not a valid backup: it was not written by gantry backup',
    'the file is not a valid backup: it is truncated',
  ]);
  expect((await server.get(`${core}/configmaps/late`)).status).toBe(200);
});

it('only administrators may back up or restore, because a backup contains all Secrets', async () => {
  const server = await start();
  const user = { name: 'eve', groups: ['system:authenticated'] };
  expect((await server.get('/backup', { user })).status).toBe(403);
  for (const path of ['/restore', '/restore-namespace?name=default'])
    expect((await server.post(path, Buffer.alloc(0), { user })).status).toBe(403);
});

it.each([
  ['the same cluster', false],
  ['a new cluster', true],
])('a restore into %s keeps the records of the current machines', async (_where, isNew) => {
  const system = '/api/v1/namespaces/kube-system';
  const records = [
    [`${system}/configmaps`, 'gantry-store'],
    [`${system}/configmaps`, 'extension-apiserver-authentication'],
    [`${system}/configmaps`, 'removed-node-n1'],
    ['/api/v1/namespaces/kube-public/configmaps', 'cluster-info'],
  ] as const;
  const old = await start();
  for (const [path, name] of records) await old.post(path, settings(name, 'old'));
  await old.post(`${system}/configmaps`, settings('removed-node-n2', 'old'));
  await old.post(`${system}/secrets`, { metadata: { name: 'bootstrap-token-before' } });
  const backup = await backupOf(old);
  const server = isNew ? await start(8) : old;
  for (const [path, name] of records) {
    await server.delete(`${path}/${name}`);
    await server.post(path, settings(name, 'new'));
  }
  await server.delete(`${system}/secrets/bootstrap-token-before`);
  await server.post(`${system}/secrets`, { metadata: { name: 'bootstrap-token-after1' } });
  await server.post(`${system}/configmaps`, settings('removed-node-n3', 'new'));

  expect((await server.post('/restore', backup)).status).toBe(200);
  for (const [path, name] of records)
    expect((await server.get(`${path}/${name}`)).body.data, name).toEqual({ text: 'new' });
  expect((await server.get(`${system}/secrets/bootstrap-token-before`)).status).toBe(404);
  expect((await server.get(`${system}/secrets/bootstrap-token-after1`)).status).toBe(200);
  for (const node of ['n2', 'n3'])
    expect((await server.get(`${system}/configmaps/removed-node-${node}`)).status).toBe(200);
});

it('a new cluster counts restored nodes, tasks and volumes as unknown, and repeats no work on volumes', async () => {
  const old = await start();
  await addNode(old);
  const ready = [{ type: 'Ready', status: 'True' }];
  await old.mergePatch('/api/v1/nodes/n1/status', { status: { conditions: ready } });
  const { body: web } = await old.post(`${gantry}/jobs`, job('web'));
  await runTask(old, 'web-0-0', web.metadata);
  await old.mergePatch(`${gantry}/tasks/web-0-0/status`, { status: { phase: 'Running', conditions: ready } });
  await old.mergePatch(`${gantry}/jobs/web/status`, { status: { observedGeneration: 1 } });
  const { body: claim } = await old.post(`${core}/persistentvolumeclaims`, {
    metadata: { name: 'data' },
    spec: claimSpec,
  });
  const place = { node: 'n1', directory: '/volumes' };
  for (const volume of [
    localVolume(claim, { reclaimPolicy: 'Delete' }, place),
    replacementVolume(claim, { name: 'moved', ...place }),
  ])
    expect((await old.post('/api/v1/persistentvolumes', volume)).status).toBe(201);
  const move = await old.post(`${gantry}/volumemoves`, {
    metadata: { name: 'data' },
    spec: { claimName: 'data' },
  });
  expect(move.status).toBe(201);
  const backup = await backupOf(old);

  const fresh = await start(8);
  await fresh.post('/restore', backup);
  const read = async (path: string) => (await fresh.get(path, storedForm)).body;
  const unknown = expect.arrayContaining([expect.objectContaining({ type: 'Ready', status: 'Unknown' })]);
  expect((await read('/api/v1/nodes/n1')).status.conditions).toEqual(unknown);
  const task = await read(`${gantry}/tasks/web-0-0`);
  expect([task.metadata.deletionTimestamp, task.status]).toMatchObject([
    undefined,
    { phase: 'Unknown', conditions: unknown },
  ]);
  expect(await read(`${gantry}/jobs/web`)).toMatchObject({
    metadata: { generation: 1 },
    status: { observedGeneration: 0 },
  });
  const { items: volumes } = await read('/api/v1/persistentvolumes');
  expect(volumes.map(isUnconfirmed)).toEqual([true, true]);
  expect([volumes[0].spec.persistentVolumeReclaimPolicy, isReplacement(volumes[0])]).toEqual([
    'Retain',
    false,
  ]);
  expect((await read(`${gantry}/volumemoves`)).items).toEqual([]);
  expect((await fresh.post('/restore', backup)).body.changes).toEqual([]);
});

it('a restore into a new cluster keeps the claims that this cluster has', async () => {
  const backup = await backupOf(await start());
  const fresh = await start(8);
  await fresh.post('/api/v1/namespaces', { metadata: { name: 'shop' } });
  const path = '/api/v1/namespaces/shop/persistentvolumeclaims';
  await fresh.post(path, { metadata: { name: 'data' }, spec: claimSpec });
  expect((await fresh.post('/restore', backup)).body.exceptions).toMatchObject([
    { effect: 'keep', name: 'data' },
  ]);
  expect((await fresh.get(`${path}/data`)).status).toBe(200);
  expect((await fresh.get('/api/v1/namespaces/shop')).status).toBe(200);
});

it('a restore into a cluster with another Service range warns, and moves the Services into that range', async () => {
  const old = await start();
  await old.post(`${core}/services`, { metadata: { name: 'web' }, spec: { ports: [{ port: 80 }] } });
  const backup = await backupOf(old);
  const fresh = await TestServer.start({ random: seededRandom(8), serviceCidr: '10.200.0.0/24' });
  servers.push(fresh);
  const { warnings } = (await fresh.post('/restore', backup)).body;
  expect(warnings).toEqual([
    expect.stringContaining('range 10.96.0.0/16, but this cluster has 10.200.0.0/24'),
  ]);
  const { clusterIP } = (await fresh.get(`${core}/services/web`)).body.spec;
  expect(clusterIP).toMatch(/^10\.200\.0\./);
  const taken = await fresh.post(`${core}/services`, {
    metadata: { name: 'next' },
    spec: { clusterIP, ports: [{ port: 80 }] },
  });
  expect(taken.status).toBe(422);
  expect((await fresh.post('/restore', backup)).body.changes).toEqual([]);
});

it('the restore of a namespace takes no address or port from a Service of another', async () => {
  const server = await start();
  const service = (spec: object) => ({
    metadata: { name: 'web' },
    spec: { type: 'NodePort', ports: [{ port: 80 }], ...spec },
  });
  const { body: own } = await server.post(`${core}/services`, service({}));
  const backup = await backupOf(server);
  await server.delete(`${core}/services/web`);
  const { clusterIP, ports } = own.spec;
  const others = '/api/v1/namespaces/kube-public/services';
  await server.post(others, service({ clusterIP, ports }));
  const path = '/restore-namespace?name=default';
  expect((await server.post(path, backup)).body.message).toContain(
    `needs the node port ${ports[0].nodePort}`,
  );
  await server.delete(`${others}/web`);
  await server.post(others, service({ clusterIP }));
  expect((await server.post(path, backup)).body.changes).toMatchObject([
    { detail: expect.stringContaining('its cluster IP becomes') },
  ]);
  expect((await server.get(`${core}/services/web`)).body.spec.clusterIP).not.toBe(clusterIP);
  expect((await server.get(`${others}/web`)).body.spec.clusterIP).toBe(clusterIP);
  expect((await server.post(path, backup)).body.changes).toEqual([]);
});

it('a restore keeps stored images, the settings of shared storage and the artifacts of the workflows that it removes', async () => {
  const server = await start();
  const [images, shared] = [`${gantry}/storedimages`, '/api/v1/namespaces/kube-system/configmaps'];
  await server.post(shared, settings('shared-storage', 'old'));
  const backup = await backupOf(server);
  await server.mergePatch(`${shared}/shared-storage`, { data: { text: 'new' } });
  await server.post(images, { metadata: { name: 'shop' }, repository: 'shop' });
  const steps = [{ name: 'one', job: { template: job('').spec.template } }];
  const workflow = await server.post(`${gantry}/workflows`, {
    metadata: { name: 'late', finalizers: [artifactsFinalizer] },
    spec: { steps },
  });
  expect(workflow.status, workflow.body.message).toBe(201);
  expect((await server.post('/restore', backup)).body.changes).toMatchObject([
    { name: 'late', detail: 'its artifacts stay in their store' },
  ]);
  expect((await server.get(`${gantry}/workflows/late`)).status).toBe(404);
  expect((await server.get(`${images}/shop`)).status).toBe(200);
  expect((await server.get(`${shared}/shared-storage`)).body.data).toEqual({ text: 'new' });
});

it('a restore keeps the present TTL and history limit where the earlier ones would delete artifacts', async () => {
  const server = await start();
  const steps = [{ name: 'one', job: { template: job('').spec.template } }];
  const create = async (path: string, metadata: object, spec: object) => {
    const { status, body } = await server.post(`${gantry}/${path}`, { metadata, spec });
    expect(status, body.message).toBe(201);
    return body.metadata;
  };
  const finalizers = [artifactsFinalizer];
  const schedule = { schedule: '0 3 * * *', workflowSpec: { steps } };
  const { uid } = await create(
    'cronworkflows',
    { name: 'nightly' },
    { ...schedule, failedJobsHistoryLimit: 0 },
  );
  const owner = { apiVersion: 'gantry.dev/v1', kind: 'CronWorkflow', name: 'nightly', uid, controller: true };
  const expiring = { steps, ttlSecondsAfterFinished: 60 };
  await create('workflows', { name: 'files', finalizers, ownerReferences: [owner] }, expiring);
  await create('workflows', { name: 'plain' }, expiring);
  const backup = await backupOf(server);
  const changed = { spec: { failedJobsHistoryLimit: 5, schedule: '0 4 * * *' } };
  await server.mergePatch(`${gantry}/cronworkflows/nightly`, changed);
  for (const name of ['files', 'plain'])
    await server.mergePatch(`${gantry}/workflows/${name}`, { spec: { ttlSecondsAfterFinished: null } });

  const { exceptions, changes } = (await server.post('/restore', backup)).body;
  expect(exceptions).toMatchObject([
    { name: 'nightly', detail: expect.stringContaining('spec.failedJobsHistoryLimit stays') },
    { name: 'files', detail: expect.stringContaining('spec.ttlSecondsAfterFinished stays') },
  ]);
  expect(changes).toMatchObject([
    { name: 'nightly' },
    { name: 'plain', detail: expect.stringContaining('sooner') },
  ]);
  const specOf = async (path: string) => (await server.get(`${gantry}/${path}`)).body.spec;
  expect(await specOf('cronworkflows/nightly')).toMatchObject({
    schedule: '0 3 * * *',
    failedJobsHistoryLimit: 5,
  });
  expect(await specOf('workflows/files')).not.toHaveProperty('ttlSecondsAfterFinished');
  expect(await specOf('workflows/plain')).toHaveProperty('ttlSecondsAfterFinished', 60);
});

it('a restore that is interrupted after any write protects the claims when it is repeated', async () => {
  for (let allowed = 1; allowed <= 3; allowed++) {
    const server = await start();
    const backup = await backupOf(server);
    const { name, uid } = (await server.post(`${gantry}/jobs`, job('late'))).body.metadata;
    const ownerReferences = [{ apiVersion: 'gantry.dev/v1', kind: 'Job', name, uid }];
    await server.post(`${core}/persistentvolumeclaims`, {
      metadata: { name, ownerReferences },
      spec: claimSpec,
    });
    const transact = server.store.transact.bind(server.store);
    let writes = 0;
    server.store.transact = (request) =>
      ++writes > allowed ? Promise.reject(new Error('killed')) : transact(request);
    await server.post('/restore', backup);
    server.store.transact = transact;
    const isOwned = async () =>
      (await server.get(`${core}/persistentvolumeclaims/late`)).body.metadata.ownerReferences !== undefined;
    const hasOwner = async () => (await server.get(`${gantry}/jobs/late`)).status === 200;
    expect([await isOwned(), await hasOwner()]).toEqual([allowed < 2, allowed < 3]);
    await server.post('/restore', backup);
    expect([await isOwned(), await hasOwner()]).toEqual([false, false]);
  }
});

it('a restore plans again for an object that a request in flight changes, and writes the others', async () => {
  const server = await start();
  const backup = await backupOf(server);
  await server.post('/api/v1/namespaces', { metadata: { name: 'shop' } });
  await server.post(`${core}/configmaps`, settings('late', 'new'));
  const { store } = server;
  const transact = store.transact.bind(store);
  const key = storeKey(names.Namespace, 'shop');
  store.transact = async (request) => {
    if (request.operations.some((one) => one.key === key)) {
      store.transact = transact;
      const metadata = { namespace: 'shop', name: 'data', uid: 'claim' };
      const claim = {
        apiVersion: 'v1',
        kind: 'PersistentVolumeClaim',
        metadata,
        spec: claimSpec,
        status: {},
      };
      const claimKey = storeKey(names.PersistentVolumeClaim, 'shop/data');
      await transact({
        compares: [],
        operations: [
          { type: 'put', key, value: (await store.get(key)).kv!.value },
          { type: 'put', key: claimKey, value: Buffer.from(JSON.stringify(claim)) },
        ],
      });
    }
    return transact(request);
  };
  expect((await server.post('/restore', backup)).status).toBe(200);
  expect((await server.get('/api/v1/namespaces/shop')).body.status.phase).toBe('Active');
  expect((await server.get(`${core}/configmaps/late`)).status).toBe(404);
});

/** Starts a deletion of 100 objects, and restores a backup while the store delays the first of its writes. */
async function restoreDuring(server: TestServer, path: string, deleteAll: () => Promise<unknown>) {
  for (let at = 0; at < 100; at++)
    expect((await server.post(path, { metadata: { name: `item-${at}` } })).status).toBe(201);
  const backup = await backupOf(server);
  const { store } = server;
  const transact = store.transact.bind(store);
  const [started, restored] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  store.transact = async (request) => {
    if (request.operations.some(({ type, key }) => type === 'delete' && key.includes('/item-'))) {
      started.resolve();
      await restored.promise;
    }
    return transact(request);
  };
  const deletion = deleteAll();
  await Promise.race([started.promise, deletion.then(() => started.promise)]);
  expect((await server.post('/restore', backup)).status).toBe(200);
  restored.resolve();
  await deletion;
}

/** The server sends 32 deletions at a time, and cannot take back those that the store has. */
const notYetDeleted = 100 - 32;

it("a restore ends the deletion of a namespace's objects", async () => {
  const server = await start();
  await server.post('/api/v1/namespaces', { metadata: { name: 'shop' } });
  const path = '/api/v1/namespaces/shop/configmaps';
  await restoreDuring(server, path, async () => {
    await server.delete('/api/v1/namespaces/shop');
    const user = { name: componentNames.controllers, groups: ['system:authenticated'] };
    expect((await server.delete(path, undefined, { user })).status).toBe(409);
  });
  expect((await server.get(path)).body.items.length).toBeGreaterThanOrEqual(notYetDeleted);
});

it("a restore ends the deletion of a CustomResourceDefinition's objects", async () => {
  const server = await start();
  await define(server, cronTabDefinition());
  await restoreDuring(server, cronTabs, () => server.delete(`${definitions}/crontabs.stable.example.com`));
  // The server establishes another definition only after its pass over the first one.
  await define(server, {
    ...cronTabDefinition({}, { group: 'example.com' }),
    metadata: { name: 'crontabs.example.com' },
  });
  expect((await server.get(cronTabs)).body.items.length).toBeGreaterThanOrEqual(notYetDeleted);
});

it('a backup contains every page of a large store', async () => {
  const store = openMemoryStore({ clock: systemClock, logger: silentLogger });
  const keys = Array.from({ length: 5001 }, (_, at) => storeKey(names.ConfigMap, `default/${10_000 + at}`));
  const value = Buffer.from('{}');
  await store.transact({ compares: [], operations: keys.map((key) => ({ type: 'put', key, value })) });
  const found: string[] = [];
  for await (const { key } of (await storedNow(store)).entries) found.push(key);
  await store.close();
  expect(found).toEqual(keys);
});
