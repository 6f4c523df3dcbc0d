import { afterAll, beforeAll, expect, test } from 'vitest';
import { Job, Namespace, RoleBinding, Service, Task } from '../../../../api/kinds/resources.ts';
import { hostPortsAnnotation } from '../../../../api/kinds/services/host-ports.ts';
import { hostAccessAnnotation } from '../../../../api/kinds/tasks/access-grant.ts';
import { ownerReference } from '../../../../api/meta/object-meta.ts';
import type { Client } from '../../../../client/client.ts';
import { type TestCluster, testCluster } from '../../../../cluster/testing/test-cluster.ts';
import { controllers, editor } from './task-makers.ts';

let cluster: TestCluster;
let tenant: Client;
let controller: Client;
beforeAll(async () => {
  cluster = await testCluster();
  [tenant, controller] = [cluster.clientAs(editor), cluster.clientAs(controllers)];
});
afterAll(() => cluster.stop());

async function team(name: string, labels = {}): Promise<string> {
  await cluster.client.create(Namespace, { metadata: { name, labels } });
  await cluster.client.create(RoleBinding, {
    metadata: { namespace: name, name: 'edit' },
    subjects: [{ kind: 'User', name: editor.name }],
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'edit' },
  });
  return name;
}

const specOf = ({ path = '/srv/media', readOnly = true, image = 'app:1', privileged = false } = {}) => ({
  containers: [
    {
      name: 'main',
      image,
      securityContext: { privileged },
      volumeMounts: [{ name: 'media', mountPath: '/media', readOnly }],
    },
  ],
  volumes: [{ name: 'media', hostPath: { path } }],
});
const grant = { [hostAccessAnnotation]: '["hostPath:/srv/media:ro"]' };
const createJob = (client: Client, namespace: string, annotations: Record<string, string> = grant) =>
  client.create(Job, {
    metadata: { namespace, generateName: 'media-', annotations },
    spec: { type: 'Service', template: { spec: specOf() } },
  });
const createTask = (client: Client, job: Job, spec = specOf()) =>
  client.create(Task, {
    metadata: {
      namespace: job.metadata.namespace!,
      generateName: 'task-',
      ownerReferences: [ownerReference(job)],
    },
    spec,
  });

test("the job controller's tasks get what an administrator granted to their job, and nothing more", async () => {
  const job = await createJob(cluster.client, await team('granted'));
  expect((await createTask(controller, job)).spec.volumes?.[0]?.hostPath?.path).toBe('/srv/media');
  for (const more of [{ path: '/' }, { path: '/srv/media/link' }, { readOnly: false }, { privileged: true }])
    await expect(createTask(controller, job, specOf(more))).rejects.toThrow(
      'violates security level baseline',
    );
});

test('a user of the namespace can neither obtain a grant nor borrow one', async () => {
  const namespace = await team('shared');
  const job = await createJob(cluster.client, namespace);
  await expect(createJob(tenant, namespace, {})).rejects.toThrow('hostPath volumes are not allowed');
  for (const client of [tenant, controller])
    await expect(createJob(client, namespace)).rejects.toThrow('only a cluster administrator may set');
  await expect(createTask(tenant, job)).rejects.toThrow('hostPath volumes are not allowed');
  const patch = (body: Record<string, unknown>) => tenant.patch(Job, job.metadata, { type: 'merge', body });
  const template = { spec: specOf({ image: 'other:1' }) };
  for (const body of [
    { metadata: { annotations: { [hostAccessAnnotation]: '["privileged"]' } } },
    { spec: { template } },
    { spec: { update: { keep: { template, below: 1 } } } },
  ])
    await expect(patch(body)).rejects.toThrow('only a cluster administrator may');
  expect((await patch({ spec: { replicas: 2 } })).spec.replicas).toBe(2);
});

test('a grant does not reach into another namespace', async () => {
  const job = await createJob(cluster.client, await team('first'));
  const elsewhere = { ...job, metadata: { ...job.metadata, namespace: await team('second'), uid: 'other' } };
  await expect(createTask(controller, elsewhere)).rejects.toThrow('hostPath volumes are not allowed');
});

test("a namespace's own level overrides a grant", async () => {
  const namespace = await team('labelled', { 'pod-security.kubernetes.io/enforce': 'baseline' });
  await expect(createJob(cluster.client, namespace)).rejects.toThrow('hostPath volumes are not allowed');
});

test('only an administrator publishes a Service on the machine', async () => {
  const namespace = await team('ports');
  const create = (client: Client, ports: string) =>
    client.create(Service, {
      metadata: { namespace, name: 'web', annotations: { [hostPortsAnnotation]: ports } },
      spec: { ports: [{ port: 80 }] },
    });
  await expect(create(tenant, '22:80/tcp')).rejects.toThrow('only a cluster administrator may set');
  await expect(create(cluster.client, '1.2.3:22:80/tcp')).rejects.toThrow('must be a list such as');
  const { metadata } = await create(cluster.client, '8080:80/tcp,[::1]:0:80/udp');
  const body = { metadata: { annotations: { [hostPortsAnnotation]: '22:80/tcp' } } };
  await expect(tenant.patch(Service, metadata, { type: 'merge', body })).rejects.toThrow(
    'only a cluster administrator',
  );
});
