// @module-tag release
/**
 * Checks that an agent killed at any step of a task's lifecycle leaves a state that its successor recovers
 * from: running containers keep running, started operations finish exactly once, and deletions complete. Uses
 * the real agent processes of three nodes.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, openSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Task } from '../../../api/kinds/resources.ts';
import { hasReason } from '../../../api/meta/api-error.ts';
import { loadClusterConfig } from '../../../client/access/kubeconfig.ts';
import { connect, type HttpClient } from '../../../client/http-client.ts';
import { writeJson } from '../../../cluster/host/json-file.ts';
import { isAlive, signal } from '../../../cluster/host/process-identity.ts';
import { clusterHome } from '../../../cluster/local/cluster-home.ts';
import { componentsOf } from '../../../cluster/local/components.ts';
import { eventually } from '../../kit/eventually.ts';
import { checkoutCommand } from '../built-command.ts';
import { LocalCluster } from '../local-cluster.ts';
import { nodeTraces } from '../node-traces.ts';
import { type CrashPoint, crashPoints, nameOf, phases } from './crash-points.ts';

const root = resolve(import.meta.dirname, '../../..');
const bundle = join(root, `dist-crash-${process.pid}.tmp`);
const cluster = new LocalCluster('crash', { command: checkoutCommand });
const freeNodes = ['n1', 'n2', 'n3'];
const waiting: ((node: string) => void)[] = [];
/** The agent processes that this test started, by node. */
const agents = new Map<string, ChildProcess[]>();
const outcomes = new Map<CrashPoint, string>();
let client: HttpClient;
/** Generous, because the machine may be busy. */
const patienceMs = 120_000;

beforeAll(async () => {
  await buildAgent();
  await cluster.up('--nodes', `${freeNodes.length}`);
  await takeAgents();
  client = connect(await loadClusterConfig([join(cluster.directory, 'kubeconfig')]));
});
afterAll(async () => {
  client?.close();
  await cluster.remove();
  rmSync(bundle, { recursive: true, force: true });
  process.stdout.write(`\n${table()}\n`);
});

