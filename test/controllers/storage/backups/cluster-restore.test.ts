// @module-tag ci
/** What `gantry restore` and `gantry undo` do to volume backups, and the restore of one namespace with its volumes. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { scheduleLabel } from '../../../../api/kinds/backups/backup-names.ts';
import {
  BackupTarget,
  ConfigMap,
  Namespace,
  Node,
  PersistentVolume,
  PersistentVolumeClaim,
  RoleBinding,
  Secret,
  VolumeBackup,
  VolumeBackupSchedule,
} from '../../../../api/kinds/resources.ts';
import { localVolume } from '../../../../api/kinds/storage/local-volume.ts';
import {
  dataMissingAnnotation,
  hasDataAnnotation,
  isUnconfirmed,
  mountErrorAnnotation,
  unconfirmedAnnotation,
} from '../../../../api/kinds/storage/volume-names.ts';
import { ApiError, undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import type { NodeClient } from '../../../../api/server/agents/node-client.ts';
import { reconcileNamespace } from '../../../../controllers/deletion/namespace/namespace.ts';
import { ControlPlane } from '../../control-plane.ts';
import { BackupWorld, namespace } from './world.ts';

let world: BackupWorld;
let directory: string;
let file: string;
/** The paths of the volumes that the agents have on their disks, or undefined if they do not respond. */
let heldPaths: string[] | undefined;
const nodeClient = {
  async stream({ pathname }: URL) {
    if (!heldPaths || pathname !== '/stats/volumes') throw new ApiError('ServiceUnavailable', 'no response');
    const body = Readable.from([Buffer.from(JSON.stringify({ paths: heldPaths }))]);
    return Object.assign(body, { headers: { 'content-type': 'application/json' } });
  },
} as Partial<NodeClient> as NodeClient;

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'gantry-restore-'));
  file = join(directory, 'a.backup');
  world = await BackupWorld.start({ nodeClient });
});
afterEach(async () => {
  await world.stop();
  rmSync(directory, { recursive: true });
});

const gantry = (words: string) => world.line.gantry(words);
const phases = async () =>
  Object.fromEntries((await world.backups()).map(({ metadata, status }) => [metadata.name, status.phase]));
const merge = (body: Record<string, unknown>) => ({ type: 'merge', body }) as const;

async function backUp(name: string, spec: object = {}): Promise<void> {
  await world.createBackup(name, spec);
  await world.resultOf(name);
  await world.pass(2000);
}

async function deleteBackup(name: string): Promise<void> {
  await world.client.delete(VolumeBackup, { namespace, name });
  await world.until(async () => !(name in (await phases())));
}

it('a restore does not revive a pruned backup as completed, and its preview says so', async () => {
  await backUp('one');
  await backUp('two');
  await gantry(`backup ${file}`);
  await deleteBackup('two');
  expect((await gantry(`restore ${file}`)).out).toMatch(/shop\/two +target default no longer holds its data/);
  await gantry(`restore ${file} --yes`);
  await world.until(async () => (await phases())['two'] !== 'Unknown');
  expect(await phases()).toEqual({ one: 'Completed', two: 'Missing' });
});

it('a restore keeps a newer target and its password, and undo does not replace that password', async () => {
  await gantry(`backup ${file}`);
  await gantry('volume backup-target /mnt/late --target late');
  await backUp('one', { targetName: 'late' });
  const key = { namespace: 'kube-system', name: 'backup-target-late' };
  const { data } = await world.client.get(Secret, key);
  expect((await gantry(`restore ${file} --yes`)).out).toMatch(
    /keep +Secret +kube-system\/backup-target-late +it holds the password/,
  );
  expect((await world.client.get(Secret, key)).data).toEqual(data);
  expect((await world.client.list(BackupTarget)).items).toHaveLength(2);

  await world.client.patch(Secret, key, merge({ data: { password: btoa('the right one') } }));
  await world.pass(5000);
  expect((await gantry('undo -n kube-system secret/backup-target-late')).err).toContain(
    'its present password opens the backups',
  );
});

