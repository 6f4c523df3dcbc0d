/**
 * Benchmarks one node agent with 100 tasks on a real local cluster: task start time, the agent's idle
 * resource usage, and how many tasks are disrupted when the agent is killed repeatedly.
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
/** How long to wait before measuring idle CPU, because V8 keeps optimizing hot code after the tasks start. */
const settleMs = 60_000;
const supervisorGraceMs = 10_000;
/** Linux reports CPU time in hundredths of a second. */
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
      columns: ['', 'measured'],
      rows: [
        [`create → all ${tasks} Running, s`, started.wallMs / 1000],
        ['CPU ms per task start: agent and its subprocesses', started.cpuMs.agent / tasks],
        ['CPU ms per task start: API server, controllers, scheduler', started.cpuMs.others / tasks],
        ['CPU ms per task start: whole machine', started.cpuMs.machine / tasks],
        ['agent memory, MiB', memory],
        ['agent memory after the kills, MiB', residentBytes(agent) / 2 ** 20],
        ['idle agent CPU, % of a core', idle],
        [`tasks disrupted by ${kills} agent kills`, disturbed],
      ],
    };
  } finally {
    if (agent > 0 && existsSync(`/proc/${agent}`)) process.kill(agent, 'SIGKILL');
  }
}

type CpuOf = Record<'machine' | 'agent' | 'others', () => number>;

/** Creates a job with all the tasks and measures until a watch has seen each of them Running. */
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

/** Returns the idle agent's CPU usage as a percentage of one core. */
async function idlePercent(agent: number): Promise<number> {
  await sleep(systemClock, settleMs);
  const [cpuBefore, beganMs] = [cpuMs(agent), systemClock.monotonicMs()];
  await sleep(systemClock, idleMs);
  return (100 * (cpuMs(agent) - cpuBefore)) / (systemClock.monotonicMs() - beganMs);
}

/**
 * Returns the PID and restart count of each running task, by name. A change in either means that the task was
 * disrupted.
 */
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
 * Repeatedly kills the agent at varying times after its start, restarts it immediately, and returns the last
 * PID. The supervisor must be stopped first, because it would apply restart backoff.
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

/** Returns the total non-idle CPU time of the machine, in ms. */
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

/** Returns the CPU time of a process and of the children that it has reaped, in ms. */
function cpuMs(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  const fields = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .map(Number);
  return sum([11, 12, 13, 14].map((field) => fields[field] ?? 0)) * tickMs;
}