/** Bundles the agent as `build.mjs` does, but with the entry point that supports crash points. */
async function buildAgent(): Promise<void> {
  mkdirSync(join(bundle, 'nodeagent'), { recursive: true });
  await build({
    entryPoints: [join(import.meta.dirname, 'crashing-agent.ts')],
    outfile: join(bundle, 'nodeagent/main.js'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    mainFields: ['module', 'main'],
    external: ['@grpc/*', 'pino'],
    banner: { js: "import { createRequire as r } from 'node:module'; const require = r(import.meta.url);" },
  });
}

/** Detaches the agents from the supervisor and kills them, so that the test can start its own. */
async function takeAgents(): Promise<void> {
  const { record, parts } = cluster;
  const file = join(cluster.directory, 'cluster.json');
  await writeJson(file, { ...record, nodes: [] });
  if (parts.supervisor) signal(parts.supervisor, 'SIGHUP');
  for (const [name, part] of Object.entries(parts.parts)) {
    if (!name.startsWith('node-')) continue;
    await eventually(`${name} stays dead`, async () => {
      const running = cluster.parts.parts[name] ?? part;
      if (!isAlive(running)) return !isAlive(cluster.parts.parts[name] ?? part);
      signal(running, 'SIGKILL');
      return false;
    });
  }
  await writeJson(file, record);
}

function startAgent(node: string, crashAt = ''): ChildProcess {
  const { name, environment } = cluster;
  const home = clusterHome(name, { home: '', gantryHome: environment['GANTRY_HOME'] ?? '', isRoot: true });
  const parts = componentsOf(home, cluster.record, { node: process.execPath, dist: bundle });
  const part = parts.find((each) => each.name === `node-${node}`);
  if (!part?.logFile) throw new Error(`${node} has no agent`);
  const log = openSync(part.logFile, 'a');
  const env = { PATH: process.env['PATH'], CRASH_AT: crashAt };
  const agent = spawn(part.command, part.args, { stdio: ['ignore', log, log], env });
  agents.set(node, [...(agents.get(node) ?? []), agent]);
  return agent;
}

async function kill(agent: ChildProcess): Promise<void> {
  if (agent.exitCode !== null || agent.signalCode !== null) return;
  agent.kill('SIGKILL');
  await once(agent, 'exit');
}

/** Waits for the agent to kill itself. Fails if it never reaches the crash point. */
async function death(agent: ChildProcess): Promise<void> {
  await eventually('the agent dies', () => agent.signalCode ?? agent.exitCode ?? undefined);
  expect(agent.signalCode).toBe('SIGKILL');
}

/**
 * Creates a task that needs every kind of node resource: a cgroup, volumes, and a network with a host port.
 */
function createTask(name: string, node: string): Promise<Task> {
  return client.create(Task, {
    metadata: { name, namespace: 'default' },
    spec: {
      hostNetwork: false,
      terminationGracePeriodSeconds: 5,
      nodeSelector: { 'kubernetes.io/hostname': node },
      volumes: [{ name: 'm', emptyDir: { medium: 'Memory' } }],
      containers: [
        {
          name: 'main',
          image: 'busybox',
          command: ['sh', '-c', 'echo up; trap "exit 0" TERM; while :; do sleep 0.1; done'],
          volumeMounts: [{ name: 'm', mountPath: '/m', subPath: 'part' }],
          ports: [{ containerPort: 80, hostPort: 8080 }],
        },
      ],
    },
  });
}

const find = (name: string): Promise<Task | undefined> =>
  client.get(Task, { namespace: 'default', name }).catch((error: unknown) => {
    if (hasReason(error, 'NotFound')) return undefined;
    throw error;
  });

function running(name: string): Promise<Task> {
  return eventually(`${name} runs`, async () => {
    const task = await find(name);
    if (task?.status.containerStatuses?.[0]?.state.running) return task;
    throw new Error(JSON.stringify(task?.status));
  });
}

/** Returns how many times the container's process has started. */
function begun({ metadata }: Task, node: string): number {
  const directory = join(cluster.directory, 'nodes', node, 'logs', metadata.uid ?? '', 'main');
  const logs = readdirSync(directory, { withFileTypes: true }).filter((entry) => entry.isFile());
  const text = logs.map((entry) => readFileSync(join(directory, entry.name), 'utf8')).join('');
  return text.match(/ up$/gm)?.length ?? 0;
}

async function live(point: CrashPoint, name: string, node: string): Promise<string> {
  const dying = startAgent(node, nameOf(point));
  const created = await createTask(name, node);
  const isEnd = point.phase === 'stop' || point.phase === 'delete';
  if (isEnd) {
    await running(name);
    await client.delete(Task, { namespace: 'default', name });
  }
  await death(dying);
  const pidBefore = containerPid(node);
  startAgent(node);
  let outcome = 'nothing left';
  if (!isEnd) {
    const task = await running(name);
    const { pid, restartCount } = task.status.containerStatuses?.[0] ?? {};
    expect({ restartCount, containers: containers(node) }).toMatchObject({ restartCount: 0, containers: 1 });
    await eventually('it says that it is up', () => begun(created, node) > 0);
    expect(begun(created, node)).toBe(1);
    outcome = pidBefore !== undefined && pidBefore === pid ? 'adopted' : 'finished';
    await client.delete(Task, { namespace: 'default', name });
  }
  await eventually(`${name} is gone`, async () => (await find(name)) === undefined);
  await eventually('nothing is left', () => nodeTraces(cluster, node).length === 0).catch(() =>
    expect(nodeTraces(cluster, node)).toEqual([]),
  );
  return outcome;
}

function containers(node: string): number {
  return readdirSync(join(cluster.directory, 'nodes', node, 'c')).length;
}

/** Returns the PID of the first process of the node's only container, if it has been started. */
function containerPid(node: string): number | undefined {
  const group = `/gantry/${cluster.machineName}/${node}/`;
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name));
  const found = pids.filter((pid) => {
    try {
      const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8');
      return (
        readFileSync(`/proc/${pid}/cgroup`, 'utf8').includes(group) && command.startsWith('sh\0-c\0echo up')
      );
    } catch {
      return false;
    }
  });
  return found.map(Number)[0];
}

/** Formats the results as a table with one row for each crash point that passed. */
function table(): string {
  const rows = [...outcomes].map(([point, outcome]) => [point.phase, nameOf(point), outcome]);
  const width = Math.max(...rows.map(([, name = '']) => name.length));
  return rows
    .map(([phase = '', name = '', outcome]) => `${phase.padEnd(7)} ${name.padEnd(width)} ${outcome}`)
    .join('\n');
}

describe.each(phases)('an agent killed in the %s phase', (phase) => {
  for (const point of crashPoints.filter((each) => each.phase === phase)) {
    it.concurrent(nameOf(point), { timeout: 6 * patienceMs }, async () => {
      const node = freeNodes.pop() ?? (await new Promise<string>((resolve) => waiting.push(resolve)));
      try {
        outcomes.set(point, await live(point, `victim-${crashPoints.indexOf(point)}`, node));
      } finally {
        for (const agent of agents.get(node) ?? []) await kill(agent);
        const next = waiting.shift();
        if (next) next(node);
        else freeNodes.push(node);
      }
    });
  }
});
