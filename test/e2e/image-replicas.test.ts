// @module-tag release
/** Stored images while machines join, lose their power and their disk, and are drained. Each test builds on the last. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { isReplicatedClaim } from '../../api/kinds/images/registry-names.ts';
import type { PersistentVolumeClaim, Task } from '../../api/kinds/resources.ts';
import { eventuallyPasses } from '../kit/eventually.ts';
import { needs, root } from '../kit/prerequisites.ts';
import type { SeparateMachine } from '../kit/world/separate-machine.ts';
import { separateMachines } from '../kit/world/world.ts';
import { type MachineRegistry, registryOf } from './machine-registry.ts';

describe('stored images', { ...needs(root), timeout: 300_000 }, () => {
  let machines: Record<'ir0' | 'ir1' | 'ir2' | 'ir3' | 'ir4', SeparateMachine>;
  let remove: (() => Promise<void>) | undefined;
  let registry: MachineRegistry;
  let token = '';
  const pushed = new Map<string, string>();

  const push = async (image: string): Promise<unknown> => pushed.set(image, await registry.push(image));
  const system = async <T>(kind: string): Promise<T[]> =>
    JSON.parse(await machines.ir0.kubectl('get', kind, '-n', 'kube-system', '-o', 'json')).items;
  const warning = async (): Promise<string | undefined> =>
    /image-registry warning: (.*)/.exec(await machines.ir0.kubectl('get', '--raw', '/readyz?verbose'))?.[1];

  async function join(machine: SeparateMachine): Promise<void> {
    machine.useNewBootId();
    await machine.run('join', machines.ir0.address, '--token', token, '--node-name', machine.name);
  }

  async function pullAll(): Promise<void> {
    for (const [image, digest] of pushed) expect(await registry.pull(image)).toBe(digest);
  }

  const untilReplicatedOn = (...nodes: string[]): Promise<void> =>
    eventuallyPasses(async () => {
      const running = (await system<Task>('tasks')).filter(({ status }) => status.phase === 'Running');
      expect(running.map(({ spec }) => spec.nodeName).sort()).toEqual(nodes);
      const claims = (await system<PersistentVolumeClaim>('pvc')).filter(
        ({ metadata }) => !metadata.deletionTimestamp,
      );
      expect(claims.map(isReplicatedClaim)).toEqual([true, true]);
      expect(await warning()).toBeUndefined();
    });

  beforeAll(async () => {
    ({ machines, remove } = await separateMachines('ir0', 'ir1', 'ir2', 'ir3', 'ir4'));
    [, token = ''] = /--token (\S+)/.exec((await machines.ir0.run('server', '--no-agent')).stdout) ?? [];
    await join(machines.ir1);
    registry = await registryOf(machines.ir0);
  }, 300_000);
  afterAll(() => remove?.(), 300_000);

  it('get a second copy when a node joins a cluster of one, although the API server is killed', async () => {
    await push('first:1');
    expect(await system('pvc')).toHaveLength(1);
    await join(machines.ir2);
    await eventuallyPasses(async () => expect(await system('pvc')).toHaveLength(2));
    process.kill(machines.ir0.parts['apiserver']!, 'SIGKILL');
    await untilReplicatedOn('ir1', 'ir2');
  });

  it('move off a drained node to one that has no copy', async () => {
    await join(machines.ir3);
    await machines.ir0.gantry('drain', 'ir1');
    await untilReplicatedOn('ir2', 'ir3');
    await machines.ir0.gantry('uncordon', 'ir1');
  });

  it('survive the loss of a node right after their push, and pushes go on', async () => {
    await push('second:1');
    await machines.ir3.cutPower();
    await pullAll();
    await push('third:1');
  });

  it('survive the loss of the next node', async () => {
    await untilReplicatedOn('ir1', 'ir2');
    await push('fourth:1');
    await machines.ir2.cutPower();
    await pullAll();
    const container = { name: 'main', image: 'first:1', command: ['echo', 'hello'] };
    const spec = {
      template: { spec: { nodeSelector: { 'kubernetes.io/hostname': 'ir1' }, containers: [container] } },
    };
    await machines.ir0.apply({ apiVersion: 'gantry.dev/v1', kind: 'Job', metadata: { name: 'hello' }, spec });
    await push('fifth:1');
  });

  it('are reported by gantry doctor until a new node has their second copy', async () => {
    await eventuallyPasses(async () =>
      expect(await warning()).toContain('5 stored images would be lost with node ir1'),
    );
    expect((await machines.ir0.tryGantry('doctor', '--only', 'cluster')).stdout).toContain(
      'would be lost with node ir1',
    );
    for (const node of ['ir2', 'ir3']) await machines.ir0.gantry('remove', node);
    await join(machines.ir4);
    await untilReplicatedOn('ir1', 'ir4');
    await eventuallyPasses(async () =>
      expect([await system('pvc'), await system('gj')].map(({ length }) => length)).toEqual([2, 2]),
    );
  });

  it('are pushed under a quota, and pruned from both volumes', async () => {
    await machines.ir0.kubectl('create', 'quota', 'images', '--hard=gantry.dev/image-storage=100Mi');
    await push('sixth:1');
    await machines.ir0.gantry('delete', 'storedimage', 'second');
    pushed.delete('second:1');
    await machines.ir0.gantry('image', 'prune', '--stored');
    for (const { metadata, status } of await system<Task>('tasks'))
      if (status.phase === 'Running') {
        const list = ['ls', '/data/docker/registry/v2/repositories'];
        const { stdout } = await machines.ir0.gantry(
          'exec',
          '-n',
          'kube-system',
          metadata.name,
          '--',
          ...list,
        );
        expect(stdout.match(/\w+$/gm)?.sort()).toEqual(['fifth', 'first', 'fourth', 'sixth', 'third']);
      }
    await pullAll();
  });

  it('do not keep the last but one node from being drained and removed', async () => {
    await machines.ir0.gantry('drain', 'ir1');
    await pullAll();
    await push('seventh:1');
    await expect(machines.ir0.gantry('remove', 'ir4')).rejects.toThrow('the only copy of some stored images');
    for (const node of ['ir4', 'ir1']) await machines.ir0.gantry('uncordon', node);
    await eventuallyPasses(async () =>
      expect((await system<Task>('tasks')).filter(({ status }) => status.phase === 'Running')).toHaveLength(
        2,
      ),
    );
    const { stdout, stderr } = await machines.ir0.gantry('remove', 'ir4');
    expect(stdout + stderr).not.toContain('cannot move');
    await pullAll();
    await eventuallyPasses(async () =>
      expect([(await system('pvc')).length, await warning()]).toEqual([1, undefined]),
    );
  });
});
