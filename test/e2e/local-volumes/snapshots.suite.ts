/**
 * Tests snapshots, clones and `gantry cp pvc/…` on a real cluster, as a user with the role `edit` in a namespace
 * with the Pod security level `restricted`.
 */
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { PersistentVolumeClaim, Task } from '../../../api/kinds/resources.ts';
import { signal } from '../../../cluster/host/process-identity.ts';
import { dataTask } from '../../../controllers/storage/volumes/data-task.ts';
import { detectCgroups } from '../../../nodeagent/cgroup/cgroups.ts';
import { runConfined } from '../../../nodeagent/volumes/point-in-time/confined-script.ts';
import { storedViews } from '../../../nodeagent/volumes/point-in-time/view-places.ts';
import { eventually } from '../../kit/eventually.ts';
import { scratchPath } from '../../kit/scratch-path.ts';
import type { LocalCluster } from '../local-cluster.ts';

/** Appends each number to `a` and then to `z`. At any one moment, `a` is therefore at most one line ahead. */
const writer = `umask 077; mkdir -p /data/db; cd /data/db
truncate -s 64M sparse; echo linked >first; ln first second; ln -s /etc/passwd outside
i=0; while :; do i=$((i+1)); echo $i >>a; echo $i >>z; usleep 2000; done`;

function writerOf(name: string, storageClassName: string): object[] {
  const securityContext = {
    runAsNonRoot: true,
    runAsUser: 999,
    runAsGroup: 998,
    capabilities: { drop: ['ALL'] },
  };
  const container = {
    name: 'main',
    image: 'busybox',
    command: ['sh', '-c', writer],
    volumeMounts: [{ name: 'data', mountPath: '/data' }],
    securityContext,
    readinessProbe: { exec: { command: ['test', '-s', '/data/db/z'] }, periodSeconds: 1 },
    livenessProbe: { exec: { command: ['true'] }, periodSeconds: 1, timeoutSeconds: 30, failureThreshold: 1 },
  };
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: name } }];
  const claim = {
    storageClassName,
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '32Mi' } },
  };
  return [
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name }, spec: claim },
    {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name },
      spec: { terminationGracePeriodSeconds: 0, containers: [container], volumes },
    },
  ];
}

