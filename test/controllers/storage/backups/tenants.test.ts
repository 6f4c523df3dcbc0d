/** What the user of one namespace can do with backups. */
import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  BackupTarget,
  Namespace,
  PersistentVolumeClaim,
  Role,
  RoleBinding,
  Secret,
  VolumeBackup,
  VolumeBackupSchedule,
  VolumeRestore,
} from '../../../../api/kinds/resources.ts';
import type { Client } from '../../../../client/client.ts';
import { BackupWorld, hooks, namespace, variableOf } from './world.ts';

const user = { name: 'tenant', groups: ['system:authenticated'] };
const metadata = { namespace: 'other', name: 'one' };
let world: BackupWorld;
let tenant: Client;
beforeEach(async () => {
  world = await BackupWorld.start();
  tenant = world.line.cluster.clientAs(user);
  await world.client.create(Namespace, { metadata: { name: 'other' } });
});
afterEach(() => world.stop());

async function bind(kind: 'Role' | 'ClusterRole', name: string): Promise<void> {
  await world.client.create(RoleBinding, {
    metadata: { ...metadata, name },
    subjects: [{ kind: 'User', name: user.name }],
    roleRef: { kind, name },
  });
}

async function allowOnlyBackupKinds(): Promise<void> {
  const resources = ['volumebackups', 'volumebackups/status', 'volumebackupschedules', 'volumerestores'];
  await world.client.create(Role, {
    metadata,
    rules: [{ verbs: ['*'], apiGroups: ['gantry.dev'], resources }],
  });
  await bind('Role', metadata.name);
}

it('an editor backs up and restores, but cannot read the target, its password or other backups', async () => {
  await bind('ClusterRole', 'edit');
  await world.addClaim('data', { within: 'other' });
  await tenant.create(VolumeBackupSchedule, { metadata, spec: { schedule: '@daily', hooks } });
  for (const verb of ['backup', 'restore'])
    expect(await world.line.gantry(`volume ${verb} data -n other`, { user })).toMatchObject({ code: 0 });
  for (const read of [
    () => tenant.list(BackupTarget),
    () => tenant.get(Secret, { namespace: 'kube-system', name: 'backup-target-default' }),
    () => tenant.list(VolumeBackup, { namespace }),
  ])
    await expect(read()).rejects.toMatchObject({ reason: 'Forbidden' });
});

it("a data task gets a password that opens only its namespace's repositories", async () => {
  await world.addClaim('data', { within: 'other' });
  for (const within of [namespace, 'other']) await world.line.gantry(`volume backup data -n ${within}`);
  const read = async (name = ''): Promise<Record<string, string>> =>
    (await world.client.get(Secret, { namespace: 'kube-system', name })).data ?? {};
  const mounted = await Promise.all(
    world.started.map(({ spec }) => read(spec.volumes?.find(({ secret }) => secret)?.secret?.secretName)),
  );
  const { password: root } = await read('backup-target-default');
  expect(JSON.stringify(mounted)).not.toContain(root);
  const [check, , first, second] = mounted.map(({ password }) => password);
  expect([check, first, second]).toEqual([undefined, expect.any(String), expect.any(String)]);
  expect(first).not.toBe(second);
});

it('hooks need permission to exec, and a restore needs permission to delete the claim', async () => {
  await allowOnlyBackupKinds();
  const backup = tenant.create(VolumeBackup, { metadata, spec: { claimName: 'data', hooks } });
  await expect(backup).rejects.toThrow('spec.hooks');
  await world.client.create(VolumeBackupSchedule, { metadata, spec: { schedule: '@daily', hooks } });
  const body = { spec: { claimSelector: { matchLabels: { app: 'other' } } } };
  await expect(tenant.patch(VolumeBackupSchedule, metadata, { type: 'merge', body })).rejects.toThrow(
    'spec.hooks',
  );
  const restore = tenant.create(VolumeRestore, { metadata, spec: { claimName: 'data', backupName: 'one' } });
  await expect(restore).rejects.toThrow('spec.claimName');
});

it("a copy of another namespace's status does not lead to its repository or its snapshot", async () => {
  await allowOnlyBackupKinds();
  await world.createBackup('one');
  await world.resultOf('one');
  const [{ status }] = (await world.backups()) as [VolumeBackup];
  const own = await tenant.create(VolumeBackup, { metadata, spec: { claimName: 'data' } });
  await world.resultOf('one', 'other');
  await tenant.patch(VolumeBackup, metadata, { type: 'merge', body: { status } }, { subresource: 'status' });
  await world.line.gantry('volume restore data -n other');
  const { uid } = (await world.client.get(Namespace, { name: 'other' })).metadata;
  const task = world.started.at(-1);
  expect(variableOf(task, 'RESTIC_REPOSITORY')).toBe(`/work/target/other.${uid}/data`);
  expect(variableOf(task, 'TAGS')).toBe(own.metadata.uid);
});

it("a claim that names another namespace's volume is not backed up", async () => {
  const { spec } = await world.claim();
  await world.client.create(PersistentVolumeClaim, { metadata: { ...metadata, name: 'data' }, spec });
  await world.createBackup('one', {}, 'other');
  expect(await world.resultOf('one', 'other')).toMatchObject({ reason: 'ClaimNotBound' });
});
