// @module-tag ci
/** Tests containers of one task that share a process namespace. */
import { readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import type { Container } from '../../../api/kinds/tasks/task-spec.ts';
import { detectCgroups } from '../../../nodeagent/cgroup/cgroups.ts';
import { TaskNetworks } from '../../../nodeagent/network/task-networks.ts';
import { identify, isRunning } from '../../../nodeagent/runtime/process-id.ts';
import { holderId } from '../../../nodeagent/runtime/shared-processes.ts';
import { eventually } from '../../kit/eventually.ts';
import { LocalAgent } from './local-agent.ts';

describe.each(['oci', 'cri'] as const)(
  'containers that share a process namespace, with the driver %s,',
  (driver) => {
    const agent = new LocalAgent(driver);
    beforeAll(() => agent.up());
    afterAll(() => agent.remove());

    const said = (task: Task, container = 'main'): string =>
      readFileSync(agent.logOf(task, container), 'utf8').replaceAll(/^\S+ std(out|err) [FP] /gm, '');

    it.each([
      ['the users of the node', { hostUsers: true }],
      ['the usual users', {}],
    ])('see each other, exit independently, and leave no zombies: with %s', async (_users, spec) => {
      const short = { name: 'short', command: ['sleep', '0.5'] } as Container;
      const seen = { name: 'seen', command: ['sleep', '4321'] } as Container;
      const orphan = '(sleep 0.1 & exec true) & exec true';
      const patient = 'until [ -e /tmp/go ]; do sleep 0.1; done; ps -o stat,args; echo end';
      await agent.create(
        'shared',
        { command: ['sh', '-c', `sh -c '${orphan}'; ${patient}`] },
        { ...spec, shareProcessNamespace: true, restartPolicy: 'Never', containers: [short, seen] },
      );
      const task = await agent.until('shared', 'the short one has ended', ({ status }) =>
        Boolean(status.containerStatuses?.find(({ name }) => name === 'short')?.state.terminated),
      );
      const states = task.status.containerStatuses?.map(({ name, state }) => [name, Object.keys(state)[0]]);
      expect(states).toEqual([
        ['main', 'running'],
        ['short', 'terminated'],
        ['seen', 'running'],
      ]);
      writeFileSync(agent.inside(task, '/tmp/go'), '');
      const text = await eventually('it has looked', () => said(task).includes('end\n') && said(task));
      expect(text).toMatch(/sleep 4321/);
      expect(text).not.toMatch(/^Z/m);
      await agent.delete('shared');
    });
  },
);

describe('the pause process of a task with a user namespace', () => {
  const agent = new LocalAgent('oci');
  const up = () =>
    agent.up({ networks: new TaskNetworks({ runDirectory: agent.runDirectory, subnets: () => [] }) });
  beforeAll(up);
  afterAll(() => agent.remove());

  const pidOf = ({ status }: Task): number => status.containerStatuses![0]!.pid!;
  const namespaceOf = (pid: number, type: string): string => readlinkSync(`/proc/${pid}/ns/${type}`);

  /** Reads the PID from the task's own cgroup, because a test kills that process. */
  async function pauseOf({ metadata: { uid = '' } }: Task): Promise<number> {
    const cgroup = (await detectCgroups())!.directory(`/${agent.marker}/${uid}/${holderId(uid)}`);
    const pids = readFileSync(`${cgroup}/cgroup.procs`, 'utf8');
    expect(pids).toMatch(/^[1-9]\d*\n$/);
    return Number(pids);
  }

  it.each([
    ["the node's network", true],
    ['its own network', false],
  ])(
    'shows nothing of the node, outlives the agent and ends with the task: on %s',
    async (_what, hostNetwork) => {
      const look =
        'for file in root/ cwd/ fd/ exe maps environ mem; do cat /proc/1/$file 2>&1; done; cat /proc/1/mountinfo';
      await agent.create(
        'paused',
        {
          command: ['sh', '-c', `${look}; kill -9 1; echo end; exec sleep 1000`],
          securityContext: { capabilities: { add: ['SYS_PTRACE', 'SYS_ADMIN'] } },
        },
        { shareProcessNamespace: true, hostUsers: false, hostNetwork, offline: !hostNetwork },
      );
      const task = await agent.running('paused');
      const log = () => readFileSync(agent.logOf(task, 'main'), 'utf8');
      const lines = (await eventually('it has looked', () => log().includes(' end\n') && log()))
        .trim()
        .split('\n');
      expect(lines.slice(0, -1)).toEqual(Array(7).fill(expect.stringContaining('Permission denied')));

      const pause = identify(await pauseOf(task));
      const status = readFileSync(`/proc/${pause.pid}/status`, 'utf8');
      expect(status).toMatch(/^Name:\tpause$/m);
      expect(status).toMatch(/^CapPrm:\t0+$/m);
      expect(status).toMatch(/^Groups:\s*$/m);
      expect(status).toMatch(/^Uid:(\t\d{6,}){4}$/m);
      expect(readdirSync(`/proc/${pause.pid}/fd`)).toEqual([]);
      for (const type of ['pid', 'net', 'user', 'ipc'])
        expect(namespaceOf(pause.pid, type)).toBe(namespaceOf(pidOf(task), type));

      await agent.stop();
      await up();
      expect([pidOf(await agent.running('paused')), isRunning(pause)]).toEqual([pidOf(task), true]);
      await agent.delete('paused');
      expect([isRunning(pause), await agent.runtime.list()]).toEqual([false, []]);
    },
  );

  it('is replaced after it was killed, together with the containers', async () => {
    await agent.create(
      'killed',
      { command: ['sleep', '1000'] },
      { shareProcessNamespace: true, hostUsers: false },
    );
    const first = await pauseOf(await agent.running('killed'));
    process.kill(first, 'SIGKILL');
    const task = await agent.until('killed', 'it runs again', ({ status }) =>
      Boolean(status.containerStatuses?.some(({ restartCount, state }) => restartCount > 0 && state.running)),
    );
    expect(await pauseOf(task)).not.toBe(first);
    await agent.delete('killed');
  });
});
