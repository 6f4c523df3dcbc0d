/**
 * Tests a scheduler and executors built on the unmodified mesos-framework package, in a cluster whose agent
 * is killed.
 */
import { realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, resolve } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import type { ExecutorInfo, Offer, TaskInfo, TaskStatus } from '../../../client/mesos/messages.ts';
import { isAlive, signal } from '../../../cluster/host/process-identity.ts';
import { eventually } from '../../kit/eventually.ts';
import type { Lines } from '../../kit/lines.ts';
import '../../kit/mesos-records.mjs';
import type { LocalCluster } from '../local-cluster.ts';

interface Scheduler {
  on(event: string, listener: (data: never) => void): void;
  subscribe(): void;
  teardown(): void;
  accept(offers: Offer['id'][], operations: object): void;
  decline(offers: Offer['id'][], filters: null): void;
  kill(taskId: string, agentId: string): void;
  message(agentId: string, executorId: string, data: string): void;
}

const mesos = createRequire(import.meta.url)('mesos-framework') as {
  Scheduler: new (options: object) => Scheduler;
};
/** The status with which the leading master responds to a GET request. */
const notPosted = 405;
const checkout = resolve(import.meta.dirname, '../../..');
const packages = realpathSync(join(checkout, 'node_modules'));
/** The nodes must mount the executor and its packages, which a worktree may only link to. */
export const executorMounts = [
  '--mount',
  checkout,
  ...(dirname(packages) === checkout ? [] : ['--mount', packages]),
];
const executor: ExecutorInfo = {
  executor_id: { value: 'shell' },
  command: { value: `exec node ${join(checkout, 'test/kit/mesos-executor.mjs')}` },
  resources: [
    { name: 'cpus', type: 'SCALAR', scalar: { value: 0.1 } },
    { name: 'mem', type: 'SCALAR', scalar: { value: 128 } },
  ],
};

export function mesosExecutorsSuite(cluster: LocalCluster, namespace: string): void {
  const wanted: Omit<TaskInfo, 'agent_id'>[] = [];
  const statuses: TaskStatus[] = [];
  const messages: string[] = [];
  let master: Lines;
  let scheduler: Scheduler;
  let agent = '';

  beforeAll(async () => {
    master = cluster.lines('mesos', '--namespace', namespace, '--listen', '127.0.0.1:0');
    const [, port = ''] = /:(\d+)$/.exec(await master.next()) ?? [];
    // The client library gives up on a master that is not yet the leader.
    await eventually('the master leads', async () => {
      const answer = await fetch(`http://127.0.0.1:${port}/api/v1/scheduler`);
      return answer.status === notPosted;
    });
    scheduler = new mesos.Scheduler({
      masterUrl: '127.0.0.1',
      port,
      frameworkName: 'shells',
      logging: { path: cluster.directory, fileName: 'scheduler.log', level: 'error' },
      handlers: { OFFERS: ({ offers }: { offers: Offer[] }) => offers.forEach(answer) },
    });
    scheduler.on('update', ({ status }: { status: TaskStatus }) => statuses.push(status));
    scheduler.on('message', ({ data }: { data: string }) => messages.push(data));
    scheduler.on('error', () => {});
    await new Promise<void>((done) => scheduler.on('ready', done));
    scheduler.subscribe();
  });
  afterAll(() => master.end());

  function answer({ id, agent_id }: Offer): void {
    agent = agent_id.value;
    const task_infos = wanted.splice(0).map((task) => ({ ...task, agent_id }));
    if (task_infos.length > 0) scheduler.accept([id], [{ type: 'LAUNCH', launch: { task_infos } }]);
    else scheduler.decline([id], null);
  }

  function launch(id: string, script: string): void {
    const resources = [
      { name: 'cpus', type: 'SCALAR' as const, scalar: { value: 0.1 } },
      { name: 'mem', type: 'SCALAR' as const, scalar: { value: 32 } },
    ];
    const labels = { labels: [{ key: 'script', value: script }] };
    wanted.push({ name: id, task_id: { value: id }, resources, executor, labels });
  }

  const statesOf = (id: string): string[] => [
    ...new Set(statuses.filter(({ task_id }) => task_id.value === id).map(({ state }) => state)),
  ];
  const until = (id: string, state: string): Promise<boolean> =>
    eventually(`${id} is ${state}`, () => statesOf(id).includes(state));
  const tasks = async (): Promise<Task[]> => (await cluster.json<{ items: Task[] }>('get', 'tasks')).items;

  it('lose no task and run none twice when the agent restarts', async () => {
    launch('keeps', 'echo begun; sleep 100000');
    await until('keeps', 'TASK_RUNNING');
    const [name, killed] =
      Object.entries(cluster.parts.parts).find(([part]) => part.startsWith('node')) ?? [];
    if (!name || !killed) throw new Error('there is no agent');
    signal(killed, 'SIGKILL');
    launch('later', 'exit 0');
    await eventually('the agent is back', () => {
      const now = cluster.parts.parts[name];
      return now !== undefined && now.pid !== killed.pid && isAlive(now);
    });
    await until('later', 'TASK_FINISHED');
    expect(statesOf('keeps')).toEqual(['TASK_RUNNING']);
    const { stdout } = await cluster.succeed('logs', 'shells-keeps');
    expect(stdout.match(/^begun$/gm)).toHaveLength(1);
  });

  it('exchange messages', async () => {
    await eventually('an answer', () => {
      scheduler.message(agent, 'shell', 'you');
      return messages.includes('heard you');
    });
  });

  it('kill one task, and then tear down the rest', async () => {
    scheduler.kill('keeps', agent);
    await until('keeps', 'TASK_KILLED');
    launch('last', 'sleep 100000');
    await until('last', 'TASK_RUNNING');
    scheduler.teardown();
    await eventually('nothing is left', async () => (await tasks()).length === 0);
  });
}
