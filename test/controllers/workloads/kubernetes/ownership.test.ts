/** Tests what all Kubernetes workloads have in common: orphaned pods, and pods that the API server refuses. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  BatchJob,
  DaemonSet,
  Deployment,
  Event,
  Job,
  Namespace,
  PersistentVolumeClaim,
  ReplicaSet,
  StatefulSet,
  Task,
} from '../../../../api/kinds/resources.ts';
import { conditionOf } from '../../../../api/meta/conditions.ts';
import { controllerOf, type KubeObject } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import { settle } from '../../../../client/testing/until.ts';
import { batchJobController } from '../../../../controllers/workloads/batch-job/reconcile.ts';
import { daemonSetController } from '../../../../controllers/workloads/daemon-set/reconcile.ts';
import { deploymentController } from '../../../../controllers/workloads/deployment/reconcile.ts';
import { replicaSetController } from '../../../../controllers/workloads/replica-set/reconcile.ts';
import { statefulSetController } from '../../../../controllers/workloads/stateful-set/reconcile.ts';
import { diagnose } from '../../../../operations/why/diagnose.ts';
import { WorkloadCluster, workloadCollectors } from './workload-cluster.ts';

const namespace = 'default';
const key = { namespace, name: 'web' };
const labels = { app: 'web' };

let workloads: WorkloadCluster;
let client: Client;
beforeEach(async () => {
  workloads = await WorkloadCluster.start(
    deploymentController(),
    replicaSetController(),
    statefulSetController(),
    daemonSetController(),
    batchJobController(),
    ...workloadCollectors(),
  );
  ({ client } = workloads.cluster);
});
afterEach(() => workloads.stop());

async function run() {
  for (let round = 0; round < 3; round++) {
    await settle(workloads.cluster.clock, [workloads.runtime]);
    await workloads.runPods();
  }
  await settle(workloads.cluster.clock, [workloads.runtime]);
  return workloads.pods();
}

function create(resource: unknown, { container = {}, ...spec }: Record<string, unknown> = {}) {
  const isJob = resource === BatchJob;
  const containers = [{ name: 'main', image: 'v1', ...(container as object) }];
  const template = { metadata: { labels }, spec: { containers, restartPolicy: isJob ? 'Never' : 'Always' } };
  return client.create(resource as typeof Deployment, {
    metadata: key,
    spec: { template, ...(isJob ? {} : { selector: { matchLabels: labels } }), ...spec } as never,
  });
}

const kinds = [ReplicaSet, StatefulSet, DaemonSet] as unknown as (typeof Deployment)[];

test.each(kinds)('a recreated $kind adopts its orphaned pod without replacing it', async (resource) => {
  await create(resource);
  const [before] = await run();
  await client.delete(resource, key, { propagationPolicy: 'Orphan' });
  await run();
  const { metadata } = await create(resource);
  expect((await run()).map((pod) => pod.metadata.uid)).toEqual([before?.metadata.uid]);
  const pod = (await client.raw(`/api/v1/namespaces/default/pods/${before?.metadata.name}`)) as KubeObject;
  expect(controllerOf(pod)?.uid).toBe(metadata.uid);
  await client.delete(resource, key);
  expect(await run()).toEqual([]);
});

test.each([...kinds, BatchJob as never])('the orphaned pod of a $kind stays deleted', async (resource) => {
  await create(resource);
  const [pod] = await run();
  await client.delete(resource, key, { propagationPolicy: 'Orphan' });
  await run();
  await client.delete(Task, pod!.metadata);
  expect(await run()).toEqual([]);
  expect((await client.list(Job, { namespace })).items).toEqual([]);
});

const withClaim = (storage: string, replicas: number) => ({
  replicas,
  podManagementPolicy: 'Parallel',
  persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' },
  volumeClaimTemplates: [
    {
      metadata: { name: 'data' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } },
    },
  ],
  container: { image: 'broken' },
});
const claims = async () =>
  (await client.list(PersistentVolumeClaim, { namespace })).items
    .filter(({ metadata }) => !metadata.deletionTimestamp)
    .map(({ metadata, spec }) => `${metadata.name} ${spec.resources?.requests?.['storage']}`);

test('a StatefulSet that is orphaned and recreated can have larger claim templates', async () => {
  await create(StatefulSet, withClaim('10Mi', 1));
  const [before] = await run();
  await client.delete(StatefulSet, key, { propagationPolicy: 'Orphan' });
  await run();
  await create(StatefulSet, withClaim('20Mi', 2));
  expect((await run())[0]?.metadata.uid).toBe(before?.metadata.uid);
  expect(await claims()).toEqual(['data-web-0 10Mi', 'data-web-1 20Mi']);
});

test('the claims of an orphaned StatefulSet outlive its pods, whatever its retention policy', async () => {
  await create(StatefulSet, withClaim('10Mi', 1));
  const [pod] = await run();
  await client.delete(StatefulSet, key, { propagationPolicy: 'Orphan' });
  await run();
  await client.delete(Task, pod!.metadata);
  await run();
  expect((await client.list(Job, { namespace })).items).toEqual([]);
  expect(await claims()).toEqual(['data-web-0 10Mi']);
});

test.each([Deployment, ...kinds, BatchJob as never])(
  'a $kind whose pods are refused says why, and starts them once they are allowed',
  async (resource) => {
    const { clock } = workloads.cluster;
    await create(resource, { container: { securityContext: { privileged: true } } });
    const failure = async () =>
      conditionOf((await client.get(resource, key)).status.conditions, 'ReplicaFailure');
    const message = expect.stringContaining('privileged');
    expect(await workloads.cluster.until(failure)).toMatchObject({ reason: 'FailedCreate', message });
    await workloads.cluster.until(async () =>
      (await client.list(Event, { namespace })).items.some(
        ({ reason, involvedObject }) => reason === 'FailedCreate' && involvedObject.kind === resource.kind,
      ),
    );
    const reference = { group: resource.group, kind: resource.kind, name: 'web', text: 'web' };
    expect(await diagnose(reference, { client, clock, namespace })).toMatchObject({
      cause: message,
      details: { message },
    });
    const metadata = { labels: { 'pod-security.kubernetes.io/enforce': 'privileged' } };
    await client.patch(Namespace, { name: namespace }, { type: 'merge', body: { metadata } });
    await clock.advance(60_000);
    expect(await run()).toHaveLength(1);
    expect(await failure()).toBeUndefined();
  },
);
