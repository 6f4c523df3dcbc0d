/** Breaks the disks, the agent and the controllers of a real cluster, and checks that nothing stays Healthy (R13). */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../api/kinds/resources.ts';
import { localProvisioner } from '../../../api/kinds/storage/volume-names.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { manifest, scriptTemplate, TestNamespace } from '../features/test-namespace.ts';
import type { LocalCluster } from '../local-cluster.ts';

/** Returns a claim, and a service whose containers each append a line to it when they start. */
function writer(name: string, storageClassName: string, replicas: number): object[] {
  const { spec } = scriptTemplate('echo started >>/data/rows; sync /data/rows; exec sleep 9999', {
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
  });
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: name } }];
  return [
    manifest('v1', 'PersistentVolumeClaim', name, {
      spec: {
        storageClassName,
        accessModes: ['ReadWriteOnce'],
        resources: { requests: { storage: '20Mi' } },
      },
    }),
    manifest('gantry.dev/v1', 'Job', name, {
      spec: { type: 'Service', replicas, template: { spec: { ...spec, volumes } } },
    }),
  ];
}

export function healthSuite(cluster: LocalCluster, namespace: string): void {
  const shop = new TestNamespace(cluster, namespace);
  beforeAll(async () => {
    const soft = manifest('storage.k8s.io/v1', 'StorageClass', 'soft', {
      provisioner: localProvisioner,
      volumeBindingMode: 'WaitForFirstConsumer',
      parameters: { sizeLimit: 'soft' },
    });
    await shop.deploy(soft, ...writer('db', 'local', 2), ...writer('files', 'soft', 1));
  });

  const shows = (command: string, pattern: RegExp): Promise<void> =>
    eventuallyPasses(async () => {
      const { stdout, stderr } = await shop.gantry(...command.split(' '));
      expect(stdout + stderr).toMatch(pattern);
    });

  const hasRows = (task: string, rows: string): Promise<void> =>
    eventuallyPasses(async () =>
      expect(
        (await cluster.succeed('exec', task, '--', 'cat', '/data/rows')).stdout.trim().split('\n').join(' '),
      ).toBe(rows),
    );

  async function pathOf(claim: string): Promise<string> {
    const { spec } = await shop.get<PersistentVolumeClaim>('pvc', claim);
    return (await shop.get<PersistentVolume>('pv', spec.volumeName!)).spec.local!.path;
  }

  async function whileFrozen(component: string, check: () => Promise<void>): Promise<void> {
    const { pid } = cluster.parts.parts[component]!;
    process.kill(pid, 'SIGSTOP');
    await check().finally(() => process.kill(pid, 'SIGCONT'));
  }

  test.concurrent('a local file system that shuts down is mounted again, with its data', async () => {
    await hasRows('db-0-0', 'started started');
    await runCommand('xfs_io', ['-x', '-c', 'syncfs', '-c', 'shutdown', await pathOf('db')]);
    await shows('timeline job/db', /VolumeMountBroken .* has shut down/);
    await hasRows('db-0-0', 'started started started started');
    await shows('get volumes db', /Healthy/);
  });

  test.concurrent('a task is not ready while its data is missing, and restarts once the data is restored', async () => {
    await hasRows('files-0-0', 'started');
    const path = await pathOf('files');
    rmSync(path, { recursive: true });
    await shows('get job/files', /0\/1 +VolumeUnavailable/);
    mkdirSync(path);
    writeFileSync(join(path, 'rows'), 'restored\n');
    await hasRows('files-0-0', 'restored started');
  });

  test('the volumes of a silent agent are Unknown until it returns', async () => {
    await whileFrozen('node-n1', () =>
      shows('describe pvc/db', /Unknown since .*\nCause: +NodeUnreachable: node n1/),
    );
    await shows('get volumes db', /Healthy/);
  });

  test('statuses are Unknown while the controllers are silent', async () => {
    await whileFrozen('controllers', async () => {
      await shows('describe pvc/db', /Unknown since .*\nCause: +ControllersDown/);
      await shows('get jobs', /Warning: the controllers have not run since/);
    });
    await shows('get volumes db', /Healthy/);
  });
}
