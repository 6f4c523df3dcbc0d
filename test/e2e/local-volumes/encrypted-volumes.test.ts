// @module-tag release
/**
 * Follows an encrypted volume through everything that copies it or could lose its key. The cluster and its backups are
 * on a disk image that the test reads as raw bytes, so it also finds temporary files that have been deleted.
 */

import { randomUUID } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { PersistentVolume, PersistentVolumeClaim, Secret, Task } from '../../../api/kinds/resources.ts';
import { writeJson } from '../../../cluster/host/json-file.ts';
import { signal } from '../../../cluster/host/process-identity.ts';
import { type LeaveFlags, leaveCluster } from '../../../cluster/install/leave.ts';
import type { MachineContext } from '../../../cluster/install/machine-context.ts';
import { createMachineHome, kubeconfigIn, machineHome } from '../../../cluster/install/machine-home.ts';
import { unmountAt } from '../../../nodeagent/volumes/task-directory.ts';
import { encryptedClass } from '../../kit/encrypted-class.ts';
import { eventually } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import { manifest, scriptTemplate, TestNamespace } from '../features/test-namespace.ts';
import { LocalCluster } from '../local-cluster.ts';
import { claimOf, podWith } from '../volume-manifests.ts';
import { filesWith, keyForms } from './plain-text.ts';

