// @module-tag ci
import { statSync } from 'node:fs';
import { afterEach, describe, expect, it } from 'vitest';
import { parseThresholds } from '../../../nodeagent/eviction/thresholds.ts';
import { eventually } from '../../kit/eventually.ts';
import { LocalAgent } from './local-agent.ts';

const hard = (text: string) => parseThresholds({ hard: text, soft: '', softGrace: '', minimumReclaim: '' });
const bestEffort = -1;
const batch = 100_000;
const production = 200_000;

/** Returns a container that allocates the given amount of memory and holds it. */
const eater = (mebibytes: number) => ({
  command: ['sh', '-c', `head -c ${mebibytes}m /dev/zero > /dev/shm/x && exec sleep 1000`],
});

describe('a node that runs out of', () => {
  let agent: LocalAgent;
  afterEach(() => agent.remove());

  const pressures = () =>
    (agent.resources?.evictor?.conditions() ?? [])
      .filter(({ status }) => status === 'True')
      .map(({ type }) => type);

  it('memory evicts the lowest band first, and no more tasks than necessary', async () => {
    agent = new LocalAgent();
    await agent.up();
    await agent.watchOver('200Mi', { thresholds: hard('memory.available<100Mi') });
    await agent.create('low', eater(40), { priority: bestEffort });
    await agent.create('middle', eater(20), { priority: batch });
    await Promise.all([agent.running('low'), agent.running('middle')]);
    await agent.create('high', eater(60), { priority: production });
    const low = await agent.over('low');
    expect(low.status).toMatchObject({ phase: 'Failed', reason: 'Evicted' });
    expect(low.status.message).toMatch(
      /low on memory\.available: \d+Ki is left, less than the eviction threshold of 100Mi/,
    );
    expect(low.status.message).toMatch(/had requested 0$/);
    await eventually('the pressure is over', () => pressures().length === 0);
    expect((await agent.get('middle')).status.phase).toBe('Running');
    expect((await agent.get('high')).status.phase).toBe('Running');
  });

  it('processes evicts the task that has the most', async () => {
    agent = new LocalAgent();
    await agent.up();
    await agent.watchOver('1Gi', { maxProcesses: 60, thresholds: hard('pid.available<30') });
    await agent.create('quiet', { command: ['sleep', '1000'] }, { priority: batch });
    await agent.running('quiet');
    const forks = 'for i in $(seq 35); do sleep 1000 & done; wait';
    await agent.create('forks', { command: ['sh', '-c', forks] }, { priority: batch });
    const { status } = await agent.over('forks');
    expect(status).toMatchObject({ phase: 'Failed', reason: 'Evicted' });
    expect(status.message).toMatch(
      /low on pid\.available: \d+ is left, less than the eviction threshold of 30/,
    );
    expect((await agent.get('quiet')).status.phase).toBe('Running');
  });

  it('disk evicts the task that has written the most', async () => {
    agent = new LocalAgent();
    await agent.up();
    const write = 'head -c 120m /dev/zero > /tmp/x && exec sleep 1000';
    await agent.create('writer', { command: ['sh', '-c', write] }, { priority: batch });
    await agent.create('quiet', { command: ['sleep', '1000'] }, { priority: batch });
    await Promise.all([agent.running('writer'), agent.running('quiet')]);
    await agent.watchOver('1Gi', { thresholds: hard('nodefs.available<99%') });
    const { status } = await agent.over('writer');
    expect(status.reason).toBe('Evicted');
    expect(status.message).toMatch(
      /low on nodefs\.available: .* is left, less than the eviction threshold of 99%; the task used 12\dM|Ki/,
    );
    expect(pressures()).toEqual(['DiskPressure']);
  });

  it('space in a volume evicts only the task that owns it', async () => {
    agent = new LocalAgent();
    await agent.up();
    const fill = (name: string, mebibytes: number) => ({
      initContainers: [
        {
          name: 'fill',
          image: 'busybox',
          resources: {},
          command: ['sh', '-c', `head -c ${mebibytes}m /dev/zero > /data/${name}`],
          volumeMounts: [{ name: 'data', mountPath: '/data', readOnly: false }],
        },
      ],
      volumes: [{ name: 'data', emptyDir: { sizeLimit: '2Mi' } }],
    });
    await agent.create('much', { command: ['sleep', '1000'] }, fill('much', 4));
    await agent.create('little', { command: ['sleep', '1000'] }, fill('little', 1));
    await Promise.all([agent.running('much'), agent.running('little')]);
    await agent.watchOver('1Gi', {});
    const { status } = await agent.over('much');
    expect(status).toMatchObject({ phase: 'Failed', reason: 'Evicted' });
    expect(status.message).toMatch(/^Usage of EmptyDir volume "data" exceeds the limit "2Mi": 4\d*[KM]i$/);
    expect((await agent.get('little')).status.phase).toBe('Running');
  });

  it('ephemeral storage for a task that overfills /dev/termination-log evicts that task', async () => {
    agent = new LocalAgent();
    await agent.up();
    const resources = { limits: { 'ephemeral-storage': '2Mi' } };
    const write = 'head -c 4m /dev/zero > /dev/termination-log && exec sleep 1000';
    await agent.create('writer', { command: ['sh', '-c', write], resources });
    const task = await agent.running('writer');
    await eventually(
      'it is written',
      () => statSync(agent.inside(task, '/dev/termination-log')).size === 4 * 1024 ** 2,
    );
    await agent.watchOver('1Gi', {});
    const { status } = await agent.over('writer');
    expect(status).toMatchObject({ phase: 'Failed', reason: 'Evicted' });
    expect(status.message).toMatch(/exceeds the total limit of its containers: limit 2Mi, used 4\d*[KM]i$/);
  });
});
