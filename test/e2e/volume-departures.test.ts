// @module-tag release
/** Tests what becomes of the images of volumes when their machine leaves the cluster, or its node pool releases it. */
import { existsSync, readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { runCommand } from '../../nodeagent/command.ts';
import { mountsBelow } from '../../nodeagent/volumes/task-directory.ts';
import { eventually } from '../kit/eventually.ts';
import { separateMachines } from '../kit/world/world.ts';
import { LocalCluster } from './local-cluster.ts';
import { podWith } from './volume-manifests.ts';

function podWithClaim(name: string, spec: Record<string, unknown> = {}): object[] {
  const claim = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '20Mi' } } };
  return [
    { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name }, spec: claim },
    podWith(name, { persistentVolumeClaim: { claimName: name } }, { hasImage: false, ...spec }),
  ];
}

const listOf = (...items: object[]): object => ({ apiVersion: 'v1', kind: 'List', items });
const writeRows = ['exec', 'db', '--', 'sh', '-c', 'echo precious >/data/rows'];

async function expectNothingMounted(directory: string): Promise<void> {
  expect(await mountsBelow(directory)).toEqual([]);
  await eventually(
    'no loop device is left',
    async () => !(await runCommand('losetup', ['--list'])).includes(directory),
  );
}

it('a machine that leaves keeps its image unmounted and usable, until it is deleted', async () => {
  const { machines, remove } = await separateMachines('only');
  onTestFinished(remove);
  const { only: machine } = machines;
  await machine.run('server', '--node-name', machine.name);
  await machine.apply(listOf(...podWithClaim('db'), ...podWithClaim('unused')));
  await machine.gantry('wait', 'pod/db', 'pod/unused', '--for=condition=Ready', '--timeout=180s');
  await machine.gantry(...writeRows);
  const { stdout } = await machine.run('leave', '--force', '--timeout', '10s');
  expect(stdout).not.toContain('default/unused');
  await expectNothingMounted(machine.directory);
  const [, image = '', directory = ''] = /claim default\/db: ((.*)\/disk\.xfs)/.exec(stdout) ?? [];
  await runCommand('mount', ['-o', 'loop,ro', image, `${directory}/mount`]);
  const rows = readFileSync(`${directory}/mount/data/rows`, 'utf8');
  await machine.run('leave', '--delete-volumes');
  expect(rows).toBe('precious\n');
  expect(machine.traces()).toEqual([]);
  await expectNothingMounted(machine.directory);
});

it('a node pool releases a machine only after its image has moved', async () => {
  const cluster = new LocalCluster('volume-pool');
  onTestFinished(() => cluster.remove());
  await cluster.up('--nodes', '1');
  await cluster.succeed('cordon', 'n1');
  const provider = { command: ['local-machine'] };
  const pool = {
    apiVersion: 'gantry.dev/v1',
    kind: 'NodePool',
    metadata: { name: 'extra' },
    spec: {
      min: 1,
      max: 1,
      template: { cpu: 4, memory: '2Gi' },
      provision: provider,
      release: provider,
      idleAfter: '5s',
      moveVolumes: true,
    },
  };
  await cluster.gantry(['apply', '-f', '-'], { input: JSON.stringify(listOf(pool, ...podWithClaim('db'))) });
  await cluster.succeed('wait', 'pod/db', '--for=condition=Ready', '--timeout=180s');
  await cluster.succeed(...writeRows);
  const { spec } = await cluster.json<{ spec: { nodeName: string } }>('get', 'pod', 'db');
  const directory = `${cluster.directory}/nodes/${spec.nodeName}`;
  await cluster.succeed('delete', 'pod', 'db');
  await cluster.succeed('uncordon', 'n1');
  await cluster.succeed('patch', 'nodepool/extra', '-p', '{"spec":{"min":0}}');
  await cluster.succeed('wait', 'nodepool/extra', '--for=jsonpath={.status.nodes}=0', '--timeout=100s');
  await eventually('the machine is released', () => !existsSync(directory));
  await expectNothingMounted(directory);
  await cluster.succeed('cp', 'pvc/db:/rows', cluster.directory);
  expect(readFileSync(`${cluster.directory}/rows`, 'utf8')).toBe('precious\n');
});
