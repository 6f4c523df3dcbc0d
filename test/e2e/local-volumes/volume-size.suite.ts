/** Tests the hard size limit of local volumes as a user sees it. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import type { PersistentVolumeClaim } from '../../../api/kinds/resources.ts';
import { localProvisioner } from '../../../api/kinds/storage/volume-names.ts';
import { eventually } from '../../kit/eventually.ts';
import type { LocalCluster } from '../local-cluster.ts';
import { loopDevicesIn } from './loop-devices.ts';

const mebibyte = 2 ** 20;

export function volumeSizeSuite(cluster: LocalCluster): void {
  const inTask = (script: string) => cluster.gantry(['exec', 'db', '--', 'sh', '-c', script]);
  const volumesShow = (row: RegExp) =>
    eventually(`get volumes shows ${row}`, async () =>
      row.test((await cluster.succeed('get', 'volumes')).stdout),
    );

  it('fails writes when it is full, and takes more after an expansion, without a restart', async () => {
    const claim = (name: string, storageClassName: string) => ({
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: { name },
      spec: {
        storageClassName,
        accessModes: ['ReadWriteOnce'],
        resources: { requests: { storage: '20Mi' } },
      },
    });
    const names = ['data', 'plain', 'unused'];
    const items = [
      {
        apiVersion: 'storage.k8s.io/v1',
        kind: 'StorageClass',
        metadata: { name: 'soft' },
        provisioner: localProvisioner,
        volumeBindingMode: 'WaitForFirstConsumer',
        parameters: { sizeLimit: 'soft' },
      },
      ...names.map((name) => claim(name, name === 'plain' ? 'soft' : 'local')),
      {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name: 'db' },
        spec: {
          containers: [
            {
              name: 'main',
              command: ['sh', '-c', 'trap exit TERM; sleep 100000 & wait'],
              volumeMounts: names.map((name) => ({ name, mountPath: `/${name}` })),
            },
          ],
          volumes: names.map((name) => ({ name, persistentVolumeClaim: { claimName: name } })),
        },
      },
    ];
    await cluster.gantry(['apply', '-f', '-'], {
      input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
    });
    await cluster.succeed('wait', 'pod/db', '--for=condition=Ready', '--timeout=180s');
    const fill = 'dd if=/dev/zero of=/data/rows bs=1M count=30';
    expect((await inTask(fill)).stderr).toContain('No space left on device');
    await volumesShow(/^data +local +20Mi +\d+Mi \(\d+%\) +hard +n1 +AlmostFull/m);
    await volumesShow(/^plain +soft +20Mi .* soft +n1 +Healthy/m);
    await cluster.succeed(
      'patch',
      'pvc',
      'data',
      '-p',
      '{"spec":{"resources":{"requests":{"storage":"100Mi"}}}}',
    );
    await volumesShow(/^data +local +100Mi .* Healthy/m);
    expect((await inTask(fill)).exitCode).toBe(0);
    const { status } = await cluster.json<PersistentVolumeClaim>('get', 'pvc', 'data');
    expect(status.conditions).toBeUndefined();
    expect((await cluster.succeed('describe', 'pvc', 'data')).stdout).toMatch(
      /^Used: +\d+Mi .*\nSize limit: +hard/m,
    );
  });

  it('is kept as plain files by gantry down, which leaves no mount or loop device', async () => {
    const { stdout } = await cluster.succeed('down', '--name', cluster.name);
    const [, kept = ''] = /claim volume-size\/data: (.*)/.exec(stdout) ?? [];
    expect(statSync(join(kept, 'rows')).size).toBe(30 * mebibyte);
    expect(stdout).not.toContain('unused');
    expect(cluster.traces()).toEqual([]);
    await eventually(
      'no loop device is left',
      async () => (await loopDevicesIn(cluster.directory)).length === 0,
    );
  });
}
