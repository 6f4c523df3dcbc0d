/** Tests that controllers act on a change, or retry a conflict, even if nothing else happens afterwards. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { taints } from '../../api/kinds/nodes/taints.ts';
import {
  DaemonSet,
  Ingress,
  Job,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  PriorityClass,
  Queue,
  StorageClass,
  Task,
} from '../../api/kinds/resources.ts';
import { localVolume } from '../../api/kinds/storage/local-volume.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { interceptClient } from '../../client/client-interceptor.ts';
import type { ControllerDefinition } from '../../client/controller.ts';
import { ControllerRuntime } from '../../client/runtime.ts';
import { settle } from '../../client/testing/until.ts';
import { type TestCluster, testCluster } from '../../cluster/testing/test-cluster.ts';
import { ingressController } from '../../controllers/networking/ingress/reconcile.ts';
import { taintEvictionController } from '../../controllers/nodes/taint-eviction/reconcile.ts';
import { queueController } from '../../controllers/scheduling/queue/reconcile.ts';
import { claimController } from '../../controllers/storage/volumes/reconcile.ts';
import { claimSizeController } from '../../controllers/storage/volumes/size/reconcile.ts';
import { daemonSetController } from '../../controllers/workloads/daemon-set/reconcile.ts';
import { jobController } from '../../controllers/workloads/job/reconcile.ts';
import { silentLogger } from '../../lib/logger.ts';
import { controllersUser } from './workloads/kubernetes/workload-cluster.ts';

const namespace = 'default';
const key = { namespace, name: 'web' };
const n1 = { name: 'n1' };
const labels = { app: 'web' };
const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image: 'v1' }] } };
const ready = [{ type: 'Ready', status: 'True' }];
const merge = (body: Record<string, unknown>) => ({ type: 'merge', body }) as const;
const sized = (storage: string) => ({
  accessModes: ['ReadWriteOnce' as const],
  resources: { requests: { storage } },
});

let cluster: TestCluster;
let client: Client;
let runtime: ControllerRuntime;
/** The controllers' writes to this kind fail with a conflict, as they do while its cache is stale. */
let staleKind: string | undefined;

beforeEach(async () => {
  cluster = await testCluster();
  client = cluster.client;
  staleKind = undefined;
  const intercepted = interceptClient(cluster.clientAs(controllersUser), {
    call: async ({ writes, resource }, proceed) => {
      if (writes && resource && resource.kind === staleKind)
        throw new ApiError('Conflict', 'the object has changed');
      return proceed();
    },
  });
  const { clock, random } = cluster;
  runtime = new ControllerRuntime({
    logger: silentLogger,
    client: intercepted,
    clock,
    random,
    component: 'test',
  });
  await client.create(Node, { metadata: n1 });
  const allocatable = { cpu: '4', memory: '4Gi', pods: '10', 'ephemeral-storage': '10Gi' };
  await reportNode({ allocatable, conditions: ready, volumeDirectory: '/persistent' });
});
afterEach(async () => {
  await runtime.stop({ graceMs: 0 });
  await cluster.stop();
});

const reportNode = (status: object) => client.patch(Node, n1, merge({ status }), { subresource: 'status' });
const untilIdle = () => settle(cluster.clock, [runtime], { quietMs: 800, stepMs: 20 });
const until = <T>(condition: () => Promise<T>) => cluster.until(condition, { stepMs: 50, limitMs: 20_000 });

async function start(...definitions: ControllerDefinition[]): Promise<void> {
  for (const definition of definitions) runtime.add(definition);
  const running = runtime.start();
  await cluster.until(() => runtime.hasSynced);
  await running;
}

/** Waits for the only task of the cluster, and makes it ready on n1. */
async function runTask(): Promise<void> {
  const { metadata } = await until(async () => (await client.list(Task)).items[0]);
  const task = { namespace: metadata.namespace ?? '', name: metadata.name };
  await client.commit({ mode: 'Incremental', binds: [{ ...task, node: 'n1' }] });
  await client.patch(Task, task, merge({ status: { phase: 'Running', conditions: ready } }), {
    subresource: 'status',
  });
}

