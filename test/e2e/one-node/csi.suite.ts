/**
 * Tests a CSI driver on a real cluster. The node plugin of test/kit runs as a DaemonSet, and this process plays
 * its controller sidecars.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { PersistentVolumeClaim, VolumeAttachment } from '../../../api/kinds/resources.ts';
import { loadConfigFile } from '../../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../../client/http-client.ts';
import { signal } from '../../../cluster/host/process-identity.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { Loop } from '../../../lib/loop.ts';
import { attach, provision, resize } from '../../kit/csi-sidecars.ts';
import { eventually } from '../../kit/eventually.ts';
import { needs, program } from '../../kit/prerequisites.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import type { LocalCluster } from '../local-cluster.ts';

const driver = 'disks.test';

function nodePlugin(directory: string): object {
  const paths = {
    '/driver': join(directory, 'driver'),
    '/backend': join(directory, 'backend'),
    '/node': dirname(dirname(process.execPath)),
    '/var/lib/kubelet/plugins_registry': '/var/lib/kubelet/plugins_registry',
    '/var/lib/kubelet/plugins': '/var/lib/kubelet/plugins',
    '/var/lib/kubelet/pods': '/var/lib/kubelet/pods',
  };
  const container = {
    name: 'plugin',
    command: ['/node/bin/node', '/driver/main.cjs', driver, '$(NODE)'],
    env: [{ name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } }],
    securityContext: { privileged: true },
    volumeMounts: Object.keys(paths).map((mountPath, index) => ({
      name: `path-${index}`,
      mountPath,
      ...(/(plugins|pods)$/.test(mountPath) ? { mountPropagation: 'Bidirectional' } : {}),
    })),
  };
  const volumes = Object.values(paths).map((path, index) => ({
    name: `path-${index}`,
    hostPath: { path, type: 'Directory' },
  }));
  const labels = { app: 'disks' };
  return {
    apiVersion: 'apps/v1',
    kind: 'DaemonSet',
    metadata: { namespace: 'kube-system', name: 'disks' },
    spec: {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [container], volumes } },
    },
  };
}

const storage = { apiVersion: 'storage.k8s.io/v1', metadata: { name: driver } };
const settings = [
  {
    ...storage,
    kind: 'CSIDriver',
    spec: { podInfoOnMount: true, volumeLifecycleModes: ['Persistent', 'Ephemeral'] },
  },
  {
    ...storage,
    kind: 'StorageClass',
    provisioner: driver,
    volumeBindingMode: 'WaitForFirstConsumer',
    allowVolumeExpansion: true,
  },
];

const claim = (name: string, size = '1Gi') => ({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name },
  spec: {
    accessModes: ['ReadWriteOnce'],
    storageClassName: driver,
    resources: { requests: { storage: size } },
  },
});

/** Returns a pod that appends its name to a file in the volume, as a user who needs fsGroup to do so. */
const pod = (name: string, source: object = { persistentVolumeClaim: { claimName: 'data' } }) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name },
  spec: {
    securityContext: { runAsUser: 1000, fsGroup: 2000 },
    terminationGracePeriodSeconds: 1,
    containers: [
      {
        name: 'main',
        command: ['sh', '-ec', `echo ${name} >> /data/log; exec sleep 100000`],
        volumeMounts: [{ name: 'data', mountPath: '/data' }],
      },
    ],
    volumes: [{ name: 'data', ...source }],
  },
});

