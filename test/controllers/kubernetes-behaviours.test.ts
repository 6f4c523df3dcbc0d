/**
 * Checks behaviour that the Kubernetes conformance tests cover, on the API server and the controllers
 * together. Each case is one behaviour that clients rely on. The tests in `kubernetes/` compare whole
 * workloads.
 */
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { ConfigMap, Deployment, Namespace, ReplicaSet } from '../../api/kinds/resources.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { patience } from '../kit/eventually.ts';
import { ControlPlane } from './control-plane.ts';

let plane: ControlPlane;
beforeAll(async () => {
  plane = await ControlPlane.start();
  plane.startControllers((client) => client, { certificateAuthority: 'the certificate' });
});
afterAll(() => plane.stop());

const isGone = (read: Promise<unknown>): Promise<boolean> =>
  read.then(
    () => false,
    (error: unknown) => hasReason(error, 'NotFound'),
  );

async function finalize(client: Client, name: string, finalizers: string[]): Promise<Namespace> {
  const namespace = await client.get(Namespace, { name });
  const body = {
    ...namespace,
    spec: { finalizers },
    metadata: { ...namespace.metadata, labels: { x: 'y' } },
  };
  return (await client.raw(`/api/v1/namespaces/${name}/finalize`, { method: 'PUT', body })) as Namespace;
}

const behaviours: [string, (client: Client) => Promise<void>][] = [
  [
    'the orphaned pods of a Deployment are not duplicated, and a recreated Deployment adopts them',
    async (client) => {
      const metadata = { namespace: 'default', name: 'left' };
      const labels = { app: 'left' };
      const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image: 'busybox' }] } };
      const spec = { replicas: 2, selector: { matchLabels: labels }, template };
      const pods = ['left-0-0', 'left-1-0'];
      const settled = async (deployments: number) => {
        await vi.waitFor(async () => expect(await plane.taskNames()).toEqual(pods), patience);
        const [version] = (await client.list(ReplicaSet, { namespace: 'default' })).items;
        // Touch the ReplicaSet, then wait for the pod of a second one. By then the controller has seen the
        // change and would have created any extra pods.
        const body = { metadata: { annotations: { seen: String(deployments) } } };
        await client.patch(ReplicaSet, version!.metadata, { type: 'merge', body });
        await client.create(ReplicaSet, {
          metadata: { ...metadata, name: `other-${deployments}` },
          spec: { ...spec, replicas: 1 },
        });
        const expected = [...pods, `other-${deployments}-0-0`];
        await vi.waitFor(async () => expect(await plane.taskNames()).toEqual(expected), patience);
        await client.delete(ReplicaSet, { ...metadata, name: `other-${deployments}` });
        await vi.waitFor(async () => expect(await plane.taskNames()).toEqual(pods), patience);
      };
      await client.create(Deployment, { metadata, spec });
      await settled(1);
      await client.delete(Deployment, metadata, { propagationPolicy: 'Orphan' });
      await vi.waitFor(
        async () => expect(await isGone(client.get(Deployment, metadata))).toBe(true),
        patience,
      );
      await settled(0);
      await client.create(Deployment, { metadata, spec });
      await settled(2);
    },
  ],
  [
    'the root CA ConfigMap of a namespace is restored when it is deleted or changed',
    async (client) => {
      const key = { namespace: 'default', name: 'kube-root-ca.crt' };
      const isThere = () =>
        vi.waitFor(async () => {
          expect((await client.get(ConfigMap, key)).data).toEqual({ 'ca.crt': 'the certificate' });
        }, patience);
      await isThere();
      await client.delete(ConfigMap, key);
      await isThere();
      await client.patch(ConfigMap, key, { type: 'merge', body: { data: { 'ca.crt': 'x', y: 'z' } } });
      await isThere();
    },
  ],
  [
    'a namespace with a finalizer of its own is emptied, and stays until that is taken off',
    async (client) => {
      const name = 'held';
      await client.create(Namespace, { metadata: { name } });
      const held = await finalize(client, name, ['kubernetes', 'example.com/backup']);
      expect(held.spec.finalizers).toEqual(['kubernetes', 'example.com/backup']);
      expect(held.metadata.labels).not.toHaveProperty('x');
      const key = { namespace: name, name: 'content' };
      await client.create(ConfigMap, { metadata: key });
      await client.delete(Namespace, { name });
      await vi.waitFor(async () => expect(await isGone(client.get(ConfigMap, key))).toBe(true), patience);
      expect((await client.get(Namespace, { name })).status.phase).toBe('Terminating');
      await finalize(client, name, ['kubernetes']);
      await vi.waitFor(
        async () => expect(await isGone(client.get(Namespace, { name }))).toBe(true),
        patience,
      );
    },
  ],
];

it.each(behaviours)('%s', (_behaviour, act) => act(plane.client));
