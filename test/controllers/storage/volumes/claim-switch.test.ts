/** Holding a claim and switching it to another volume, against the real API server and volume controllers. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  RoleBinding,
  Task,
} from '../../../../api/kinds/resources.ts';
import { heldByAnnotation, holderOf } from '../../../../api/kinds/storage/claim-hold.ts';
import {
  holdClaim,
  releaseClaim,
  replacementVolume,
  switchClaims,
} from '../../../../controllers/storage/volumes/claim-switch.ts';
import { eventually } from '../../../kit/eventually.ts';
import { ControlPlane } from '../../control-plane.ts';

const key = { namespace: 'default', name: 'data' };
const holder = 'VolumeMove/data';
let plane: ControlPlane;

const claim = () => plane.client.get(PersistentVolumeClaim, key);
const volume = (name = '') => plane.client.get(PersistentVolume, { name });
const hold = async () => holdClaim(plane.controllersClient(), await claim(), holder);

async function bind(name: string, node: string): Promise<Error | undefined> {
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  const spec = { containers: [{ name: 'main', image: 'busybox' }], volumes };
  await plane.client.create(Task, { metadata: { ...key, name }, spec });
  return (await plane.client.commit({ mode: 'Incremental', binds: [{ ...key, name, node }] }))[0];
}

async function switchToNew(): Promise<void> {
  const current = await claim();
  const one = { claim: current, from: await volume(current.spec.volumeName), to: await volume('new') };
  await switchClaims(plane.controllersClient(), [one], { holder });
}

beforeEach(async () => {
  plane = await ControlPlane.start();
  for (const name of ['n1', 'n2']) {
    await plane.addNode(name, { leaseDurationSeconds: 3600 });
    const body = { status: { volumeDirectory: '/v', allocatable: { 'ephemeral-storage': '10Gi' } } };
    await plane.client.patch(Node, { name }, { type: 'merge', body }, { subresource: 'status' });
  }
  const created = await plane.client.create(PersistentVolumeClaim, {
    metadata: key,
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  });
  expect(await bind('first', 'n1')).toBeUndefined();
  const replacement = replacementVolume(created, { name: 'new', node: 'n2', directory: '/v' });
  await plane.controllersClient().create(PersistentVolume, replacement);
});
afterEach(() => plane.stop());

it('no task is bound to a held claim until it is released', async () => {
  await hold();
  await hold();
  await releaseClaim(plane.controllersClient(), await claim(), 'Other/x');
  expect((await bind('second', 'n1'))?.message).toContain('is held by VolumeMove/data');
  await expect(holdClaim(plane.controllersClient(), await claim(), 'Other/x')).rejects.toThrow('is held by');
  await releaseClaim(plane.controllersClient(), await claim(), holder);
  expect(await bind('third', 'n1')).toBeUndefined();
});

it('a claim is switched only while it is held and unused, and its old volume is then reclaimed', async () => {
  const old = (await claim()).spec.volumeName;
  await expect(switchToNew()).rejects.toThrow('is not held');
  await hold();
  await expect(switchToNew()).rejects.toThrow('task first still uses');
  await plane.end('first');
  await switchToNew();
  expect(await bind('second', 'n1')).toBeDefined();
  expect(await bind('third', 'n2')).toBeUndefined();
  plane.startControllers();
  await eventually('the old volume is deleted', async () => (await volume(old)).metadata.deletionTimestamp);
  await eventually('the claim is Bound', async () => (await claim()).status.phase === 'Bound');
  expect((await volume('new')).metadata.deletionTimestamp).toBeUndefined();
});

it('a claim is not switched from a volume that is not its own, or to one that is being deleted', async () => {
  await hold();
  await plane.end('first');
  const wrong = { claim: await claim(), from: await volume('new'), to: await volume('new') };
  await expect(switchClaims(plane.controllersClient(), [wrong], { holder })).rejects.toThrow(
    'claim data is not bound to volume new',
  );
  await plane.client.delete(PersistentVolume, { name: 'new' });
  await expect(switchToNew()).rejects.toThrow('volume new is being deleted');
  expect(await claim()).toEqual(wrong.claim);
});

it('a tenant can neither hold, release nor switch a claim', async () => {
  await plane.client.create(RoleBinding, {
    metadata: { ...key, name: 'owner' },
    subjects: [{ kind: 'User', name: 'ann' }],
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin' },
  });
  const tenant = plane.clientAs({ name: 'ann', groups: ['system:authenticated'] });
  const patch = (body: Record<string, unknown>) =>
    tenant.patch(PersistentVolumeClaim, key, { type: 'merge', body });
  const annotate = (value: string | null) =>
    patch({ metadata: { annotations: { [heldByAnnotation]: value } } });
  await eventually('the binding applies', () => tenant.get(PersistentVolumeClaim, key).catch(() => false));
  expect(holderOf(await annotate('me'))).toBeUndefined();
  await hold();
  expect(holderOf(await annotate(null))).toBe(holder);
  await expect(patch({ spec: { volumeName: 'new' } })).rejects.toThrow('spec.volumeName');
  await expect(patch({ spec: { volumeName: null } })).rejects.toThrow('spec.volumeName');
});
