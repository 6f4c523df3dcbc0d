// @module-tag ci
/** Tests the behaviour of the CRI driver that goes beyond the common driver contract. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import type { Container } from '../../../api/kinds/tasks/task-spec.ts';
import { systemClock } from '../../../lib/clock.ts';
import { silentLogger } from '../../../lib/logger.ts';
import { type Cgroups, detectCgroups } from '../../../nodeagent/cgroup/cgroups.ts';
import { runCommand } from '../../../nodeagent/command.ts';
import { Containerd } from '../../../nodeagent/runtime/cri/containerd.ts';
import { knownContainerd, socketOf } from '../../../nodeagent/runtime/cri/containerd-files.ts';
import { CriClient } from '../../../nodeagent/runtime/cri/cri-client.ts';
import { CriRuntime } from '../../../nodeagent/runtime/cri/cri-runtime.ts';
import type { ContainerSpec } from '../../../nodeagent/runtime/runtime.ts';
import { eventually } from '../../kit/eventually.ts';
import { LocalAgent } from './local-agent.ts';

describe('an agent with a CRI engine', () => {
  const agent = new LocalAgent('cri');
  const engine = () => new CriClient(`unix://${socketOf(agent.runDirectory)}`);
  beforeAll(() => agent.up());
  afterAll(() => agent.remove());

  const pidOf = ({ status }: Task): number | undefined => status.containerStatuses?.[0]?.pid;

  async function sandboxes(task: Task): Promise<number> {
    const client = engine();
    const { items } = await client.call('ListPodSandbox', { filter: { labelSelector: {} } });
    client.close();
    return items.filter(({ labels }) => labels['gantry.dev/task'] === task.metadata.uid).length;
  }

  it('runs the containers of a task in one sandbox, which is removed with the last of them', async () => {
    const second = { name: 'second', image: 'busybox', resources: {}, restartPolicy: 'Always' as const };
    const command = ['sleep', '1000'];
    await agent.create('pair', { command }, { initContainers: [{ ...second, command }] });
    const pair = await agent.running('pair');
    expect(await sandboxes(pair)).toBe(1);
    await agent.delete('pair');
    expect(await sandboxes(pair)).toBe(0);
  });

  it('keeps tasks running when the agent and the engine die, and detects an exit during the outage', async () => {
    await agent.create('stays', { command: ['sleep', '1000'] });
    const command = ['sh', '-c', 'while [ ! -e /tmp/go ]; do sleep 0.1; done; exit 3'];
    await agent.create('ends', { command }, { restartPolicy: 'Never' });
    const [before, ends] = [await agent.running('stays'), await agent.running('ends')];
    await agent.stop();
    const killed = knownContainerd(agent);
    process.kill(killed!.pid, 'SIGKILL');
    writeFileSync(`/proc/${pidOf(ends)}/root/tmp/go`, '');
    await eventually('it ended', () => !alive(pidOf(ends) ?? 0));
    await agent.up();
    expect((await agent.over('ends')).status.containerStatuses?.[0]?.state?.terminated?.exitCode).toBe(3);
    expect(pidOf(await agent.running('stays'))).toBe(pidOf(before));
    expect(knownContainerd(agent)?.pid).not.toBe(killed?.pid);
    await agent.delete('stays');
  });

  it('restarts the engine when it dies', async () => {
    const killed = knownContainerd(agent);
    process.kill(killed!.pid, 'SIGKILL');
    await agent.create('later', { command: ['sleep', '1000'] });
    await agent.running('later');
    expect(knownContainerd(agent)?.pid).not.toBe(killed?.pid);
    await agent.delete('later');
  });

  it('locates the writable layer of a container', async () => {
    await agent.create('writes', { command: ['sh', '-c', 'echo words > /kept; exec sleep 1000'] });
    const { status } = await agent.running('writes');
    const cid = (status.containerStatuses?.[0]?.containerID ?? '').replace('gantry://', '');
    const files = join(agent.rootDirectory, 'c', cid, 'files');
    await eventually('it is written', () => textOf(join(files, 'kept')) === 'words\n');
    await agent.delete('writes');
  });

  it("mounts the node's programs read-only, on every file system", async () => {
    await runCommand('mount', ['-t', 'tmpfs', 'gantry-test', '/usr/local/games']);
    try {
      const command = [
        'sh',
        '-c',
        'for place in /usr /usr/local/games; do echo x > $place/gantry-test; done',
      ];
      const container = { image: undefined, command } as unknown as Partial<Container>;
      await agent.create('host', container, { restartPolicy: 'Never' });
      const log = readFileSync(agent.logOf(await agent.over('host'), 'main'), 'utf8');
      expect(log.match(/Read-only file system/g)).toHaveLength(2);
      await agent.delete('host');
    } finally {
      await runCommand('umount', ['/usr/local/games']);
    }
  });

  const specOf = (cid: string): ContainerSpec => ({
    cid,
    cgroupPath: `/${agent.marker}/other`,
    logPath: join(agent.rootDirectory, 'other', 'log'),
    hostname: 'c',
    args: ['sleep', '1000'],
    env: [],
    workingDir: '/',
    user: { uid: 0, gid: 0 },
    root: { from: 'host' },
    readOnlyRoot: false,
    mounts: [],
    limits: { cpuShares: 2, pids: 8, oomScoreAdj: 0 },
  });

  it('cleans up a sandbox left empty by an agent that was killed', async () => {
    const runtime = new CriRuntime({
      rootDirectory: join(agent.rootDirectory, 'killed'),
      runDirectory: join(agent.runDirectory, 'killed'),
      imageDirectory: '',
      cgroups: (await detectCgroups()) as Cgroups,
      logger: silentLogger,
      endpoint: `unix://${socketOf(agent.runDirectory)}`,
    });
    for (const cid of ['first', 'last']) expect(await runtime.create(specOf(cid))).toBeUndefined();
    await runtime.delete('first');
    const client = engine();
    const labelSelector = { 'gantry.dev/agent': join(agent.rootDirectory, 'killed') };
    const { containers } = await client.call('ListContainers', { filter: { labelSelector } });
    await client.call('RemoveContainer', { containerId: containers[0]?.id ?? '' });
    for (const cid of await runtime.list()) await runtime.delete(cid);
    expect(await client.call('ListPodSandbox', { filter: { labelSelector } })).toEqual({ items: [] });
    client.close();
    await runtime.close();
  });

  it('uses an external engine and leaves it running', async () => {
    const place = {
      rootDirectory: join(agent.rootDirectory, 'o'),
      runDirectory: join(agent.runDirectory, 'o'),
    };
    const other = new Containerd(place, systemClock);
    await other.ensure();
    const cgroups = (await detectCgroups()) as Cgroups;
    const runtime = new CriRuntime({
      ...place,
      imageDirectory: '',
      cgroups,
      logger: silentLogger,
      endpoint: other.endpoint,
      rootDirectory: join(agent.rootDirectory, 'p'),
    });
    expect(await runtime.create(specOf('c-1'))).toBeUndefined();
    expect(await runtime.start('c-1')).toMatchObject({ pid: expect.any(Number) });
    expect(await runtime.list()).toEqual(['c-1']);
    await runtime.delete('c-1');
    await runtime.end();
    expect(alive(knownContainerd(place)?.pid ?? 0)).toBe(true);
    await other.end();
  });
});

function alive(pid: number): boolean {
  return textOf(`/proc/${pid}/stat`) !== undefined;
}

function textOf(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
}
