// @module-tag ci
/**
 * Moves a volume between real nodes while a task writes to it. With GANTRY_MOVE_FAILURES=1, components are also
 * killed, the network is cut, and the target loses power or is full.
 */
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { PersistentVolume, Task, VolumeMove } from '../../api/kinds/resources.ts';
import { isMoveFinished } from '../../api/kinds/storage/move-rules.ts';
import { signal } from '../../cluster/host/process-identity.ts';
import { eventually } from '../kit/eventually.ts';
import { LocalCluster } from './local-cluster.ts';
import { powerOffNode } from './power-off.ts';

const cluster = new LocalCluster('moves');

/** Appends numbers to a file, and records its starts and stops. Only the last pass can copy a stop. */
const writer = `
cd /data; echo start >> stops
trap 'while [ -e /tmp/linger ]; do sleep 0.1; done; echo stop >> stops; exit 0' TERM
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
const labels = { app: 'db' };
const job = {
  apiVersion: 'gantry.dev/v1',
  kind: 'Job',
  metadata: { name: 'db' },
  spec: {
    type: 'Service',
    identity: { volumeClaimTemplates: [claim] },
    template: { metadata: { labels }, spec: { containers: [container], terminationGracePeriodSeconds: 300 } },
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

describe('failures', { timeout: 300_000, tags: ['release'] }, () => {
  const phases = ['Copying', 'Stopping'] as const;
  const budget = {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: 'db' },
    spec: { maxUnavailable: 0, selector: { matchLabels: labels } },
  };
  const current = () => cluster.json<VolumeMove>('get', 'volumemove', 'move');

  async function startMove(): Promise<{ source: string; target: string }> {
    const source = await nodeOfTask();
    await cluster.succeed('delete', 'volumemove', 'move', '--ignore-not-found');
    const spec = { claimName: 'data-db-0' };
    await apply({ apiVersion: 'gantry.dev/v1', kind: 'VolumeMove', metadata: { name: 'move' }, spec });
    return { source, target: otherNode(source) };
  }

  /** Starts a move that stays in the phase until `resume` is called. */
  async function pausedIn(phase: (typeof phases)[number]) {
    const isCopying = phase === 'Copying';
    await (isCopying ? apply(budget) : inTask('touch /tmp/linger'));
    const nodes = await startMove();
    await eventually(`the move waits in ${phase}`, async () =>
      (await current()).status.message?.includes(isCopying ? 'cannot be evicted' : 'to terminate'),
    );
    // The task may end before exec has reported the result.
    const resume = () =>
      cluster.gantry(isCopying ? ['delete', 'pdb', 'db'] : ['exec', 'db-0', '--', 'rm', '/tmp/linger']);
    return { ...nodes, resume };
  }

  async function ended(): Promise<VolumeMove['status']> {
    await eventually('the move ends', async () => isMoveFinished(await current()), 150_000);
    return (await current()).status;
  }

  it.each(phases)('a move survives the kill of all agents and controllers in %s', async (phase) => {
    const { target, resume } = await pausedIn(phase);
    for (const [name, part] of Object.entries(cluster.parts.parts))
      if (/^(node-|controllers)/.test(name)) signal(part, 'SIGKILL');
    await eventually('the agent is back', () => inTask('echo running'));
    await resume();
    expect(await ended()).toMatchObject({ phase: 'Succeeded' });
    await expectOnlyCopyOn(target);
  });

  it.each(['first', 'last'])('a move fails if the disk of the target fills in the %s pass', async (pass) => {
    const target = otherNode(await nodeOfTask());
    const directory = join(cluster.directory, 'nodes', target, 'persistent');
    const { pid } = cluster.parts.parts[`node-${target}`]!;
    const onTarget = (...words: string[]) => execa('nsenter', ['-t', String(pid), '-m', ...words]);
    mkdirSync(directory, { recursive: true });
    await onTarget('mount', '-t', 'tmpfs', '-o', 'size=4M', 'small', directory);
    onTestFinished(async () => void (await onTarget('umount', '--lazy', directory)));
    await inTask('head -c 2M /dev/urandom > large');
    const paused = pass === 'last' ? await pausedIn('Copying') : undefined;
    const checksum = await inTask('head -c 8M /dev/urandom >> large; cksum large');
    await paused?.resume();
    const { source } = paused ?? (await startMove());
    expect(await ended()).toMatchObject({
      phase: 'Failed',
      message: expect.stringContaining('the disk of the target node is full'),
    });
    await expectOnlyCopyOn(source);
    expect(await inTask('cksum large; rm large')).toBe(checksum);
  });

  it.each(phases)('a move fails if the network to the target is cut in %s', async (phase) => {
    const { source, target, resume } = await pausedIn(phase);
    const namespace = `gantry-${cluster.machineName}-${target}`;
    const nft = (rules: string) => execa('ip', ['netns', 'exec', namespace, 'nft', rules]);
    await nft(
      'table inet cut { chain incoming { type filter hook prerouting priority -500; iif != lo drop; }; }',
    );
    if (phase === 'Stopping') await resume();
    const status = await ended();
    await nft('delete table inet cut');
    if (phase === 'Copying') await resume();
    expect(status).toMatchObject({ phase: 'Failed' });
    await cluster.succeed('wait', `node/${target}`, '--for=condition=Ready', '--timeout=100s');
    await expectOnlyCopyOn(source);
  });

  it.each(phases)('a move fails if the target loses power in %s', async (phase) => {
    const { source, target, resume } = await pausedIn(phase);
    await powerOffNode(cluster, target);
    await resume();
    expect(await ended()).toMatchObject({ phase: 'Failed' });
    await eventually('the task runs again while the target is down', () => inTask('echo running'));
    await cluster.up('--nodes', '2');
    await expectOnlyCopyOn(source);
  });
});
