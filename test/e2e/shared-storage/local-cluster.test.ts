// @module-tag ci
/** Tests the StorageClass `shared` with real Ceph on a local cluster. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { PersistentVolume, PersistentVolumeClaim, Secret } from '../../../api/kinds/resources.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { signal } from '../../../cluster/host/process-identity.ts';
import { eventually } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { LocalCluster } from '../local-cluster.ts';
import { listOf, podWithClaim, sharedClaim } from './objects.ts';

describe('shared storage', needs(program('ceph-osd')), () => {
  const cluster = new LocalCluster('shared');
  const apply = (...items: object[]): Promise<unknown> =>
    cluster.gantry(['apply', '-f', '-'], { input: JSON.stringify(listOf(...items)), reject: true });
  const ready = (...pods: string[]): Promise<unknown> =>
    cluster.succeed('wait', ...pods.map((pod) => `pod/${pod}`), '--for=condition=Ready', '--timeout=110s');
  const attempt = (pod: string, script: string) => cluster.kubectl('exec', pod, '--', 'sh', '-ec', script);
  const run = async (pod: string, script: string): Promise<string> => {
    const { exitCode, stdout, stderr } = await attempt(pod, script);
    if (exitCode !== 0) throw new Error(`${script}: ${stderr}`);
    return stdout;
  };
  const claimNamed = (name: string) => cluster.json<PersistentVolumeClaim>('get', 'pvc', name);
  const volumeOf = async (claim: string): Promise<string> => (await claimNamed(claim)).spec.volumeName ?? '';
  const inOperator = async (...command: string[]) => {
    const monitors = ['-n', 'kube-system', '-l', 'storage.gantry.dev/role=monitor', '-o', 'name'];
    const [monitor = ''] = (await cluster.kubectl('get', 'pods', ...monitors)).stdout.split('\n');
    return cluster.kubectl('exec', '-n', 'kube-system', monitor, '-c', 'operator', '--', ...command);
  };

  beforeAll(async () => {
    await cluster.up('--nodes', '4');
    await cluster.succeed('label', 'node', 'n4', 'gantry.dev/shared-storage=false');
    await cluster.gantry(['storage', 'enable', '--node-size', '4Gi'], { timeout: 330_000, reject: true });
  }, 480_000);
  afterAll(() => cluster.remove());

  it('lets tasks on three nodes share a claim', async () => {
    await apply(
      sharedClaim('data', '16Mi'),
      sharedClaim('other', '16Mi'),
      podWithClaim('a', { node: 'n1', claim: 'data' }),
      podWithClaim('b', { node: 'n2', claim: 'data', spec: { securityContext: { runAsUser: 1000 } } }),
      podWithClaim('c', { node: 'n3', claim: 'data' }),
      podWithClaim('host', { node: 'n3', claim: 'other', spec: { hostNetwork: true } }),
    );
    await ready('a', 'b', 'c', 'host');
    for (const pod of ['b', 'a', 'c']) await run(pod, `echo ${pod} >> /data/log`);
    expect(await run('b', 'cat /data/log')).toBe('b\na\nc');
    await run('a', 'umask 077; echo secret > /data/private');
    expect((await attempt('b', 'cat /data/private')).stderr).toContain('Permission denied');
    await eventually('the claim shows its health', async () => {
      const { metadata, status } = await claimNamed('data');
      const replicas = metadata.annotations?.['gantry.dev/replicas'];
      return replicas === 'n1,n2,n3' && !isConditionTrue(status.conditions, 'Degraded');
    });
  });

  describe('with these claims', { tags: ['release'] }, () => {
    it('prefers the nodes that hold replicas', async () => {
      await apply(podWithClaim('near', { node: '', claim: 'data', spec: { nodeSelector: {} } }));
      await ready('near');
      expect((await cluster.gantry(['why', 'task/near'])).stdout).toContain('this node holds replicas of');
    });

    it('enforces the size of a claim, which grows online', async () => {
      const fill = 'dd if=/dev/zero of=/data/large bs=1M count=32 conv=fsync';
      expect((await attempt('a', fill)).stderr).toContain('Disk quota exceeded');
      const raise = `python3 -c "import os; os.setxattr('/data', 'ceph.quota.max_bytes', b'0')"`;
      expect((await attempt('a', raise)).stderr).toContain('PermissionError');
      const patch = JSON.stringify({ spec: { resources: { requests: { storage: '128Mi' } } } });
      await cluster.succeed('patch', 'pvc', 'data', '-p', patch);
      await eventually('it has grown', async () => {
        return (await claimNamed('data')).status.capacity?.['storage'] === '128Mi';
      });
      await eventually('the file fits', () => run('a', `${fill}; rm /data/large`));
    });

    it("refuses a task on the host network that has no key, or only its own volume's", async () => {
      expect(await run('host', 'ls -A /data')).toBe('');
      const [own, foreign] = [await volumeOf('other'), await volumeOf('data')];
      const { data = {} } = await cluster.json<Secret>('get', 'secret', `shared-${own}`, '-n', 'kube-system');
      const [key, monitors] = ['key', 'monitors'].map((name) => Buffer.from(data[name] ?? '', 'base64'));
      const list = (credentials: string, volume: string) =>
        attempt(
          'host',
          `rados -c /dev/null -m ${monitors} ${credentials} -p shared-data -N fsvolumens_${volume} ls`,
        );
      expect((await list('--auth-client-required none', foreign)).stderr).toContain(
        'failed to fetch mon config',
      );
      expect((await list(`--id ${own} --key ${key}`, own)).exitCode).toBe(0);
      expect((await list(`--id ${own} --key ${key}`, foreign)).stderr).toContain('Operation not permitted');
    });

    it('keeps a volume mounted while the agent restarts', async () => {
      const agent = cluster.parts.parts['node-n1'];
      if (!agent) throw new Error('n1 has no agent');
      signal(agent, 'SIGKILL');
      expect(await eventually('the agent is back', () => run('a', 'cat /data/log'))).toBe('b\na\nc');
    });

    it('restarts a task with a new mount after Ceph has evicted the old one', async () => {
      await inOperator('ceph', 'tell', 'mds.shared:0', 'client', 'evict', 'client_metadata.gantry_node=n2');
      await eventually('the agent reports the mount', async () =>
        (await cluster.kubectl('get', 'events')).stdout.includes('VolumeMountBroken'),
      );
      await eventually('the task can write again', () => run('b', 'mktemp -p /data'));
      await apply(podWithClaim('next', { node: 'n2', claim: 'data' }));
      await ready('next');
      expect(await run('next', 'mktemp -p /data >/dev/null; cat /data/log')).toBe('b\na\nc');
    });

    it('fills a new claim from a data source', async () => {
      const dataSource = { kind: 'PersistentVolumeClaim', name: 'other' };
      await run('host', 'echo original > /data/file; mkdir -p /data/a/b/c; ln -s ../.. /data/a/b/up');
      await cluster.succeed('delete', 'pod', 'host');
      await apply(
        sharedClaim('copy', '16Mi', { dataSource }),
        podWithClaim('reader', { node: 'n1', claim: 'copy' }),
      );
      await ready('reader');
      expect(await run('reader', 'cat /data/file')).toBe('original');
    });

    it('backs up a volume that is in use, and restores it', async () => {
      const target = mkdtempSync(join(tmpdir(), 'gantry-shared-backups-'));
      onTestFinished(() => rmSync(target, { recursive: true }));
      await cluster.succeed('volume', 'backup-target', target);
      await cluster.succeed('volume', 'backup', 'copy');
      await run('reader', 'echo changed > /data/file');
      await cluster.succeed('volume', 'restore', 'copy', '--as', 'restored');
      await apply(podWithClaim('restored', { node: 'n2', claim: 'restored' }));
      await ready('restored');
      expect(await run('restored', 'cat /data/file')).toBe('original');
      expect((await claimNamed('restored')).spec.storageClassName).toBe('shared');
    });

    it('fences a deleted node that still writes, before its ReadWriteOnce volume moves', async () => {
      const script = 'while sleep 0.1; do echo old >> /data/log && sync /data/log || true; done';
      await apply(
        sharedClaim('single', '16Mi', { accessModes: ['ReadWriteOnce'] }),
        podWithClaim('old', { node: 'n4', claim: 'single', script }),
      );
      await ready('old');
      await eventually('it writes', () => run('old', 'cat /data/log'));
      // Without its agent, the node keeps the task running. The supervisor would replace the agent after a minute.
      const { supervisor, parts } = cluster.parts;
      const agent = parts['node-n4'];
      if (!agent || !supervisor) throw new Error('n4 has no agent, or the cluster has no supervisor');
      for (const suspended of [supervisor, agent]) signal(suspended, 'SIGSTOP');
      onTestFinished(() => {
        for (const suspended of [agent, supervisor]) signal(suspended, 'SIGCONT');
      });
      const first = 'echo new >> /data/log; exec sleep 100000';
      await apply(podWithClaim('new', { node: 'n1', claim: 'single', script: first }));
      await cluster.kubectl('delete', 'node', 'n4');
      await ready('new');
      expect(await run('new', 'sleep 2; uniq /data/log')).toBe('old\nnew');
      expect(signal(agent, 'SIGCONT'), 'the agent was suspended throughout').toBe(true);
    });

    it('unmounts and deletes a volume with its claim', async () => {
      const volume = await volumeOf('other');
      await cluster.succeed('delete', 'pvc', 'other');
      await eventually('the volume is gone', async () => {
        const { items } = await cluster.json<{ items: PersistentVolume[] }>('get', 'pv');
        return items.every(({ metadata }) => metadata.name !== volume);
      });
      expect(readFileSync('/proc/self/mounts', 'utf8')).not.toContain(volume);
      const objects = ['rados', '-p', 'shared-data', '-N', `fsvolumens_${volume}`, 'ls'];
      await eventually('its data is gone', async () => {
        const { exitCode, stdout } = await inOperator(...objects);
        return exitCode === 0 && stdout === '';
      });
    });

    it('is neither disabled nor deleted with the cluster while it is in use', async () => {
      expect((await cluster.gantry(['storage', 'disable'])).stderr).toContain('claim default/data');
      const { stderr } = await cluster.gantry(['down', '--name', cluster.name]);
      expect(stderr).toContain('shared volumes cannot be read without their cluster');
    });

    it('can be disabled once its claims are gone', async () => {
      await cluster.succeed('delete', 'pods', '--all');
      await cluster.succeed('delete', 'pvc', '--all');
      await eventually('the volumes are gone', async () => {
        const { items } = await cluster.json<{ items: PersistentVolume[] }>('get', 'pv');
        return items.every(({ spec }) => !spec.cephfs);
      });
      const { stdout } = await cluster.gantry(['storage', 'disable'], { reject: true });
      expect(stdout).toMatch(/on node n3, delete .*shared-storage-n3\nshared storage is disabled/);
    });

    it('leaves nothing behind', async () => {
      await cluster.succeed('down', '--name', cluster.name, '--delete-volumes');
      expect(cluster.traces()).toEqual([]);
    });
  });
});
