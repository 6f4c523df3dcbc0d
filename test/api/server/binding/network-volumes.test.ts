// @module-tag ci
/** Binding tasks whose volumes several nodes can mount, and what those nodes may then read. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { dataTask } from '../../../../controllers/storage/volumes/data-task.ts';
import { stores } from '../../../kit/stores.ts';
import { addNode, nodeUser, TestServer, tasks } from '../test-server.ts';

const claims = '/api/v1/namespaces/default/persistentvolumeclaims';
const volumes = '/api/v1/persistentvolumes';
const nfs = { nfs: { server: 'files.test', path: '/export' } };

async function addMountingNode(server: TestServer, name: string): Promise<void> {
  await addNode(server, name, { cpu: '8', pods: '100' });
  await server.mergePatch(`/api/v1/nodes/${name}`, { metadata: { labels: { rack: name } } });
  await server.mergePatch(`/api/v1/nodes/${name}/status`, {
    status: { volumeTypes: ['nfs', 'csi/disks.test'] },
  });
}

async function addBoundClaim(
  server: TestServer,
  name: string,
  mode: string,
  source: object = nfs,
): Promise<void> {
  const [accessModes, size] = [[mode], { storage: '1Gi' }];
  const spec = { accessModes, resources: { requests: size }, volumeName: name };
  const { body } = await server.post(claims, { metadata: { name }, spec });
  const claimRef = { namespace: 'default', name, uid: body.metadata.uid };
  const volume = { metadata: { name }, spec: { accessModes, capacity: size, claimRef, ...source } };
  expect((await server.post(volumes, volume)).status).toBe(201);
}

const taskWith = (name: string, claimName: string): object => ({
  metadata: { name },
  spec: {
    containers: [{ name: 'main', command: ['true'] }],
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
  },
});

const systemTasks = tasks.replace('/default/', '/kube-system/');
const dataTaskOn = (
  name: string,
  node: string,
  persistentVolume: { name: string; readOnly: boolean },
): object =>
  dataTask({ name, node, purpose: 'test', script: 'true', mounts: { '/source': { persistentVolume } } });

describe('a volume that several nodes can mount', () => {
  let server: TestServer;
  beforeAll(async () => {
    server = await TestServer.start();
    for (const name of ['n1', 'n2']) await addMountingNode(server, name);
    await addNode(server, 'old', { cpu: '8', pods: '100' });
  });
  afterAll(() => server.close());

  /** Creates the task if needed, and returns `bound` or the reason for the refusal. */
  async function bind(name: string, claim: string, node: string): Promise<string> {
    await server.post(tasks, taskWith(name, claim));
    const binding = { metadata: { name }, target: { kind: 'Node', name: node } };
    const { status, body } = await server.post(`${tasks}/${name}/binding`, binding);
    return status === 201 ? 'bound' : body.message;
  }
  const setPhase = (name: string, phase: string) =>
    server.mergePatch(`${tasks}/${name}/status`, { status: { phase } });

  it.each(['ReadWriteMany', 'ReadOnlyMany'])('is used on two nodes with %s', async (accessMode) => {
    const name = accessMode.toLowerCase();
    await addBoundClaim(server, name, accessMode);
    for (const node of ['n1', 'n2']) expect(await bind(`${name}-${node}`, name, node)).toBe('bound');
    const { body } = await server.get(`${tasks}/${name}-n2`);
    expect(body.spec.claimVolumes).toEqual({ [name]: { volumeName: name, accessMode } });
  });

  it('stays on one node with ReadWriteOnce until all its tasks there have ended', async () => {
    await addBoundClaim(server, 'once', 'ReadWriteOnce');
    for (const name of ['first', 'second']) expect(await bind(name, 'once', 'n1')).toBe('bound');
    await setPhase('first', 'Succeeded');
    await setPhase('second', 'Unknown');
    await server.delete(`${tasks}/second`);
    expect(await bind('third', 'once', 'n2')).toContain('in use on node n1 by task default/second');
    await setPhase('second', 'Failed');
    expect(await bind('third', 'once', 'n2')).toBe('bound');
  });

  it('has one task with ReadWriteOncePod', async () => {
    await addBoundClaim(server, 'single', 'ReadWriteOncePod');
    expect(await bind('holder', 'single', 'n1')).toBe('bound');
    for (const node of ['n1', 'n2'])
      expect(await bind('other', 'single', node)).toContain('already in use by task default/holder');
  });

  async function startDataTask(name: string, node: string, volume: string, readOnly = true): Promise<string> {
    const { status, body } = await server.post(
      systemTasks,
      dataTaskOn(name, node, { name: volume, readOnly }),
    );
    return status === 201 ? 'started' : body.message;
  }

  it.each(['ReadWriteOnce', 'ReadWriteOncePod'])(
    'is only read by data tasks, on one node, with %s',
    async (mode) => {
      const name = `read-${mode.toLowerCase()}`;
      await addBoundClaim(server, name, mode);
      expect(await startDataTask(name, 'n1', name, false)).toContain('may only read it');
      expect(await startDataTask(name, 'n1', name)).toBe('started');
      const inUse = `is ${mode} and in use on node n1 by task kube-system/${name}`;
      expect(await startDataTask(`${name}-2`, 'n2', name)).toContain(inUse);
      expect(await bind(name, name, 'n2')).toContain(inUse);
      expect(await bind(name, name, 'n1')).toBe('bound');
      await server.mergePatch(`${systemTasks}/${name}/status`, { status: { phase: 'Succeeded' } });
      expect(await startDataTask(`${name}-2`, 'n2', name)).toContain(`by task default/${name}`);
      expect(await startDataTask(`${name}-2`, 'n1', name)).toBe('started');
    },
  );

  it("counts once against its driver's limit on a node", async () => {
    await addMountingNode(server, 'limited');
    const volumeLimits = [{ type: 'csi/disks.test', count: 1 }];
    await server.mergePatch('/api/v1/nodes/limited/status', { status: { volumeLimits } });
    for (const volumeHandle of ['a', 'b'])
      await addBoundClaim(server, volumeHandle, 'ReadWriteOnce', {
        csi: { driver: 'disks.test', volumeHandle },
      });
    for (const name of ['a-1', 'a-2']) expect(await bind(name, 'a', 'limited')).toBe('bound');
    expect(await bind('b', 'b', 'limited')).toContain('at its limit of 1 for csi/disks.test volumes');
    for (const name of ['a-1', 'a-2']) await setPhase(name, 'Succeeded');
    expect(await bind('b', 'b', 'limited')).toBe('bound');
  });

  it('needs a node within its affinity that supports its type', async () => {
    const matchExpressions = [{ key: 'rack', operator: 'NotIn', values: ['n1'] }];
    const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } };
    await addBoundClaim(server, 'zonal', 'ReadWriteMany', { ...nfs, nodeAffinity });
    expect(await bind('zonal', 'zonal', 'n1')).toContain('whose nodeAffinity excludes the node');
    expect(await bind('zonal', 'zonal', 'old')).toContain('of type nfs, which the node cannot mount');
    expect(await bind('zonal', 'zonal', 'n2')).toBe('bound');
  });

  it('is readable, with its node Secrets, only by a node whose task uses it', async () => {
    const secrets = '/api/v1/namespaces/kube-system/secrets';
    for (const name of ['stage', 'controller']) await server.post(secrets, { metadata: { name } });
    const csi = {
      driver: 'disks.test',
      volumeHandle: 'disk-1',
      nodeStageSecretRef: { namespace: 'kube-system', name: 'stage' },
      controllerPublishSecretRef: { namespace: 'kube-system', name: 'controller' },
    };
    await addBoundClaim(server, 'disk', 'ReadWriteOnce', { csi });
    const paths = [`${volumes}/disk`, `${secrets}/stage`, `${secrets}/controller`];
    const readBy = (node: string): Promise<number[]> =>
      Promise.all(paths.map(async (path) => (await server.get(path, { user: nodeUser(node) })).status));
    expect(await readBy('n1')).toEqual([403, 403, 403]);
    expect(await bind('reader', 'disk', 'n1')).toBe('bound');
    expect(await readBy('n1')).toEqual([200, 200, 403]);
    expect(await readBy('n2')).toEqual([403, 403, 403]);
    const change = { metadata: { finalizers: ['example.com/kept'] } };
    expect((await server.mergePatch(`${volumes}/disk`, change, { user: nodeUser('n1') })).status).toBe(403);
    await setPhase('reader', 'Succeeded');
    expect(await readBy('n1')).toEqual([403, 403, 403]);
  });

  it("cannot be named by a task's author", async () => {
    const claimVolumes = { mine: { volumeName: 'disk', accessMode: 'ReadWriteMany' } };
    const spec = { containers: [{ name: 'main', command: ['true'] }], claimVolumes };
    expect((await server.post(tasks, { metadata: { name: 'forged' }, spec })).status).toBe(422);
    await server.post(tasks, taskWith('edited', 'mine'));
    expect((await server.mergePatch(`${tasks}/edited`, { spec: { claimVolumes } })).status).toBe(422);
  });
});