export function csiSuite(cluster: LocalCluster, namespace: string): void {
  const directory = scratchPath('gantry-csi-');
  const backend = join(directory, 'backend');
  let client: HttpClient;
  const sidecars = new Loop({
    name: 'sidecars',
    step: async () => {
      for (const sidecar of [provision, attach, resize]) await sidecar({ client, driver, backend });
    },
    intervalMs: 300,
    backoff: { baseMs: 300, maxMs: 1000 },
    logger: silentLogger,
  });

  beforeAll(async () => {
    mkdirSync(directory, { mode: 0o700 });
    mkdirSync(backend);
    const entryPoints = [join(import.meta.dirname, '../../kit/csi-driver-main.ts')];
    await build({ entryPoints, bundle: true, platform: 'node', outfile: join(directory, 'driver/main.cjs') });
    client = connect(await loadConfigFile(cluster.environment['KUBECONFIG']!));
    sidecars.start();
  });
  afterAll(async () => {
    await sidecars.stop();
    client?.close();
    rmSync(directory, { recursive: true });
  });

  const apply = (...items: object[]): Promise<unknown> =>
    cluster.gantry(['apply', '-f', '-'], {
      input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
    });
  const data = () => client.get(PersistentVolumeClaim, { namespace, name: 'data' });
  const untilLogged = (volume: string, text: string) =>
    eventually(`the log is ${text}`, () => readFileSync(join(backend, volume, 'log'), 'utf8') === text);
  const attachments = async () => (await client.list(VolumeAttachment)).items.length;
  let volume = '';

  it('provisions, attaches and mounts a volume, within its limit for the node', async () => {
    await apply(...settings, nodePlugin(directory), claim('data'), pod('one'));
    volume = await eventually('the claim is bound', async () => (await data()).spec.volumeName);
    await untilLogged(volume, 'one\n');
    await apply(claim('more'), pod('waits', { persistentVolumeClaim: { claimName: 'more' } }));
    await eventually('the pod waits', async () =>
      (await cluster.succeed('why', 'pod/waits')).stdout.includes('at the limit of 1 for csi/disks.test'),
    );
    await cluster.succeed('delete', 'pod/waits');
  });

  it('keeps the volume mounted while the agent and the driver restart, and expands it', async () => {
    signal(cluster.parts.parts['node-n1']!, 'SIGKILL');
    await cluster.succeed('delete', 'pods', '-n', 'kube-system', '-l', 'app=disks');
    await apply(claim('data', '2Gi'));
    await eventually('the resizer has finished', async () =>
      JSON.stringify(await data()).includes('FileSystemResizePending'),
    );
    await apply(pod('two'));
    await untilLogged(volume, 'one\ntwo\n');
    await eventually(
      'the claim has grown',
      async () => (await data()).status.capacity?.['storage'] === '2Gi',
    );
    expect((await cluster.succeed('exec', 'one', '--', 'cat', '/data/log')).stdout).toContain('two');
  });

  it('unmounts and detaches the volume after its last task', async () => {
    await cluster.succeed('delete', 'pod/one', 'pod/two');
    await eventually('the volume is detached', async () => (await attachments()) === 0);
    expect(readdirSync(join(cluster.directory, 'nodes/n1/host/var/lib/kubelet/pods'))).toEqual([]);
  });

  it('attaches the volume for a backup', { tags: ['release'], ...needs(program('restic')) }, async () => {
    mkdirSync(join(directory, 'target'));
    await cluster.succeed('volume', 'backup-target', join(directory, 'target'));
    await cluster.succeed('volume', 'backup', 'data');
    await cluster.succeed('volume', 'restore', 'data', '--as', 'copy', '--storage-class', 'local');
    await cluster.succeed('cp', 'pvc/copy:/log', join(directory, 'log'));
    expect(readFileSync(join(directory, 'log'), 'utf8')).toBe('one\ntwo\n');
    await eventually('the volume is detached', async () => (await attachments()) === 0);
  });

  it('mounts an inline volume', async () => {
    await apply(pod('inline', { csi: { driver, fsType: 'ext4' } }));
    const handle = await eventually('the driver has the volume', () =>
      readdirSync(backend).find((name) => name.startsWith('csi-')),
    );
    await untilLogged(handle, 'inline\n');
    expect(await attachments()).toBe(0);
  });

  it('keeps the files of a mounted volume when the cluster is removed', async () => {
    await apply(pod('three'));
    await untilLogged(volume, 'one\ntwo\nthree\n');
    await cluster.succeed('down', '--delete-volumes', '--name', cluster.name);
    expect(existsSync(join(backend, volume, 'log'))).toBe(true);
    expect(readFileSync('/proc/self/mounts', 'utf8')).not.toContain(cluster.directory);
  });
}