describe('an encrypted volume', needs(program('restic'), program('mkfs.ext4')), () => {
  const cluster = new LocalCluster('encrypted');
  const [shop, system] = [new TestNamespace(cluster, 'shop'), new TestNamespace(cluster, 'kube-system')];
  const disk = scratchPath('gantry-disk-');
  const onDisk = (name = ''): string => join(dirname(cluster.environment['GANTRY_HOME']!), name);
  const marker = randomUUID();
  /** Every key that has existed so far. */
  const keys: Buffer[] = [];

  const inPod = (pod: string, script: string, input = '') =>
    cluster.gantry(['exec', '-i', '-n', 'shop', pod, '--', 'sh', '-ec', script], { input: `${input}\n` });
  /** Uses the text as a file's name and content, and as a link's target. The audit log would record an argument. */
  const write = async (pod: string, text: string): Promise<void> => {
    const script = 'read m; cd /data; yes $m | head -n 60000 > $m; ln -s $m link; sync . $m';
    expect(await inPod(pod, script, text)).toMatchObject({ exitCode: 0 });
  };
  const expectData = (pod = 'db-0') =>
    eventually(`${pod} has the data`, async () => (await inPod(pod, 'uniq /data/link')).stdout === marker);
  const claim = (name = 'data-db-0') => shop.get<PersistentVolumeClaim>('pvc', name);
  const expectEncrypted = async (name?: string): Promise<void> => {
    await eventually(
      'the claim is encrypted',
      async () => (await claim(name)).metadata.annotations?.['gantry.dev/encrypted'] === 'true',
    );
    keys.push(...keyForms(await system.list<Secret>('secrets')));
  };
  const isOnDisk = async (needles: readonly (string | Buffer)[]): Promise<boolean> => {
    await execa('sync', ['--file-system', onDisk()]);
    return (await filesWith(needles, disk, cluster.runDirectory)).length > 0;
  };

  beforeAll(async () => {
    await execa('mkfs.ext4', ['-q', disk, '3G']);
    await execa('mount', ['-o', 'loop', disk, onDisk()]);
    mkdirSync(onDisk('target'));
    await cluster.up('--nodes', '2');
    await TestNamespace.create(cluster, 'shop');
    await cluster.succeed('volume', 'backup-target', onDisk('target'));
    await shop.apply(encryptedClass);
    await cluster.succeed('backup', onDisk('before.backup'));
    const labels = { app: 'db' };
    const pod = scriptTemplate('sleep 1d', { volumeMounts: [{ name: 'data', mountPath: '/data' }] });
    const spec = {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, ...pod },
      volumeClaimTemplates: [claimOf('data', 'encrypted', 'ReadWriteOnce')],
    };
    await shop.apply(manifest('apps/v1', 'StatefulSet', 'db', { spec }));
    await eventually('db-0 runs', async () => (await inPod('db-0', 'true')).exitCode === 0);
    await write('db-0', marker);
    await expectEncrypted();
  });

  afterAll(async () => {
    if (existsSync(cluster.directory))
      await cluster.gantry(['down', '--delete-volumes', '--name', cluster.name]);
    await unmountAt(onDisk());
    rmSync(disk, { force: true });
    await cluster.remove();
  });

  it('grows, at the latest when its task restarts', async () => {
    await shop.output(
      'patch',
      'pvc',
      'data-db-0',
      '-p',
      '{"spec":{"resources":{"requests":{"storage":"40Mi"}}}}',
    );
    await eventually('the node has enlarged the image', async () => {
      const { stdout } = await execa('find', [cluster.directory, '-name', 'disk.ext4', '-size', '+40M']);
      return stdout !== '';
    });
    await shop.output('delete', 'pod', 'db-0');
    await expectData();
    expect(await inPod('db-0', 'head -c 36m /dev/zero > /data/big; rm /data/big')).toMatchObject({
      exitCode: 0,
    });
    await eventually(
      'the claim has grown',
      async () => (await claim()).status.capacity?.['storage'] === '40Mi',
    );
  });

  it('is cloned from its snapshot into an encrypted volume, but not into a plain one', async () => {
    await shop.output('volume', 'snapshot', 'data-db-0', '--as', 'copy');
    const plain = await shop.gantry(
      'volume',
      'clone',
      'snapshot/copy',
      '--as',
      'plain',
      '--storage-class',
      'local',
    );
    expect(plain.stderr).toContain('the source is encrypted');
    await shop.output('volume', 'clone', 'snapshot/copy', '--as', 'clone');
    await shop.apply(podWith('reader', { persistentVolumeClaim: { claimName: 'clone' } }));
    await expectData('reader');
    await expectEncrypted('clone');
    await shop.output('delete', 'pod/reader', 'pvc/clone', 'pvc/plain', 'volumesnapshot/copy');
  });

  it('moves to another node', async () => {
    const node = async () => (await shop.get<Task>('task', 'db-0')).spec.nodeName;
    const before = await node();
    await shop.output('volume', 'move', 'data-db-0');
    await expectData();
    expect(await node()).not.toBe(before);
    await expectEncrypted();
  });

  it('is backed up although the agent is killed while it has a copy of the files', async () => {
    const { nodeName = '' } = (await shop.get<Task>('task', 'db-0')).spec;
    const backup = shop.output('volume', 'backup', 'data-db-0');
    const views = join(cluster.directory, 'nodes', nodeName, 'views');
    const hasView = async () =>
      (await execa('find', [views, '-name', '*.image'], { reject: false })).stdout !== '';
    await eventually('the agent makes its copy', hasView);
    signal(cluster.parts.parts[`node-${nodeName}`]!, 'SIGKILL');
    await backup;
    await eventually('the copy is deleted', async () => !(await hasView()));
  });

  it('keeps its key through a key rotation, a restore of an older file, gantry down and a restart', async () => {
    await cluster.succeed('key', 'rotate');
    await cluster.succeed('backup', onDisk('now.backup'));
    const { stdout } = await cluster.succeed('restore', onDisk('before.backup'), '--yes');
    expect(stdout).toMatch(/keep +Secret +kube-system\/volume-key-/);
    await shop.output('delete', 'storageclass', 'encrypted');
    expect((await cluster.gantry(['down', '--name', cluster.name])).stderr).toContain(
      'their keys would be deleted',
    );
    await cluster.succeed('down', '--keep-data', '--name', cluster.name);
    await cluster.up('--nodes', '2');
    await cluster.succeed('restore', onDisk('now.backup'), '--yes');
    await expectData();
  });

  it('keeps the last server from leaving, although the volume is on another machine', async () => {
    const home = machineHome({ config: onDisk('config'), data: onDisk('data'), run: onDisk('run') });
    await createMachineHome(home);
    await writeJson(home.recordFile, { cluster: 'c', name: randomUUID(), server: {} });
    copyFileSync(cluster.environment['KUBECONFIG']!, kubeconfigIn(home, 'admin'));
    const { volumeName } = (await claim()).spec;
    const leaving = leaveCluster({ force: true, timeout: '1s' } as LeaveFlags, { home } as MachineContext);
    await expect(leaving).rejects.toThrow(`cannot be kept:\n  ${volumeName}\n`);
  });

  it('is Lost after a reboot without its key, and Bound once the key is back', async () => {
    const { volumeName = '' } = (await claim()).spec;
    const secret = (await system.list<Secret>('secrets')).find(({ metadata }) =>
      metadata.name.includes(volumeName),
    );
    // Admission keeps the key of an existing volume, so the test takes the volume away for a moment.
    const volume = await shop.get<PersistentVolume>('pv', volumeName);
    await shop.output('patch', 'pv', volumeName, '-p', '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}');
    await cluster.succeed('backup', onDisk('retained.backup'));
    await cluster.succeed('delete', 'namespace', 'shop');
    await cluster.succeed('delete', 'pv', volumeName);
    await system.output('delete', 'secret', secret!.metadata.name);
    await cluster.succeed('down', '--keep-data', '--name', cluster.name);
    await cluster.up('--nodes', '2');
    await TestNamespace.create(cluster, 'probe');
    const { annotations = {} } = volume.metadata;
    const claimRef = { namespace: 'probe', name: 'data' };
    const probe = new TestNamespace(cluster, 'probe');
    await probe.apply(
      {
        ...volume,
        metadata: { name: volumeName, annotations },
        spec: { ...volume.spec, claimRef, persistentVolumeReclaimPolicy: 'Retain' },
      },
      claimOf('data', 'encrypted', 'ReadWriteOnce'),
    );
    await eventually('the claim says that the key is missing', async () =>
      /ClaimLost.*volume-key-.* does not exist/.test(await probe.output('describe', 'pvc', 'data')),
    );
    await system.output('undo', `secret/${secret!.metadata.name}`);
    await probe.waitFor('pvc/data', 'jsonpath={.status.phase}=Bound');
    await cluster.succeed('delete', 'namespace/probe', `pv/${volumeName}`);
    await system.output('delete', 'secret', secret!.metadata.name);
    await cluster.succeed('restore', onDisk('retained.backup'), '--namespace', 'shop', '--yes');
    // The volume is still unlocked, so its data alone would not show that the key is back.
    expect((await system.get<Secret>('secret', secret!.metadata.name)).data).toEqual(secret!.data);
    await expectData();
    expect((await claim()).spec.volumeName).toBe(volumeName);
  });

  it('returns after the loss of all machines', async () => {
    await cluster.succeed('key', 'save', onDisk('cluster.keys'));
    await cluster.succeed('backup', '--volumes', onDisk('cluster.backup'));
    await cluster.succeed('down', '--delete-volumes', '--name', cluster.name);
    await cluster.up('--nodes', '1');
    await cluster.succeed('key', 'add', onDisk('cluster.keys'));
    await cluster.succeed('restore', onDisk('cluster.backup'), '--yes');
    await cluster.succeed('remove', 'n2');
    await cluster.succeed('volume', 'backup-target', '--import', '-A');
    await cluster.succeed('volume', 'restore', '--lost', '-A');
    await expectData();
    await expectEncrypted();
    const plain = await shop.gantry(
      'volume',
      'restore',
      'data-db-0',
      '--as',
      'plain',
      '--storage-class',
      'local',
    );
    expect(plain.stderr).toContain('the source is encrypted');
  });

  it('has left neither its data nor a key on the disk, unlike a plain volume', async () => {
    expect(keys.length).toBeGreaterThan(0);
    expect(await isOnDisk([marker, ...keys])).toBe(false);
    const visible = randomUUID();
    const pod = podWith('control', { persistentVolumeClaim: { claimName: 'control' } });
    await shop.apply(claimOf('control', 'local', 'ReadWriteOnce'), pod);
    await shop.waitFor('pod/control', 'condition=Ready');
    await write('control', visible);
    expect(await isOnDisk([visible])).toBe(true);
  });
});
