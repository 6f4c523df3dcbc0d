// @module-tag ci
/** The commands that lead out of the loss of shared storage. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  type Resource,
  Task,
  VolumeAttachment,
} from '../../../../api/kinds/resources.ts';
import { roleLabel, sharedProvisioner } from '../../../../api/kinds/storage/shared-storage.ts';
import type { KubeObject } from '../../../../api/meta/object-meta.ts';
import { enableSharedStorage } from '../../../../operations/volumes/enable-shared-storage.ts';
import { waitUntilSpare } from '../../../../operations/volumes/shared-storage-health.ts';
import { type CommandLine, commandLine } from '../../../cli/command-line.ts';
import { StorageCluster } from './storage-cluster.ts';

let line: CommandLine;
let cluster: StorageCluster;
let volumeName: string | undefined;
const nodes = ['n1', 'n2', 'n3'];

beforeEach(async () => {
  line = await commandLine();
  cluster = await StorageCluster.open(line.cluster);
  const { client } = cluster;
  await enableSharedStorage(client, {});
  await cluster.startOperator();
  await cluster.untilJobs('data', nodes.join());
  await cluster.createClaim('data', '1Gi');
  ({ volumeName } = (await cluster.untilBound('data')).spec);
  for (const node of nodes) {
    const key = { namespace: 'kube-system', name: `ceph-${node}` };
    const spec = { containers: [{ name: 'main', command: ['ceph'] }] };
    await client.create(Task, { metadata: { ...key, labels: { [roleLabel]: 'data' } }, spec });
    await client.commit({ mode: 'Incremental', binds: [{ ...key, node }] });
  }
  await cluster.stopOperator();
  await line.cluster.clock.advance(60_000);
});
afterEach(() => cluster.close());

async function lose(name: string): Promise<void> {
  const body = { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } };
  await cluster.client.patch(Node, { name }, { type: 'merge', body }, { subresource: 'status' });
}

it('remove stops at once if the storage nodes are gone, and its advice leads to new shared storage', async () => {
  const { client } = cluster;
  for (const node of nodes) await lose(node);
  expect(await line.gantry('remove n1')).toMatchObject({
    code: 1,
    err: expect.stringMatching(/down \(nodes n1, n2, n3 are not ready.*'gantry remove n1 --keep-volumes'/),
  });
  expect(await line.gantry('remove n1 n2 n3 --keep-volumes')).toMatchObject({
    code: 0,
    err: expect.stringContaining('node n3 may hold the last copy'),
  });
  // The controller that deletes the tasks of removed nodes does not run here.
  for (const { metadata } of (await client.list(Task)).items)
    await cluster.plane.controllersClient().delete(Task, metadata, { gracePeriodSeconds: 0 });
  await client.create(VolumeAttachment, {
    metadata: { name: 'data', finalizers: ['gantry.dev/fence'] },
    spec: { attacher: sharedProvisioner, nodeName: 'n1', source: { persistentVolumeName: volumeName } },
  });

  expect((await line.gantry('storage disable')).err).toContain('claim default/data');
  expect((await line.gantry('delete pvc/data')).code).toBe(0);
  expect(await line.gantry('storage disable')).toMatchObject({ code: 0 });
  await cluster.api.until(async () => (await client.list(PersistentVolume)).items.length === 0);
  for (const resource of [PersistentVolumeClaim, VolumeAttachment] as Resource<KubeObject>[])
    expect((await client.list(resource)).items).toEqual([]);
  for (const node of nodes) await cluster.addNode(node);
  await enableSharedStorage(client, {});
  await cluster.untilJobs('monitor', nodes.join());
});

it('storage that is down is disabled only after a retained volume is deleted, and other attachments stay', async () => {
  const { api, client } = cluster;
  const key = { name: volumeName! };
  const body = { spec: { persistentVolumeReclaimPolicy: 'Retain' } };
  await client.patch(PersistentVolume, key, { type: 'merge', body });
  await client.delete(PersistentVolumeClaim, { namespace: 'default', name: 'data' });
  await api.until(async () => (await client.get(PersistentVolume, key)).status.phase === 'Released');
  expect((await line.gantry('storage disable')).err).toContain(`PersistentVolume ${volumeName}`);
  await client.delete(PersistentVolume, key);
  for (const { metadata } of (await client.list(Task)).items)
    await cluster.plane.controllersClient().delete(Task, metadata, { gracePeriodSeconds: 0 });
  const metadata = { name: 'disk', finalizers: ['example.com/detach'] };
  await client.create(VolumeAttachment, {
    metadata,
    spec: { attacher: 'disks.example.com', nodeName: 'n1', source: { persistentVolumeName: 'disk' } },
  });
  expect(await line.gantry('storage disable')).toMatchObject({ code: 0 });
  expect((await client.list(VolumeAttachment)).items).toMatchObject([{ metadata }]);
});

it('an outage that the loss of one node does not explain ends the wait after five minutes', async () => {
  await lose('n1');
  const { client, clock } = line.cluster;
  const wait = { client, clock, signal: new AbortController().signal, timeoutMs: Infinity, onWait() {} };
  const startMs = clock.now();
  let failure: unknown;
  waitUntilSpare('n1', wait).catch((error: unknown) => {
    failure = error;
  });
  for (let round = 0; round < 100 && !failure; round++) await clock.advance(10_000);
  expect(String(failure)).toContain('has not recovered in 5 minutes');
  expect(clock.now() - startMs).toBeGreaterThanOrEqual(300_000);
});
