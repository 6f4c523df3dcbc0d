/** Tests the health of data whose node or storage operator is silent, with a real API server. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { healthOf } from '../../../../api/kinds/health/health.ts';
import {
  Lease,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  type Resource,
  VolumeSnapshot,
  VolumeSnapshotContent,
} from '../../../../api/kinds/resources.ts';
import {
  sharedProvisioner,
  statusLease,
  statusLifeMs,
} from '../../../../api/kinds/storage/shared-storage.ts';
import { affinityTo, provisionedByAnnotation } from '../../../../api/kinds/storage/volume-names.ts';
import { type KubeObject, microTimestamp, timestamp } from '../../../../api/meta/object-meta.ts';
import type { ControllerDefinition } from '../../../../client/controller.ts';
import { ControllerRuntime } from '../../../../client/runtime.ts';
import { onClock, type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import {
  claimObservationController,
  snapshotObservationController,
  volumeObservationController,
} from '../../../../controllers/storage/volumes/observation.ts';
import { silentLogger } from '../../../../lib/logger.ts';

let cluster: TestCluster;
let runtime: ControllerRuntime | undefined;
const all = [volumeObservationController, claimObservationController, snapshotObservationController];
const metadata = { namespace: 'default', name: 'data' };
const accessModes = ['ReadWriteOnce' as const];

async function stop(): Promise<void> {
  if (runtime) await onClock(cluster.clock, runtime.stop());
  runtime = undefined;
}

async function restart(definitions: ControllerDefinition[]): Promise<void> {
  await stop();
  const { clock, random, clientAs } = cluster;
  const client = clientAs({ name: 'system:gantry-controllers', groups: ['system:authenticated'] });
  runtime = new ControllerRuntime({ logger: silentLogger, client, clock, random, component: 'test' });
  for (const each of definitions) runtime.add(each);
  await onClock(clock, runtime.start());
}

beforeEach(async () => {
  cluster = await testCluster();
  await cluster.client.create(Node, { metadata: { name: 'n1' }, spec: {} });
  await restart(all);
});
afterEach(async () => {
  await stop();
  await cluster.stop();
});

const setStatus = (resource: Resource<KubeObject>, key: { name: string }, status: object) =>
  cluster.client.patch(resource, key, { type: 'merge', body: { status } }, { subresource: 'status' });

const since = '2029-12-31T23:00:00Z';
const setReady = (status: string) =>
  setStatus(Node, { name: 'n1' }, { conditions: [{ type: 'Ready', status, lastTransitionTime: since }] });

async function addClaim(key = metadata): Promise<KubeObject> {
  const spec = { accessModes, volumeName: 'disk', resources: { requests: { storage: '1Gi' } } };
  await cluster.client.create(PersistentVolumeClaim, { metadata: key, spec });
  return setStatus(PersistentVolumeClaim, key, { phase: 'Bound' });
}

async function addVolume(
  { kind, metadata: { namespace, name, uid } }: KubeObject,
  annotations = {},
): Promise<void> {
  const claimRef = { kind, name, uid: uid!, ...(namespace ? { namespace } : {}) };
  await cluster.client.create(PersistentVolume, {
    metadata: { name: 'disk', annotations },
    spec: {
      accessModes,
      capacity: { storage: '1Gi' },
      local: { path: '/disk' },
      nodeAffinity: affinityTo('n1'),
      claimRef,
    },
  });
  await setStatus(PersistentVolume, { name: 'disk' }, { phase: 'Bound' });
}

async function health(resource: Resource<KubeObject>, key: { name: string } = metadata) {
  await cluster.clock.advance(1000);
  return healthOf(await cluster.client.get(resource, key));
}

const unreachable = { state: 'Unknown', reason: 'NodeUnreachable', since };

test('a volume and its claim are Unknown while their node is, even if the controllers restart in between', async () => {
  await addVolume(await addClaim());
  await restart([volumeObservationController]);
  await setReady('Unknown');
  expect(await health(PersistentVolume, { name: 'disk' })).toMatchObject(unreachable);
  await restart(all);
  expect(await health(PersistentVolumeClaim)).toMatchObject(unreachable);
  await setReady('True');
  expect(await health(PersistentVolumeClaim)).toMatchObject({ state: 'Healthy' });
});

test('a claim of another namespace learns nothing by naming the volume', async () => {
  await addVolume(await addClaim());
  await setReady('Unknown');
  expect(await health(PersistentVolumeClaim)).toMatchObject(unreachable);
  const other = await addClaim({ namespace: 'kube-public', name: 'data' });
  await cluster.clock.advance(1000);
  expect(await cluster.client.get(PersistentVolumeClaim, other.metadata)).toEqual(other);
});

test('a local snapshot is Unknown while its node is', async () => {
  const { client } = cluster;
  const snapshot = await client.create(VolumeSnapshot, {
    metadata,
    spec: { source: { volumeSnapshotContentName: 'copy' } },
  });
  const content = await client.create(VolumeSnapshotContent, {
    metadata: { name: 'copy' },
    spec: {
      driver: 'gantry.dev/local',
      deletionPolicy: 'Retain',
      source: { snapshotHandle: 'disk' },
      volumeSnapshotRef: { ...metadata, uid: snapshot.metadata.uid! },
    },
  });
  await addVolume(content);
  await setStatus(VolumeSnapshotContent, content.metadata, { snapshotHandle: 'disk' });
  await setStatus(VolumeSnapshot, metadata, { readyToUse: true, boundVolumeSnapshotContentName: 'copy' });
  expect(await health(VolumeSnapshot)).toMatchObject({ state: 'Complete' });
  await setReady('Unknown');
  expect(await health(VolumeSnapshot)).toMatchObject(unreachable);
});

test('a shared claim is Unknown once the storage operator stops reporting', async () => {
  const reportedMs = cluster.clock.now();
  await cluster.client.create(Lease, {
    metadata: statusLease,
    spec: { renewTime: microTimestamp(reportedMs) },
  });
  await addVolume(await addClaim(), { [provisionedByAnnotation]: sharedProvisioner });
  expect(await health(PersistentVolumeClaim)).toMatchObject({ state: 'Healthy' });
  await cluster.clock.advance(statusLifeMs + 10_000);
  expect(await health(PersistentVolumeClaim)).toMatchObject({
    state: 'Unknown',
    since: timestamp(reportedMs),
  });
});
