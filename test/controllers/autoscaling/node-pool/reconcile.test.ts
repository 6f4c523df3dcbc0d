// @module-tag ci
/** Tests node pools against the real API server, with all controllers and real programs as providers. */
import { chmod, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Job, Node, NodePool, PersistentVolume, Secret } from '../../../../api/kinds/resources.ts';
import { affinityTo } from '../../../../api/kinds/storage/volume-names.ts';
import { eventually } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

let plane: ControlPlane;
let directory: string;

beforeEach(async () => {
  plane = await ControlPlane.start();
  directory = await mkdtemp(join(tmpdir(), 'machines-'));
});
afterEach(async () => {
  await plane.stop();
  await rm(directory, { recursive: true });
});

async function program(text: string): Promise<void> {
  const file = join(directory, 'machines');
  await writeFile(file, `#!/bin/sh\n${text}\n`);
  await chmod(file, 0o755);
}

const log = (): Promise<string[]> =>
  readFile(join(directory, 'log'), 'utf8').then(
    (text) => text.trim().split('\n'),
    () => [],
  );

async function createPool(provider: object, spec: object = {}): Promise<void> {
  const template = {
    cpu: '4',
    memory: '8Gi',
    labels: { disk: 'ssd' },
    taints: [{ key: 'a', effect: 'NoSchedule' }],
  };
  await plane.client.create(NodePool, {
    metadata: { name: 'big' },
    spec: { max: 3, template, provision: provider, release: provider, ...spec } as never,
  });
}

const pool = (): Promise<NodePool> => plane.client.get(NodePool, { name: 'big' });

async function wants(wanted: number, leaving: string[] = []): Promise<void> {
  const patch = { type: 'merge', body: { status: { wanted, leaving } } } as const;
  await plane.client.patch(NodePool, { name: 'big' }, patch, { subresource: 'status' });
}

const untilCondition = (type: string, pattern: RegExp): Promise<true> =>
  eventually(`${type} ${pattern}`, async () => {
    const { conditions = [] } = (await pool()).status;
    const { reason, message } = conditions.find((condition) => condition.type === type) ?? {};
    return pattern.test(`${reason}: ${message}`) || undefined;
  });

test("a machine is provisioned by the operator's program, labeled, drained and deprovisioned", async () => {
  await program(
    `echo "$GANTRY_DO $GANTRY_MACHINE $1 $GANTRY_CPU \${GANTRY_NODE:-none} $GANTRY_TAINTS $(cat | head -c 6)" >> ${directory}/log`,
  );
  plane.startControllers(undefined, { machineProviders: directory });
  await createPool({ command: ['machines', '$(id)'] });
  await wants(1);
  const id = await eventually('a machine', async () => (await pool()).status.machines?.[0]?.id);
  await untilCondition('Provisioned', /^Arriving/);
  await plane.addNode(id);
  await untilCondition('Provisioned', /^AsWanted/);
  const node = await eventually('its labels', async () => {
    const found = await plane.client.get(Node, { name: id });
    return found.metadata.labels?.['disk'] === undefined ? undefined : found;
  });
  expect(node.metadata.labels).toMatchObject({ 'gantry.dev/node-pool': 'big', 'gantry.dev/machine': id });
  expect(node.spec.taints).toMatchObject([{ key: 'a', effect: 'NoSchedule' }]);

  const containers = [{ name: 'main', command: ['sleep', '1d'] }];
  await plane.client.create(Job, {
    metadata: { namespace: 'default', name: 'web' },
    spec: { type: 'Batch', template: { spec: { containers } } },
  });
  await eventually('a task', async () => (await plane.taskNames()).length === 1);
  await plane.report(['web-0-0'], 'Running', id);
  await wants(0, [id]);
  // Only the node agent removes an evicted task, so the test does it in the agent's place.
  await eventually('its eviction', async () => (await plane.tasks())[0]?.metadata.deletionTimestamp);
  expect((await log()).length).toBe(1);
  await plane.end('web-0-0');
  await eventually('its return', async () => (await pool()).status.machines?.length === 0);
  expect((await plane.client.list(Node)).items).toEqual([]);
  expect(await log()).toEqual([
    `provision ${id} $(id) 4 none a:NoSchedule {"do":`,
    `release ${id} $(id) 4 ${id} a:NoSchedule {"do":`,
  ]);
}, 100_000);