it('an outage of a target does not let its password be replaced', async () => {
  const key = { namespace: 'kube-system', name: 'backup-target-default' };
  const replace = () => gantry('volume backup-target /mnt/backups --password-file package.json');
  await world.client.patch(Secret, key, merge({ data: { password: btoa('the right one') } }));
  await world.pass(5000);
  world.faults.set('backup-target', 'TargetUnreachable: the disk is not mounted');
  await world.client.patch(Secret, key, merge({ data: { password: btoa('also right') } }));
  await world.pass(5000);
  expect((await gantry('undo -n kube-system secret/backup-target-default')).err).toContain(
    'its present password opens',
  );
  expect((await replace()).err).toContain('cannot be changed');
  world.faults.set('backup-target', 'WrongPassword: the password does not open the target');
  await gantry('volume backup-target /mnt/backups');
  world.faults.clear();
  expect((await replace()).code).toBe(0);
});

it('undo does not claim to bring back a deleted backup', async () => {
  await backUp('one');
  await deleteBackup('one');
  expect(await world.gantry('undo volumebackup/one')).toMatchObject({
    code: 1,
    err: expect.stringMatching(/would take a new backup.*--import -n shop/),
  });
  expect(await phases()).toEqual({});
});

it.each([
  ['restore', () => `restore ${file} --yes`],
  ['undo', () => 'undo -n shop volumebackupschedule/nightly'],
])('%s of a shorter retention expires no backup', async (_command, words) => {
  const metadata = { namespace, name: 'nightly' };
  await world.client.create(VolumeBackupSchedule, {
    metadata,
    // Up to two virtual minutes pass while a command reads or writes a file, which must not start another backup.
    spec: { schedule: '@every 10m', retention: { last: 1 } },
  });
  await gantry(`backup ${file}`);
  await world.client.patch(VolumeBackupSchedule, metadata, merge({ spec: { retention: { last: 5 } } }));
  for (let run = 0; run < 3; run++) await world.pass(600_000);
  await world.pass(5000);
  const before = await phases();
  expect(Object.values(before)).toEqual(['Completed', 'Completed', 'Completed']);
  expect((await gantry(words())).out.match(/kept until you delete it/g)).toHaveLength(2);
  await world.pass(10_000);
  expect((await world.client.get(VolumeBackupSchedule, metadata)).spec.retention.last).toBe(1);
  expect(await phases()).toEqual(before);
});

it('the preview of a restore names a claim that stays Lost', async () => {
  await gantry(`backup ${file}`);
  await world.client.delete(Node, { name: 'n1' });
  await world.pass();
  expect((await gantry(`restore ${file}`)).out).toMatch(
    /keep +PersistentVolumeClaim +shop\/data +it is Lost/,
  );
});

it('undo does not return a backup to the schedule that would expire it', async () => {
  await backUp('one');
  const key = { namespace, name: 'one' };
  const label = (value: string | null) =>
    world.client.patch(VolumeBackup, key, merge({ metadata: { labels: { [scheduleLabel]: value } } }));
  const { resourceVersion } = (await label('nightly')).metadata;
  await label(null);
  expect((await world.gantry(`undo volumebackup/one --to ${resourceVersion}`)).code).toBe(0);
  expect((await world.client.get(VolumeBackup, key)).metadata.labels?.[scheduleLabel]).toBeUndefined();
});

it('volume restore --lost fails while a restored claim is unconfirmed', async () => {
  const { volumeName: name = '' } = (await world.claim()).spec;
  await world.client.patch(
    PersistentVolume,
    { name },
    merge({ metadata: { annotations: { [unconfirmedAnnotation]: 'true' } } }),
  );
  await world.pass();
  expect(await gantry('volume restore --lost -A')).toMatchObject({
    code: 1,
    out: '',
    err: expect.stringMatching(/shop\/data: .*node n1 has not confirmed its data/),
  });
});