export function snapshotsSuite(cluster: LocalCluster): void {
  const scratch = scratchPath('gantry-snapshots-');
  const kubeconfig = join(scratch, 'anna.kubeconfig');
  const asAnna = ['--kubeconfig', kubeconfig, '-n', 'team'];
  const anna = (command: string, ...args: string[]) => cluster.succeed(command, ...asAnna, ...args);
  const apply = async (items: object[], ...flags: string[]): Promise<void> => {
    writeFileSync(join(scratch, 'list.json'), JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
    await cluster.succeed('apply', ...flags, '-f', join(scratch, 'list.json'));
  };
  const tasks = async (namespace: string): Promise<Task[]> =>
    (await cluster.json<{ items: Task[] }>('get', 'tasks', '-n', namespace)).items;
  const nodeDirectory = (): string =>
    join(cluster.directory, 'nodes', readdirSync(join(cluster.directory, 'nodes'))[0]!);

  beforeAll(async () => {
    mkdirSync(scratch, { mode: 0o700 });
    const apiGroup = 'rbac.authorization.k8s.io';
    await apply([
      {
        apiVersion: 'v1',
        kind: 'Namespace',
        metadata: { name: 'team', labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } },
      },
      {
        apiVersion: `${apiGroup}/v1`,
        kind: 'RoleBinding',
        metadata: { name: 'anna', namespace: 'team' },
        roleRef: { apiGroup, kind: 'ClusterRole', name: 'edit' },
        subjects: [{ apiGroup, kind: 'User', name: 'anna' }],
      },
      {
        apiVersion: 'storage.k8s.io/v1',
        kind: 'StorageClass',
        metadata: { name: 'plain' },
        provisioner: 'gantry.dev/local',
        volumeBindingMode: 'WaitForFirstConsumer',
        parameters: { sizeLimit: 'soft' },
      },
    ]);
    writeFileSync(kubeconfig, (await cluster.succeed('kubeconfig', 'anna')).stdout);
    await apply([...writerOf('image', 'local'), ...writerOf('directory', 'plain')], ...asAnna);
    await anna('wait', 'pod/image', 'pod/directory', '--for=condition=Ready', '--timeout=180s');
  });
  afterAll(() => rmSync(scratch, { recursive: true }));

  async function expectFaithfulCopy(claim: string): Promise<void> {
    const { spec } = await cluster.json<PersistentVolumeClaim>('get', 'pvc', claim, '-n', 'team');
    const file = (name: string): string => join(nodeDirectory(), 'persistent', spec.volumeName!, 'db', name);
    const [a = 0, z = 0] = ['a', 'z'].map((name) => readFileSync(file(name), 'utf8').split('\n').length);
    expect(z).toBeGreaterThan(1);
    expect([0, 1]).toContain(a - z);
    expect(lstatSync(file('sparse'))).toMatchObject({ size: 2 ** 26, blocks: 0 });
    expect(lstatSync(file('first'))).toMatchObject({ nlink: 2, uid: 999, gid: 998, mode: 0o100600 });
    expect(readlinkSync(file('outside'))).toBe('/etc/passwd');
  }

  it('in a directory is cloned as of one moment, while its task keeps writing', async () => {
    await anna('volume', 'clone', 'directory', '--as', 'cloned');
    await expectFaithfulCopy('cloned');
  });

  describe('during a failure', { tags: ['release'] }, () => {
    const inImage = (script: string) => anna('exec', 'image', '--', 'sh', '-c', script);
    const volumeName = async (): Promise<string> =>
      (await cluster.json<PersistentVolumeClaim>('get', 'pvc', 'image', '-n', 'team')).spec.volumeName!;

    it('thaws if the agent is killed in the pause, and the clone still completes', async () => {
      await inImage('mkdir /data/many; cd /data/many; seq 10000 | xargs touch');
      const { metadata, spec } = await cluster.json<Task>('get', 'task', 'image', '-n', 'team');
      const freezer = (await detectCgroups())!.freezer(
        `/gantry/${cluster.machineName}/${spec.nodeName}/${metadata.uid}`,
      );
      expect(freezer.isFrozen()).toBe(false);
      const cloning = cluster.gantry([...asAnna, 'volume', 'clone', 'image', '--as', 'interrupted']);
      await eventually('the writer is frozen', () => freezer.isFrozen());
      signal(cluster.parts.parts[`node-${spec.nodeName}`]!, 'SIGKILL');
      await eventually('the writer thaws', () => !freezer.isFrozen());
      await cloning;
      await anna('wait', 'pvc/interrupted', '--for=jsonpath={.status.phase}=Bound', '--timeout=180s');
      await expectFaithfulCopy('interrupted');
      await inImage('rm -r /data/many');
    });

    it('is not paused again by a copy whose pause was too long', async () => {
      const inDirectory = (script: string) => anna('exec', 'directory', '--', 'sh', '-c', script);
      const { spec } = await cluster.json<PersistentVolumeClaim>('get', 'pvc', 'directory', '-n', 'team');
      const huge = join(nodeDirectory(), 'persistent', spec.volumeName!, 'huge');
      const snapshot = cluster.gantry([...asAnna, 'volume', 'snapshot', 'directory', '--as', 'slow']);
      // The file appears after the first pass has listed its directory, so only the paused pass reads it.
      await eventually('the first pass has begun', async () =>
        (await storedViews(nodeDirectory())).some(({ directory }) =>
          readdirSync(directory).some((view) => existsSync(join(directory, view, 'data/db'))),
        ),
      );
      writeFileSync(huge, '');
      truncateSync(huge, 2 ** 40);
      expect((await snapshot).stderr).toMatch(/failed and will be repeated: .*paused for over 10 s/);
      await inDirectory('rm /data/huge');
      await anna('delete', 'volumesnapshot', 'slow');
    });

    it('gets the space of a view back when it is nearly full', async () => {
      const persistentVolume = { name: await volumeName(), pointInTime: true };
      const node = basename(nodeDirectory());
      const task = dataTask({
        name: 'slow',
        purpose: 'test',
        node,
        script: 'exec sleep 1d',
        mounts: { '/source': { persistentVolume } },
      });
      await apply([{ apiVersion: 'gantry.dev/v1', kind: 'Task', ...task }]);
      const untilPhase = (phase: string) =>
        cluster.succeed(
          'wait',
          '-n',
          'kube-system',
          'pod/slow',
          `--for=jsonpath={.status.phase}=${phase}`,
          '--timeout=180s',
        );
      await untilPhase('Running');
      expect(await storedViews(nodeDirectory())).toMatchObject([{ isInImage: true }]);
      await inImage(
        "head -c $(( $(df -k /data | awk 'END { print $(NF-2) }') - 1500 ))k /dev/zero >/data/big",
      );
      await untilPhase('Failed');
      await eventually('the view is removed', async () => (await storedViews(nodeDirectory())).length === 0);
      await inImage('rm /data/big');
      await cluster.succeed('delete', 'pod/slow', '-n', 'kube-system', '--ignore-not-found');
    });
  });

  it("cannot lead the agent's copy to the node's files with a symbolic link", async () => {
    const [root = '', source = '', work = ''] = ['root', 'source', 'work'].map((name) =>
      mkdtempSync(join(scratch, name)),
    );
    symlinkSync(kubeconfig, join(source, 'link'));
    const confinement = { root, source, work, signal: new AbortController().signal };
    await expect(runConfined('cat /source/link >/work/read', confinement)).rejects.toThrow('No such file');
  });

  it('in an image has a snapshot that outlives the claim and fills a new one', async () => {
    await anna('volume', 'snapshot', 'image', '--as', 'before');
    expect(
      (await tasks('team')).map(({ status }) => [status.phase, status.containerStatuses?.[0]?.restartCount]),
    ).toEqual([
      ['Running', 0],
      ['Running', 0],
    ]);
    await eventually('the views are removed', async () => (await storedViews(nodeDirectory())).length === 0);
    await anna('delete', 'pod/image', 'pvc/image');
    await anna('volume', 'clone', 'snapshot/before', '--as', 'restored');
    await expectFaithfulCopy('restored');
    await anna('delete', 'volumesnapshot', 'before');
    const isSnapshot = (name: string): boolean => name.startsWith('snapshot-');
    await eventually(
      "the snapshot's data is deleted",
      () => !readdirSync(join(nodeDirectory(), 'persistent')).some(isSnapshot),
    );
  });

  it('takes and returns private files with cp, whether or not a task has it mounted', async () => {
    mkdirSync(join(scratch, 'notes'));
    writeFileSync(join(scratch, 'notes', 'today'), 'hello');
    await anna('cp', join(scratch, 'notes'), 'pvc/directory:/db');
    expect(
      (await anna('exec', 'directory', '--', 'stat', '-c', '%u %s', '/data/db/notes/today')).stdout.trim(),
    ).toBe('999 5');
    await anna('cp', 'pvc/restored:/db/first', scratch);
    expect(readFileSync(join(scratch, 'first'), 'utf8')).toBe('linked\n');
    expect((await tasks('team')).map(({ metadata }) => metadata.name)).toEqual(['directory']);
  });
}
