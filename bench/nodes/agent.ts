/**
 * One node agent on a real local cluster with 100 tasks: how fast they start, what the agent itself needs while
 * nothing happens, and how many tasks notice when it is killed again and again.
 */
import { spawn } from 'node:child_process';
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs';
import { Job, Task } from '../../api/kinds/resources.ts';
import type { HttpClient } from '../../client/http-client.ts';
import { terminate } from '../../cluster/host/process-identity.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { type LocalCluster, onLocalCluster, partsOf } from '../kit/local-cluster.ts';
import { residentBytes } from '../kit/process-usage.ts';
import type { Table } from '../kit/table.ts';

const tasks = 100;
const kills = 100;
const idleMs = 60_000;
/** So long V8 goes on compiling what the start has made hot. */
const settleMs = 60_000;
const supervisorGraceMs = 10_000;
/** Linux counts in hundredths of a second. */
const tickMs = 10;

export function run(): Promise<Table> {
  return onLocalCluster(measure, ['--nodes', '1']);
}

async function measure({ client, home }: LocalCluster): Promise<Table> {
  const { supervisor, parts } = partsOf(home);
  let agent = parts['node-n1']?.pid ?? 0;
  try {
    const others = ['apiserver', 'controllers', 'scheduler'].map((name) => parts[name]?.pid ?? 0);
    const cpu = { machine: machineCpuMs, agent: () => cpuMs(agent), others: () => sum(others.map(cpuMs)) };
    const started = await startAll(client, cpu);
    const idle = await idlePercent(agent);
    const memory = residentBytes(agent) / 2 ** 20;
    const before = await running(client);
    if (supervisor) await terminate(supervisor, supervisorGraceMs, systemClock);
    agent = await killAgain(agent);
    const after = await running(client);
    const disturbed = [...before].filter(([name, was]) => after.get(name) !== was).length;
    return {
      title: `One agent, ${tasks} tasks`,
      columns: ['', 'measured', 'goal'],
      rows: [
        [`create → all ${tasks} Running, s`, started.wallMs / 1000, '≤ 5'],
        ['cpu of that, ms per task: agent and its tools', started.cpuMs.agent / tasks, ''],
        ['API server, controllers, scheduler', started.cpuMs.others / tasks, ''],
        ['the whole machine', started.cpuMs.machine / tasks, ''],
        ['memory of the agent, MiB', memory, '≤ 120'],
        ['the same after the kills, MiB', residentBytes(agent) / 2 ** 20, '≤ 120'],
        ['cpu while nothing happens, % of a core', idle, '≤ 2'],
        [`tasks disturbed by ${kills} kills`, disturbed, '0'],
      ],
    };
  } finally {
    if (agent > 0 && existsSync(`/proc/${agent}`)) process.kill(agent, 'SIGKILL');
  }
}

type CpuOf = Record<'machine' | 'agent' | 'others', () => number>;

/** A job of all tasks, until a watch has said of each of them that it runs. */
async function startAll(client: HttpClient, cpu: CpuOf) {
  const { metadata } = await client.list(Task, { namespace: 'default' });
  const from = { namespace: 'default', resourceVersion: metadata.resourceVersion };
  const measure = () => ({ machine: cpu.machine(), agent: cpu.agent(), others: cpu.others() });
  const [beganMs, before] = [systemClock.monotonicMs(), measure()];
  const resources = { requests: { cpu: '10m', memory: '4Mi' } };
  await client.create(Job, {
    metadata: { namespace: 'default', name: 'many' },
    spec: {
      type: 'Service',
      replicas: tasks,
      template: {
        spec: {
          terminationGracePeriodSeconds: 0,
          containers: [{ name: 'main', command: ['sleep', '100000'], resources }],
        },
      },
    },
  });
  const live = new Set<string>();
  for await (const event of client.watch(Task, from)) {
    if (event.type !== 'BOOKMARK' && event.object.status.phase === 'Running')
      live.add(event.object.metadata.name);
    if (live.size === tasks) break;
  }
  const after = measure();
  return {
    wallMs: systemClock.monotonicMs() - beganMs,
    cpuMs: {
      machine: after.machine - before.machine,
      agent: after.agent - before.agent,
      others: after.others - before.others,
    },
  };
}

/** What the agent takes of a core while nothing happens. */
async function idlePercent(agent: number): Promise<number> {
  await sleep(systemClock, settleMs);
  const [cpuBefore, beganMs] = [cpuMs(agent), systemClock.monotonicMs()];
  await sleep(systemClock, idleMs);
  return (100 * (cpuMs(agent) - cpuBefore)) / (systemClock.monotonicMs() - beganMs);
}

/** Pid and restarts of every task that runs, by name: what tells that one was disturbed. */
async function running(client: HttpClient): Promise<Map<string, string>> {
  const { items } = await client.list(Task, { namespace: 'default' });
  const live = items.filter(({ status }) => status.phase === 'Running');
  return new Map(
    live.map(({ metadata, status }) => {
      const [container] = status.containerStatuses ?? [];
      return [metadata.name, `${container?.pid} ${container?.restartCount}`];
    }),
  );
}

/**
 * Kills the agent at ever other moments of its life; gives the pid of the last one. The supervisor would wait longer
 * and longer for an agent that dies so often: it must have ended, and here the agent is started again at once.
 */
async function killAgain(first: number): Promise<number> {
  const [command = '', ...args] = readFileSync(`/proc/${first}/cmdline`, 'utf8').split('\0').slice(0, -1);
  const network = openSync(`/proc/${first}/ns/net`, 'r');
  let pid = first;
  for (let kill = 0; kill < kills; kill++) {
    process.kill(pid, 'SIGKILL');
    const agent = spawn('nsenter', ['--net=/proc/self/fd/3', command, ...args], {
      stdio: ['ignore', 'ignore', 'ignore', network],
    });
    pid = agent.pid ?? 0;
    await sleep(systemClock, 100 * (1 + (kill % 20)));
  }
  closeSync(network);
  await sleep(systemClock, 10_000);
  return pid;
}

/** What all processors have done, for whomever. */
function machineCpuMs(): number {
  const [all = ''] = readFileSync('/proc/stat', 'utf8').split('\n');
  const [user = 0, nice = 0, system = 0, _idle, _wait, interrupts = 0, soft = 0] = all
    .split(/\s+/)
    .slice(1)
    .map(Number);
  return sum([user, nice, system, interrupts, soft]) * tickMs;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}

/** Own time and that of the children it has waited for. */
function cpuMs(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  const fields = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .map(Number);
  return sum([11, 12, 13, 14].map((field) => fields[field] ?? 0)) * tickMs;
}
