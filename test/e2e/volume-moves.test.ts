/**
 * Moves a volume between real nodes while a task writes to it. With GANTRY_MOVE_FAILURES=1, components are also
 * killed and the network is cut during moves.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { PersistentVolume, Task, VolumeMove } from '../../api/kinds/resources.ts';
import { isMoveFinished } from '../../api/kinds/storage/move-rules.ts';
import { signal } from '../../cluster/host/process-identity.ts';
import { eventually } from '../kit/eventually.ts';
import { needs, onRequest } from '../kit/prerequisites.ts';
import { LocalCluster } from './local-cluster.ts';
import { powerOffNode } from './power-off.ts';

const cluster = new LocalCluster('moves');

/** Appends numbers to a file, and records its starts and stops. Only the last pass can copy a stop. */
const writer = `
cd /data; echo start >> stops
trap 'echo stop >> stops; exit 0' TERM
while :; do n=$(($(tail -n 1 numbers 2> /dev/null) + 1)); echo $n >> numbers; sleep 0.1; done`;

const storageClass = (parameters: object) => ({
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  metadata: { name: 'moving' },
  provisioner: 'gantry.dev/local',
  volumeBindingMode: 'WaitForFirstConsumer',
  parameters,
});
const claim = {
  metadata: { name: 'data' },
  spec: {
    storageClassName: 'moving',
    accessModes: ['ReadWriteOnce'],
    resources: { requests: { storage: '64Mi' } },
  },
};
const container = {
  name: 'main',
  command: ['sh', '-c', writer.replaceAll('$', '$$$$')],
  volumeMounts: [{ name: 'data', mountPath: '/data' }],
};
const job = {
  apiVersion: 'gantry.dev/v1',
  kind: 'Job',
  metadata: { name: 'db' },
  spec: {
    type: 'Service',
    identity: { volumeClaimTemplates: [claim] },
    template: { spec: { containers: [container] } },
  },
};

const apply = async (object: object): Promise<void> => {
  const { stderr } = await cluster.gantry(['apply', '-f', '-'], { input: JSON.stringify(object) });
  expect(stderr).toBe('');
};
const inTask = async (script: string): Promise<string> =>
  (await cluster.succeed('exec', 'db-0', '--', 'sh', '-euc', `cd /data; ${script}`)).stdout;
const nodeOfTask = async (): Promise<string> =>
  (await cluster.json<Task>('get', 'task', 'db-0')).spec.nodeName!;
const otherNode = (node: string): string => (node === 'n1' ? 'n2' : 'n1');
const describeFiles = 'stat -c "%n %u:%g %a %h %s %Y %N" files/*; cksum files/a files/sparse';
let files: string;

/** Checks that the task has the whole volume on this node, and that no other copy or data task is left. */
async function expectOnlyCopyOn(node: string): Promise<void> {
  expect(await eventually('the task runs', () => inTask(describeFiles))).toBe(files);
  expect(await nodeOfTask()).toBe(node);
  const numbers = (await inTask('cat numbers')).split('\n').map(Number);
  expect(numbers).toEqual(numbers.map((_number, index) => index + 1));
  expect(await inTask('cat stops')).toMatch(/^(start\nstop\n)*start$/);
  await eventually('nothing is left of the move', async () => {
    const { items } = await cluster.json<{ items: PersistentVolume[] }>('get', 'pv');
    const { stdout } = await cluster.succeed('get', 'tasks,secrets', '-n', 'kube-system', '-o', 'name');
    const directory = join(cluster.directory, 'nodes', otherNode(node), 'persistent');
    const stale = existsSync(directory) ? readdirSync(directory) : [];
    expect([items.length, stdout.includes('move-'), stale]).toEqual([1, false, []]);
    return true;
  });
}

beforeAll(async () => {
  await cluster.up('--nodes', '2');
  await apply(storageClass({ sizeLimit: 'soft' }));
  await apply(job);
  await eventually('the task runs', () => inTask('echo running'));
  files = await inTask(
    `mkdir files; echo a > files/a; ln files/a files/b; ln -s /etc/shadow files/c; truncate -s 100M files/sparse
     chown 1234:4321 files/a; chmod 6750 files/a; ${describeFiles}`,
  );
});
afterAll(() => cluster.remove());

it('a directory volume is converted to one with a hard limit', async () => {
  const node = await nodeOfTask();
  await cluster.succeed('delete', 'storageclass', 'moving');
  await apply(storageClass({}));
  expect((await cluster.succeed('volume', 'convert', 'data-db-0')).stdout).toContain('downtime');
  await expectOnlyCopyOn(node);
  expect(Number(await inTask('df -k --output=size . | tail -n 1'))).toBeLessThan(100 * 1024);
});

it('a drain moves the volume with its task', async () => {
  const node = await nodeOfTask();
  const { stdout } = await cluster.succeed('drain', node);
  expect(stdout).toContain(`claim default/data-db-0 moved to node ${otherNode(node)}; downtime`);
  await expectOnlyCopyOn(otherNode(node));
  await cluster.succeed('uncordon', node);
});

describe('failures', needs(onRequest('GANTRY_MOVE_FAILURES')), () => {
  const current = () => cluster.json<VolumeMove>('get', 'volumemove', 'move');
  async function moveUntil(phase: string): Promise<{ source: string; target: string }> {
    const source = await nodeOfTask();
    await cluster.succeed('delete', 'volumemove', 'move', '--ignore-not-found');
    const spec = { claimName: 'data-db-0' };
    await apply({ apiVersion: 'gantry.dev/v1', kind: 'VolumeMove', metadata: { name: 'move' }, spec });
    const condition =
      phase === 'Copying' ? 'jsonpath={.status.phase}=Copying' : 'jsonpath={.status.stoppedTasks}=1';
    await cluster.succeed('wait', 'volumemove/move', `--for=${condition}`, '--timeout=100s');
    return { source, target: otherNode(source) };
  }
  async function ended(): Promise<VolumeMove['status']> {
    await eventually('the move ends', async () => isMoveFinished(await current()), 120_000);
    return (await current()).status;
  }

  it.each(['Copying', 'Stopping'])(
    'a move survives the kill of all agents and controllers in %s',
    async (phase) => {
      const { target } = await moveUntil(phase);
      for (const [name, part] of Object.entries(cluster.parts.parts))
        if (/^(node-|controllers)/.test(name)) signal(part, 'SIGKILL');
      expect(await ended()).toMatchObject({ phase: 'Succeeded' });
      await expectOnlyCopyOn(target);
    },
  );

  it('a move fails if the network to the target is cut', async () => {
    const { source, target } = await moveUntil('Copying');
    const namespace = `gantry-${cluster.machineName}-${target}`;
    const nft = (rules: string) => execa('ip', ['netns', 'exec', namespace, 'nft', rules]);
    await nft(
      'table inet cut { chain incoming { type filter hook prerouting priority -500; iif != lo drop; }; }',
    );
    const status = await ended();
    await nft('delete table inet cut');
    expect(status).toMatchObject({ phase: 'Failed' });
    await expectOnlyCopyOn(source);
  });

  it('a move fails if the target loses power', async () => {
    const { source, target } = await moveUntil('Copying');
    await powerOffNode(cluster, target);
    expect(await ended()).toMatchObject({ phase: 'Failed' });
    await cluster.up('--nodes', '2');
    await expectOnlyCopyOn(source);
  });
});
