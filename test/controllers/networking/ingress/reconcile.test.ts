// @module-tag ci
/**
 * Tests the ingress controller against the real API server. The tests report the status of the proxy tasks
 * themselves.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import {
  Event,
  Ingress,
  IngressClass,
  Job,
  Node,
  RoleBinding,
  Secret,
  ServiceAccount,
  Task,
} from '../../../../api/kinds/resources.ts';
import { ApiError } from '../../../../api/meta/api-error.ts';
import type { HttpClient } from '../../../../client/http-client.ts';
import { eventually, patience } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const proxies = { namespace: 'kube-system', name: 'ingress' };
let plane: ControlPlane;

beforeEach(async () => {
  plane = await ControlPlane.start();
  plane.startControllers((client) => {
    const patch = client.patch.bind(client);
    const refuse = () => Promise.reject(new ApiError('Invalid', 'a webhook says no'));
    const mayPatch = ({ name }: { name: string }): boolean => name !== 'refused';
    vi.spyOn(client, 'patch').mockImplementation((...call) =>
      mayPatch(call[1]) ? patch(...call) : refuse(),
    );
    return client;
  });
});
afterEach(() => plane.stop());

const backend = { service: { name: 'web', port: { number: 80 } } };
const createIngress = (name: string, spec: object = {}) =>
  plane.client.create(Ingress, {
    metadata: { name, namespace: 'default' },
    spec: {
      rules: [{ host: 'a.example', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }],
      ...spec,
    },
  } as never);

test('the first Ingress of the default gantry class starts the proxies and gets their addresses', async () => {
  await plane.client.create(IngressClass, {
    metadata: { name: 'other' },
    spec: { controller: 'example.com/x' },
  } as never);
  const other = await createIngress('other', { ingressClassName: 'other' });
  expect(other.spec?.ingressClassName).toBe('other');
  await createIngress('refused');
  const ours = await createIngress('ours');
  expect(ours.spec?.ingressClassName).toBe('gantry');
  const job = await vi.waitFor(() => plane.client.get(Job, proxies), patience);
  expect(job.spec.type).toBe('PerNode');
  await plane.client.get(ServiceAccount, proxies);

  await plane.addNode('n1');
  const status = { addresses: ['fd00::7', '10.0.0.7'].map((address) => ({ type: 'InternalIP', address })) };
  await plane.client.patch(
    Node,
    { name: 'n1' },
    { type: 'merge', body: { status } },
    { subresource: 'status' },
  );
  const task = await eventually('a task', async () => (await plane.tasks('kube-system'))[0]);
  const isReady = [{ type: 'Ready', status: 'True', lastTransitionTime: '2026-01-01T00:00:00Z' }];
  const bound = { namespace: 'kube-system', name: task.metadata.name };
  await plane.client.commit({ mode: 'Incremental', binds: [{ ...bound, node: 'n1' }] });
  const body = { status: { phase: 'Running', conditions: isReady } };
  await plane.client.patch(Task, bound, { type: 'merge', body }, { subresource: 'status' });
  const statusOf = async (name: string) =>
    (await plane.client.get(Ingress, { namespace: 'default', name })).status;
  await vi.waitFor(
    async () =>
      expect(await statusOf('ours')).toEqual({
        loadBalancer: { ingress: [{ ip: '10.0.0.7' }, { ip: 'fd00::7' }] },
      }),
    patience,
  );
  expect(await statusOf('other')).toEqual({});
});

test('problems are reported as events, including a proxy that fails to start', async () => {
  await createIngress('broken');
  await plane.addNode('n1');
  const task = await eventually('a task', async () => (await plane.tasks('kube-system'))[0]);
  const bound = { namespace: 'kube-system', name: task.metadata.name };
  await plane.client.commit({ mode: 'Incremental', binds: [{ ...bound, node: 'n1' }] });
  const message = 'port 80/TCP is taken on node n1 by another process';
  await plane.client.patch(
    Task,
    bound,
    { type: 'merge', body: { status: { message } } },
    { subresource: 'status' },
  );
  await vi.waitFor(async () => {
    const { items } = await plane.client.list(Event, { namespace: 'default' });
    const said = items
      .filter(({ involvedObject }) => involvedObject.name === 'broken')
      .map((event) => event.message);
    expect(said.sort()).toEqual([
      'Service web not found: requests get 503',
      `the ingress proxy is not running on every node; n1: ${message}`,
    ]);
  }, patience);
});

test("a user's default IngressClass takes precedence over gantry", async () => {
  const annotations = { 'ingressclass.kubernetes.io/is-default-class': 'true' };
  await plane.client.create(IngressClass, {
    metadata: { name: 'nginx', annotations },
    spec: { controller: 'k8s.io/nginx' },
  } as never);
  expect((await createIngress('theirs')).spec?.ingressClassName).toBe('nginx');
});

test('the proxies can read only their metrics token and the Secrets that a gantry Ingress references', async () => {
  const proxy: HttpClient = plane.clientAs({
    name: 'system:serviceaccount:kube-system:ingress',
    groups: ['system:serviceaccounts', 'system:authenticated'],
  });
  await createIngress('ours', { tls: [{ secretName: 'cert' }] });
  await createIngress('other', { ingressClassName: 'nginx', tls: [{ secretName: 'theirs' }] });
  for (const name of ['cert', 'theirs', 'password'])
    await plane.client.create(Secret, { metadata: { name, namespace: 'default' } } as never);
  const read = (name: string, namespace = 'default') => proxy.get(Secret, { namespace, name });
  await vi.waitFor(() => read('cert'), patience);
  await vi.waitFor(() => read('ingress-metrics', 'kube-system'), patience);
  for (const refused of [
    read('theirs'),
    read('password'),
    read('cert', 'kube-system'),
    read('none'),
    proxy.list(Secret),
  ])
    await expect(refused).rejects.toMatchObject({ reason: 'Forbidden' });
  await expect(proxy.delete(Ingress, { namespace: 'default', name: 'ours' })).rejects.toMatchObject({
    reason: 'Forbidden',
  });
  expect((await proxy.list(Ingress)).items).toHaveLength(2);
  // An existing RoleBinding for a service account of this name still grants its permissions.
  await plane.client.create(RoleBinding, {
    metadata: { name: 'proxies', namespace: 'default' },
    subjects: [{ kind: 'ServiceAccount', ...proxies }],
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'edit' },
  });
  await vi.waitFor(() => read('password'), patience);
});