test('only programs in the provider directory are run, and the pool reports how to add one', async () => {
  plane.startControllers();
  await createPool({ command: ['machines'] }, { min: 1 });
  await untilCondition(
    'Provisioned',
    /^NoProvider: cannot run machines: .*start the controllers with --machine-providers <directory>, and put the program there$/,
  );
  await plane.stopControllers();
  plane.startControllers(undefined, { machineProviders: directory });
  await untilCondition('Provisioned', /^NoProvider: program machines not found in /);
  expect((await pool()).status.machines).toEqual([]);
  await plane.client.delete(NodePool, { name: 'big' });
  await eventually('its end', async () => (await plane.client.list(NodePool)).items.length === 0);
}, 100_000);

test("the condition shows the end of a failed program's stderr as plain text", async () => {
  await program(`printf 'long story\\n\\033[31mquota\\033[0m exceeded\\a' >&2; exit 3`);
  plane.startControllers(undefined, { machineProviders: directory });
  await createPool({ command: ['machines'] }, { min: 1 });
  await untilCondition(
    'Provisioned',
    /^ProviderFails: machine big-\w{5}-1 was not provisioned: machines failed with exit code 3: long story quota exceeded$/,
  );
}, 100_000);

test('a program that times out is killed with its child processes', async () => {
  await program(`sleep 1000 & echo $! > ${directory}/log; wait`);
  plane.startControllers(undefined, { machineProviders: directory });
  await createPool({ command: ['machines'], timeout: '1s' }, { min: 1 });
  await untilCondition('Provisioned', /^ProviderFails: .* timed out after 1 s$/);
  const [pid] = await log();
  await eventually('its end', () => {
    try {
      return !process.kill(Number(pid), 0);
    } catch {
      return true;
    }
  });
}, 100_000);

test("a webhook on loopback is called with a Secret's token only if the Secret is for that host", async () => {
  const asked: string[] = [];
  const server: Server = createServer((request, response) => {
    let body = '';
    request.on('data', (chunk) => (body += chunk));
    request.on('end', () => {
      const { do: verb, machine } = JSON.parse(body);
      asked.push(`${request.method} ${request.headers.authorization} ${verb} ${machine}`);
      response.end(JSON.stringify({ node: 'host-a' }));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const secret = (name: string, of: string): Promise<Secret> =>
    plane.client.create(Secret, {
      metadata: { namespace: 'kube-system', name },
      type: 'gantry.dev/machine-provider',
      stringData: { token: 'sesame', host: of },
    });
  await secret('mine', host);
  await secret('others', 'machines.example.com');
  try {
    plane.startControllers();
    await createPool({ webhook: { url: `http://${host}/pools`, secret: 'others' } }, { min: 1 });
    await untilCondition(
      'Provisioned',
      /^ProviderFails: .* secret kube-system\/others is for a different host/,
    );
    expect(asked).toEqual([]);
    const webhook = { url: `http://${host}/pools`, secret: 'mine' };
    const body = { spec: { provision: { webhook }, release: { webhook } } };
    await plane.client.patch(NodePool, { name: 'big' }, { type: 'merge', body });
    const id = await eventually('a machine', async () => {
      const [machine] = (await pool()).status.machines ?? [];
      return machine?.phase === 'Arriving' && machine.node === 'host-a' && machine.id;
    });
    expect(asked).toEqual([`POST Bearer sesame provision ${id}`]);
  } finally {
    server.closeAllConnections();
    server.close();
  }
}, 100_000);

test('a deleted pool keeps a machine with a retained volume, across a restart, until that volume is deleted', async () => {
  await program(`echo "$GANTRY_DO" >> ${directory}/log`);
  plane.startControllers(undefined, { machineProviders: directory });
  await createPool({ command: ['machines'] }, { min: 1 });
  const id = await eventually('a machine', async () => (await pool()).status.machines?.[0]?.id);
  await untilCondition('Provisioned', /^Arriving/);
  await plane.addNode(id);
  await untilCondition('Provisioned', /^AsWanted/);
  await plane.client.create(PersistentVolume, {
    metadata: { name: 'pvc-1' },
    spec: {
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: '1Gi' },
      local: { path: '/data' },
      nodeAffinity: affinityTo(id),
      claimRef: { namespace: 'default', name: 'data', uid: 'deleted' },
    } as never,
  });
  await plane.stopControllers();
  await plane.client.delete(NodePool, { name: 'big' });
  plane.startControllers(undefined, { machineProviders: directory });
  await untilCondition('Released', /^HoldsVolumes: .* volume pvc-1 \(retained from claim default\/data\)/);
  expect((await plane.client.get(Node, { name: id })).spec.unschedulable).toBeUndefined();
  expect(await log()).toEqual(['provision']);
  await plane.client.delete(PersistentVolume, { name: 'pvc-1' });
  await eventually('the pool is gone', async () => (await plane.client.list(NodePool)).items.length === 0);
  expect(await log()).toContain('release');
});