describe('the restore of one namespace', () => {
  const other = { namespace: 'default', name: 'other' };
  const volumes = async () => (await world.client.list(PersistentVolume)).items;

  /** Deletes the namespace as its controller does. The agent removes the volumes that are reclaimed. */
  async function deleteNamespace(): Promise<void> {
    const { client } = world;
    await client.delete(Namespace, { name: namespace });
    const { cluster } = world.line;
    const context = { client: ControlPlane.around(cluster).controllersClient(), clock: cluster.clock };
    const ending = () => client.get(Namespace, { name: namespace }).catch(undefinedIfNotFound);
    for (let round = 0; round < 4; round++) {
      const present = await ending();
      if (present) await reconcileNamespace(present, context);
      await world.pass(1000);
    }
    expect(await ending()).toBeUndefined();
    for (const { metadata } of await volumes())
      if (metadata.deletionTimestamp)
        await client.patch(PersistentVolume, metadata, merge({ metadata: { finalizers: null } }));
  }

  /** Restores the namespace, while the agent reports that it does not have the restored volumes. */
  async function restoreNamespace(): ReturnType<typeof gantry> {
    const annotations = {
      [unconfirmedAnnotation]: null,
      [hasDataAnnotation]: 'true',
      [dataMissingAnnotation]: 'true',
    };
    let agent: Promise<void> | undefined;
    const report = async (): Promise<void> => {
      for (const { metadata } of (await volumes()).filter(isUnconfirmed))
        await world.client.patch(PersistentVolume, metadata, merge({ metadata: { annotations } }));
    };
    const onOut = (soFar: string): void => {
      if (soFar.includes('were restored')) agent ??= report();
    };
    const result = await world.line.gantry(`restore ${file} --namespace shop --yes`, { onOut });
    await agent;
    return result;
  }

  beforeEach(async () => {
    await world.client.create(ConfigMap, { metadata: other, data: { text: 'old' } });
    await world.client.create(ConfigMap, { metadata: { namespace, name: 'own' } });
    await backUp('one');
    await gantry(`backup ${file}`);
    await world.client.patch(ConfigMap, other, merge({ data: { text: 'new' } }));
  });

  it.each([false, true])(
    'uses a backup that is newer than the file (namespace recreated: %s)',
    async (isRecreated) => {
      await backUp('two');
      const { metadata, status } = await world.client.get(VolumeBackup, { namespace, name: 'two' });
      await deleteNamespace();
      if (isRecreated) {
        await world.client.create(Namespace, { metadata: { name: namespace } });
        await world.addClaim('fresh');
        await backUp('three', { claimName: 'fresh' });
      }
      expect((await gantry(`restore ${file} -n shop`)).out).toContain(
        `data   ${status.startTime}, in target default`,
      );
      expect(await restoreNamespace()).toMatchObject({
        code: 0,
        out: expect.stringContaining('data restored from backup two'),
      });
      expect(JSON.stringify(world.started.at(-1)?.spec.containers)).toContain(metadata.uid);
      await world.until(async () => (await world.claim()).status.phase === 'Bound');
      expect(await phases()).toEqual({
        one: 'Completed',
        two: 'Completed',
        ...(isRecreated && { three: 'Completed' }),
      });
      expect((await world.client.list(ConfigMap, { namespace })).items).toHaveLength(1);
      expect((await world.client.get(ConfigMap, other)).data).toEqual({ text: 'new' });
      expect((await restoreNamespace()).out).toMatch(/^Nothing to restore: namespace shop/);
    },
  );

  it('is previewed with what the node holds', async () => {
    const [{ metadata, spec }] = (await volumes()) as [PersistentVolume];
    await world.client.patch(
      PersistentVolume,
      metadata,
      merge({ metadata: { annotations: { [hasDataAnnotation]: 'true' } } }),
    );
    const status = {
      addresses: [{ type: 'InternalIP', address: '192.0.2.1' }],
      daemonEndpoints: { kubeletEndpoint: { Port: 10250 } },
    };
    await world.client.patch(Node, { name: 'n1' }, merge({ status }), { subresource: 'status' });
    file = join(directory, 'b.backup');
    await gantry(`backup ${file}`);
    await deleteNamespace();
    const preview = () => gantry(`restore ${file} -n shop`);
    heldPaths = ['/elsewhere'];
    expect((await preview()).out).toMatch(/shop\/data +node n1 does not have its data; the claim is Lost/);
    heldPaths = [spec.local!.path];
    expect((await preview()).out).toMatch(/shop\/data +node n1 has its volume/);
    heldPaths = undefined;
    expect(await preview()).toMatchObject({
      out: expect.stringMatching(/shop\/data +node n1 must confirm its data/),
      err: expect.stringContaining('not compared with the volumes on node n1: no response'),
    });
  });

  it('uses a retained volume, also if the claim was moved to it after the backup', async () => {
    expect((await world.gantry('volume restore data')).code).toBe(0);
    const { volumeName = '' } = (await world.claim()).spec;
    await world.client.patch(
      PersistentVolume,
      { name: volumeName },
      merge({ spec: { persistentVolumeReclaimPolicy: 'Retain', capacity: { storage: '2Gi' } } }),
    );
    await deleteNamespace();
    const { code, out } = await restoreNamespace();
    expect([code, out]).toEqual([0, expect.stringContaining(`it gets its volume ${volumeName} back`)]);
    await world.pass(1000);
    expect(await world.claim()).toMatchObject({
      spec: { volumeName, resources: { requests: { storage: '2Gi' } } },
      status: { phase: 'Bound' },
    });
    expect(await volumes()).toMatchObject([{ status: { phase: 'Bound' } }]);
  });

  it('keeps the volume of a claim that was already Lost, whose image may only have failed to mount', async () => {
    const { volumeName: name = '' } = (await world.claim()).spec;
    const annotations = {
      [hasDataAnnotation]: 'true',
      [dataMissingAnnotation]: 'true',
      [mountErrorAnnotation]: 'no free loop device',
    };
    await world.client.patch(PersistentVolume, { name }, merge({ metadata: { annotations } }));
    expect(await restoreNamespace()).toMatchObject({
      code: 0,
      err: expect.stringContaining(`${name} could not be mounted`),
    });
    await world.pass(1000);
    const states = (await volumes()).map(({ metadata, spec }) => [
      metadata.name === name,
      spec.persistentVolumeReclaimPolicy,
      metadata.deletionTimestamp,
    ]);
    expect(states.sort()).toEqual([
      [false, 'Delete', undefined],
      [true, 'Retain', undefined],
    ]);
  });

  it('fails for a claim that the file has as Pending and that has later backups, and names the remedy', async () => {
    const { accessModes, resources } = (await world.claim()).spec;
    const claim = await world.client.create(PersistentVolumeClaim, {
      metadata: { namespace, name: 'late' },
      spec: { accessModes, resources },
    });
    file = join(directory, 'b.backup');
    await gantry(`backup ${file}`);
    const place = { node: 'n1', directory: '/volumes' };
    await world.client.create(PersistentVolume, localVolume(claim, { reclaimPolicy: 'Delete' }, place));
    await world.pass(1000);
    await backUp('two', { claimName: 'late' });
    await deleteNamespace();
    expect(await restoreNamespace()).toMatchObject({
      code: 1,
      err: expect.stringMatching(
        /late was not restored: .*later backups.*'gantry volume restore -n shop late'/,
      ),
    });
    expect((await world.gantry('volume restore late')).code).toBe(0);
    expect((await restoreNamespace()).code).toBe(0);
  });

  it('does not fall back to an older backup while a target cannot be read, and continues when it is repeated', async () => {
    await deleteNamespace();
    world.faults.set('backup-listing', 'TargetUnreachable: the disk is not mounted');
    expect(await restoreNamespace()).toMatchObject({
      code: 1,
      err: expect.stringContaining('may hold a newer backup'),
    });
    expect((await world.client.get(PersistentVolumeClaim, { namespace, name: 'data' })).status.phase).toBe(
      'Lost',
    );
    world.faults.clear();
    expect(await restoreNamespace()).toMatchObject({
      code: 0,
      out: expect.stringContaining('restored from backup one'),
    });
  });

  it('is refused for a namespace that the file lacks, and for a user who administers only that namespace', async () => {
    expect((await gantry(`restore ${file} -n shp --yes`)).err).toContain('the backup has no namespace "shp"');
    await world.client.create(RoleBinding, {
      metadata: { namespace, name: 'eve' },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'admin' },
      subjects: [{ kind: 'User', name: 'eve' }],
    });
    const user = { name: 'eve', groups: ['system:authenticated'] };
    expect((await world.line.gantry(`restore ${file} -n shop --yes`, { user })).err).toMatch(
      /forbidden|cannot/i,
    );
    await expect(
      world.line.cluster.clientAs(user).raw('/api/v1/nodes/n1/proxy/stats/volumes'),
    ).rejects.toMatchObject({ reason: 'Forbidden' });
  });
});
