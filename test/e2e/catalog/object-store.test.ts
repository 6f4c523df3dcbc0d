// @module-tag release
/** The template object-store, with SeaweedFS, etcd and rclone. */
import { mkdirSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { needs, program } from '../../kit/prerequisites.ts';
import { IsolatedCluster } from '../programs/isolated-cluster.ts';
import { catalogUser, slow, until } from './catalog-user.ts';
import { seaweedfs } from './images.ts';

const rclone = `export RCLONE_CONFIG=/dev/null RCLONE_S3_PROVIDER=SeaweedFS RCLONE_S3_ENDPOINT=$AWS_ENDPOINT_URL \
RCLONE_S3_ACCESS_KEY_ID=$AWS_ACCESS_KEY_ID RCLONE_S3_SECRET_ACCESS_KEY=$AWS_SECRET_ACCESS_KEY; cd /tmp`;

describe('the template object-store', {
  ...needs(seaweedfs, program('rclone'), program('etcd')),
  ...slow,
}, () => {
  const cluster = new IsolatedCluster('object-store', () => ['--nodes', '3']);
  const { gantry, withInput, apply, create, loadImages } = catalogUser(cluster);
  const inClient = (script: string) => gantry('exec job/client -- sh -ec', `${rclone}; ${script}`);
  const checkObjects = () => inClient('timeout 60 rclone check --download files :s3:logs');
  const volumesOf = async (server: string) =>
    (await gantry(`exec ${server} -- ls /data`)).split('\n').filter((name) => name.endsWith('.dat'));
  const sleeper = (name: string, placement: object) => {
    const containers = [
      { name: 'main', command: ['sleep', '1d'], envFrom: [{ secretRef: { name: 'store-s3' } }] },
    ];
    const spec = { hostNetwork: false, terminationGracePeriodSeconds: 0, containers, ...placement };
    return apply({
      apiVersion: 'gantry.dev/v1',
      kind: 'Job',
      metadata: { name },
      spec: { type: 'Service', template: { spec } },
    });
  };

  it('serves uploads in parts and copies, only with its credentials, and stores no plain text', async () => {
    await loadImages('object-store');
    await create('store', 'object-store');
    await sleeper('client', { nodeSelector: { 'kubernetes.io/hostname': 'n1' } });
    await inClient(`mkdir files
      for name in 1 2 3 4; do
        { head -c 11000000 /dev/urandom; echo readable; head -c 99999 /dev/urandom; } >files/$name
        rclone copy files :s3:logs --s3-upload-cutoff 5M; sleep 6
      done
      cp files/1 files/copy; rclone copyto :s3:logs/1 :s3:logs/copy
      echo readable >files/small; rclone copy files :s3:logs`);
    await checkObjects();
    expect(await inClient('curl -s $AWS_ENDPOINT_URL/logs/small')).toContain('AccessDenied');
    expect(await gantry('why connection client store-index 8888')).toContain('ingress  refused');
    for (const task of ['store-0', 'store-1', 'store-2', 'store-index-0 -c filer'])
      expect(await gantry(`exec ${task} -- sh -c`, 'grep -rl readable /data || true')).toBe('');
  });

  it('holds the artifacts of a workflow', async () => {
    const job = (script: string) => ({
      backoffLimit: 0,
      template: {
        spec: {
          hostNetwork: false,
          containers: [{ name: 'main', image: 'busybox', command: ['sh', '-c', script] }],
        },
      },
    });
    await inClient('rclone mkdir :s3:artifacts');
    const model = { name: 'model', path: '/model' };
    const steps = [
      { name: 'write', artifacts: { outputs: [model] }, job: job('echo 42 >/model/weights') },
      {
        name: 'read',
        after: ['write'],
        artifacts: { inputs: [{ step: 'write', ...model }] },
        job: job('cat /model/weights'),
      },
    ];
    const artifactStore = { s3: { url: 'http://store:8333/artifacts', secretName: 'store-s3' } };
    await apply({
      apiVersion: 'gantry.dev/v1',
      kind: 'Workflow',
      metadata: { name: 'train' },
      spec: { artifactStore, steps },
    });
    await until(async () => expect(await gantry('logs workflow/train --step read')).toMatch(/42$/m), 120_000);
  });

  it('is restored from the backups of its data and of its exported index', async () => {
    mkdirSync(`${cluster.home}/backups`);
    await gantry(`volume backup-target ${cluster.home}/backups`);
    const file = await gantry('exec store-maintenance-0 -- sh /scripts/export.sh');
    const claims = (await cluster.field('.items[*].metadata.name', 'pvc', '-l', 'object-store=store')).split(
      ' ',
    );
    for (const claim of claims) await gantry(`volume backup ${claim}`);
    await inClient('rclone purge :s3:logs');

    await gantry('app delete store');
    await gantry('delete pvc -l object-store-index=store');
    for (const claim of claims) await gantry(`volume restore ${claim}`);
    await create('store', 'object-store');
    await withInput(`fs.meta.load ${file}\n`, 'exec -i store-maintenance-0 -- sh /scripts/shell.sh');
    await checkObjects();
  });

  it('moves data to a node that is added, and refuses to shrink', async () => {
    await gantry('up --name object-store --nodes 4');
    await loadImages('object-store');
    await gantry('app sync store --set servers=4');
    await until(async () => {
      const counts: number[] = [];
      for (const index of [0, 1, 2, 3]) counts.push((await volumesOf(`store-${index}`)).length);
      expect(Math.max(...counts) - Math.min(...counts)).toBeLessThan(2);
    });
    await checkObjects();
    await expect(gantry('app sync store --set servers=3')).rejects.toThrow('cannot be lowered from 4');
  });

  it('lets a task prefer the nodes that hold a bucket', async () => {
    const holders = async (field: string) =>
      (await cluster.field(`.items[*].${field}`, 'pods', '-l', 'bucket/artifacts')).split(' ');
    await until(async () => {
      const servers = await holders('metadata.name');
      expect(servers).toHaveLength(2);
      for (const server of servers) expect((await volumesOf(server)).join()).toContain('artifacts_');
    }, 60_000);
    const podAffinityTerm = {
      topologyKey: 'kubernetes.io/hostname',
      labelSelector: { matchLabels: { 'bucket/artifacts': 'true' } },
    };
    await sleeper('reader', {
      affinity: {
        podAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm }] },
      },
    });
    expect(await holders('spec.nodeName')).toContain(await cluster.field('.spec.nodeName', 'pod/reader-0-0'));
  });

  it('reads and writes after the loss of a node, and restores two copies of everything', async () => {
    await cluster.loseNode('n2');
    await until(() => inClient('date >files/later; timeout 30 rclone copy files :s3:logs'));
    await until(checkObjects);
    const servers = await cluster.field(
      '.items[*].metadata.name',
      'pods',
      '-l',
      'role=data',
      '--field-selector=spec.nodeName!=n2',
    );
    await until(async () => {
      const volumes = (await Promise.all(servers.split(' ').map(volumesOf))).flat();
      expect(volumes).toHaveLength(2 * new Set(volumes).size);
    });
  });
});