test("a DaemonSet's status follows the unreachable taint, and heartbeats cause no reconcile", async () => {
  const definition = daemonSetController();
  let reconciles = 0;
  await start(jobController(), {
    ...definition,
    reconcile: (name, context) => {
      reconciles++;
      return definition.reconcile(name, context);
    },
  });
  const status = async () => (await client.get(DaemonSet, key)).status;
  await client.create(DaemonSet, {
    metadata: key,
    spec: { selector: { matchLabels: labels }, template } as never,
  });
  await runTask();
  await until(async () => (await status()).numberAvailable === 1);
  await untilIdle();

  reconciles = 0;
  await reportNode({ conditions: [{ ...ready[0], lastHeartbeatTime: '2026-01-01T00:01:00Z' }] });
  await untilIdle();
  expect(reconciles).toBe(0);

  await client.patch(
    Node,
    n1,
    merge({ spec: { taints: [{ key: taints.unreachable, effect: 'NoSchedule' }] } }),
  );
  await until(async () => (await status()).numberMisscheduled === 1);
  await untilIdle();
  await client.patch(Node, n1, merge({ spec: { taints: null } }));
  await until(async () => (await status()).numberAvailable === 1);
});

test("an Ingress shows the new address of its proxy's node", async () => {
  await start(jobController(), ingressController());
  const defaultBackend = { service: { name: 'web', port: { number: 80 } } };
  await client.create(Ingress, { metadata: key, spec: { defaultBackend } } as never);
  await runTask();
  for (const address of ['192.0.2.1', '192.0.2.2']) {
    await untilIdle();
    await reportNode({ addresses: [{ type: 'InternalIP', address }] });
    await until(
      async () => (await client.get(Ingress, key)).status.loadBalancer?.ingress?.[0]?.ip === address,
    );
  }
});

test('a NoExecute taint evicts tasks after a conflict with a heartbeat', async () => {
  await start(taintEvictionController());
  await client.create(Task, { metadata: key, spec: template.spec });
  await runTask();
  staleKind = Node.kind;
  await client.patch(Node, n1, merge({ spec: { taints: [{ key: 'repair', effect: 'NoExecute' }] } }));
  await cluster.clock.advance(1000);
  staleKind = undefined;
  await until(async () => (await client.get(Task, key)).metadata.deletionTimestamp);
});

test('a job that now retains its claims releases them after a conflict', async () => {
  await start(jobController());
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: sized('1Gi') }];
  const identity = { volumeClaimTemplates, claimRetention: { whenDeleted: 'Delete' } };
  await client.create(Job, { metadata: key, spec: { type: 'Service', identity, template } as never });
  await runTask();
  const owners = async () =>
    (await client.get(PersistentVolumeClaim, { namespace, name: 'data-web-0' })).metadata.ownerReferences ??
    [];
  await untilIdle();
  // Let the delayed reconciles of the job's start pass.
  await cluster.clock.advance(60_000);
  staleKind = PersistentVolumeClaim.kind;
  await client.patch(Job, key, merge({ spec: { identity: { claimRetention: { whenDeleted: 'Retain' } } } }));
  await untilIdle();
  expect(await owners()).toHaveLength(1);
  staleKind = undefined;
  await until(async () => (await owners()).length === 0);
});

test('a volume is expanded when its StorageClass allows that again', async () => {
  await start(claimController, claimSizeController);
  const claim = await client.create(PersistentVolumeClaim, {
    metadata: key,
    spec: { ...sized('1Gi'), storageClassName: 'local' },
  });
  const volume = localVolume(claim, { reclaimPolicy: 'Delete' }, { node: 'n1', directory: '/persistent' });
  await cluster.clientAs(controllersUser).create(PersistentVolume, volume);
  const capacity = async () => (await client.get(PersistentVolumeClaim, key)).status.capacity?.['storage'];
  const allow = (allowVolumeExpansion: boolean) =>
    client.patch(StorageClass, { name: 'local' }, merge({ allowVolumeExpansion }));
  await until(capacity);
  staleKind = PersistentVolume.kind;
  await client.patch(PersistentVolumeClaim, key, merge({ spec: sized('2Gi') }));
  await allow(false);
  await untilIdle();
  staleKind = undefined;
  await untilIdle();
  expect(await capacity()).toBe('1Gi');
  await allow(true);
  await until(async () => (await capacity()) === '2Gi');
});

test('a queue makes room for a job when its PriorityClass is created', async () => {
  await start(jobController(), queueController);
  await client.create(Queue, { metadata: { name: 'small' }, spec: { limit: { pods: '1' } } });
  const create = (name: string, priorityClassName: string) =>
    client.create(Job, {
      metadata: { namespace, name },
      spec: { type: 'Service', queue: 'small', priorityClassName, template } as never,
    });
  const admitted = async (name: string) =>
    (await client.get(Job, { namespace, name })).status.admission?.tasks;
  await create('first', 'batch');
  await until(() => admitted('first'));
  await create('second', 'urgent');
  await untilIdle();
  expect(await admitted('first')).toBe(1);
  const { value } = await client.get(PriorityClass, { name: 'production' });
  await client.create(PriorityClass, { metadata: { name: 'urgent' }, value });
  await until(() => admitted('second'));
});
