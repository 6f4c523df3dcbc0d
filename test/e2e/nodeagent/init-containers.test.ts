// @module-tag ci
/** Tests the order and lifecycle of init containers and sidecars, with real containers. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { InitContainer } from '../../../api/kinds/tasks/task-spec.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { eventually } from '../../kit/eventually.ts';
import { LocalAgent } from './local-agent.ts';

const init = (name: string, script: string, changes: Partial<InitContainer> = {}): InitContainer => ({
  name,
  image: 'busybox',
  command: ['sh', '-c', script],
  resources: {},
  ...changes,
});

/**
 * Simulates a power loss: kills all supervisors and containers at once, so that no exit status is recorded.
 */
function powerOff({ runDirectory }: LocalAgent): void {
  const directory = join(runDirectory, 'c');
  for (const file of ['conmon.pid', 'pidfile'])
    for (const cid of readdirSync(directory))
      process.kill(Number(readFileSync(join(directory, cid, file), 'utf8')), 'SIGKILL');
}

describe('init containers', () => {
  const agent = new LocalAgent();
  beforeAll(() => agent.up());
  afterAll(() => agent.remove());

  it('run in order before the main containers', async () => {
    const initContainers = [init('first', 'sleep 1'), init('second', 'true')];
    await agent.create('ordered', { command: ['true'] }, { initContainers, restartPolicy: 'Never' });
    const { status } = await agent.over('ordered');
    expect(status.phase).toBe('Succeeded');
    const [first, second] = status.initContainerStatuses?.map(({ state }) => state.terminated) ?? [];
    const main = status.containerStatuses?.[0]?.state.terminated;
    expect([first?.exitCode, second?.exitCode, main?.exitCode]).toEqual([0, 0, 0]);
    expect(Date.parse(second?.startedAt ?? '')).toBeGreaterThanOrEqual(Date.parse(first?.finishedAt ?? ''));
    expect(Date.parse(main?.startedAt ?? '')).toBeGreaterThanOrEqual(Date.parse(second?.finishedAt ?? ''));
    await agent.delete('ordered');
  });

  it('that fail under restartPolicy Never fail the task before it runs', async () => {
    const initContainers = [init('broken', 'exit 7')];
    await agent.create('broken', { command: ['true'] }, { initContainers, restartPolicy: 'Never' });
    const { status } = await agent.over('broken');
    expect(status).toMatchObject({ phase: 'Failed', message: 'a container exited with code 7' });
    expect(status.containerStatuses?.[0]?.state.terminated?.reason).toBe('ContainerNotStarted');
    await agent.delete('broken');
  });

  it('that fail under other restart policies are retried', async () => {
    const initContainers = [init('flaky', 'exit 1')];
    await agent.create('flaky', { command: ['true'] }, { initContainers });
    const backingOff = await agent.until(
      'flaky',
      'backs off',
      ({ status }) => status.initContainerStatuses?.[0]?.state.waiting?.reason === 'CrashLoopBackOff',
    );
    expect(backingOff.status.phase).toBe('Pending');
    await agent.delete('flaky');
  });

  it('that are sidecars run alongside the task and terminate gracefully after it', async () => {
    const script = 'trap "echo last words; exit 0" TERM; while :; do sleep 0.1; done';
    const initContainers = [init('log', script, { restartPolicy: 'Always' })];
    await agent.create(
      'sidecar',
      { command: ['sh', '-c', 'until [ -e /tmp/go ]; do sleep 0.1; done'] },
      { initContainers, restartPolicy: 'Never', terminationGracePeriodSeconds: 5 },
    );
    const running = await agent.running('sidecar');
    expect(running.status.initContainerStatuses?.[0]).toMatchObject({ ready: true, state: { running: {} } });
    writeFileSync(agent.inside(running, '/tmp/go'), '');
    const over = await agent.over('sidecar');
    expect(over.status.phase).toBe('Succeeded');
    expect(readFileSync(agent.logOf(over, 'log'), 'utf8')).toMatch(/last words/);
    await agent.delete('sidecar');
  });

  it('continue across an agent restart', async () => {
    const initContainers = [init('slow', 'sleep 3'), init('then', 'true')];
    await agent.create('adopted', { command: ['sleep', '1000'] }, { initContainers });
    await eventually('the first runs', async () =>
      Boolean((await agent.get('adopted')).status.initContainerStatuses?.[0]?.state.running),
    );
    await agent.stop();
    await agent.up();
    const { status } = await agent.running('adopted');
    expect(status.initContainerStatuses?.map(({ restartCount }) => restartCount)).toEqual([0, 0]);
    await agent.delete('adopted');
  });

  it('run again after a reboot has erased the memory volume that they wrote to', async () => {
    const volumeMounts = [{ name: 'memory', mountPath: '/memory', readOnly: false }];
    const initContainers = [init('writes', 'echo ready > /memory/state', { volumeMounts })];
    const volumes = [{ name: 'memory', emptyDir: { medium: 'Memory' as const } }];
    const command = ['sh', '-c', 'cat /memory/state && exec sleep 1000'];
    await agent.create('rebooted', { command, volumeMounts }, { initContainers, volumes });
    const before = await agent.running('rebooted');
    await agent.stop();
    powerOff(agent);
    await runCommand('umount', [
      join(agent.rootDirectory, 'volumes', before.metadata.uid ?? '', 'volumes/memory'),
    ]);
    await agent.up({ bootId: 'another' });
    const { status } = await agent.until(
      'rebooted',
      'it runs again',
      (task) =>
        task.status.containerStatuses?.[0]?.restartCount === 1 && task.status.containerStatuses[0].ready,
    );
    expect(status.initContainerStatuses).toMatchObject([{ restartCount: 1, ready: true }]);
    await agent.delete('rebooted');
  });
});