it.each(stores)('concurrent tasks get a ReadWriteOnce volume on one node, over %s', async (_name, open) => {
  const { store, stop } = await open();
  const nodes = ['a', 'b', 'c'];
  const servers = await Promise.all(nodes.map(() => TestServer.start({ store, batchWrites: true })));
  const first = servers[0]!;
  const names = Array.from({ length: 8 }, (_, n) => `claim-${n}`);
  for (const node of [...nodes, 'd']) await addMountingNode(first, node);
  for (const name of names) {
    await addBoundClaim(first, name, 'ReadWriteOnce');
    for (const node of nodes) await first.post(tasks, taskWith(`${name}-${node}`, name));
  }
  const planFor = (node: string): object => ({
    binds: names.map((name) => ({ namespace: 'default', name: `${name}-${node}`, node })),
  });
  const [reads] = await Promise.all([
    Promise.all(
      names.slice(4).map((name) => first.post(systemTasks, dataTaskOn(name, 'd', { name, readOnly: true }))),
    ),
    ...nodes.map((node, n) => servers[n]!.post('/apis/gantry.dev/v1/plans', planFor(node))),
  ]);
  const read = reads.flatMap(({ status, body }) => (status === 201 ? body.metadata.name : []));
  const { body } = await first.get(tasks);
  const used = body.items.flatMap(({ spec }: { spec: { claimVolumes?: object } }) =>
    Object.keys(spec.claimVolumes ?? {}),
  );
  expect([...used, ...read].sort()).toEqual(names);
  for (const server of servers) await server.server.close();
  await store.close();
  await stop();
});
