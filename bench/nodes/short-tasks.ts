/**
 * The CPU time of one short task on a real node, from its creation to its cleanup, as a ratio to bare runc in the
 * same run. Each task runs `true`. The first round of each workload is cold, and the later ones are warm.
 *
 *   npm run bench -- short-tasks [--tasks 40] [--rounds 2]
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type ExecaError, execa } from 'execa';
import { BatchJob, RuntimeClass } from '../../api/kinds/resources.ts';
import { systemClock } from '../../lib/clock.ts';
import { tryOrUndefined } from '../../lib/errors.ts';
import { findProgram } from '../../lib/find-program.ts';
import { poll } from '../../lib/poll.ts';
import { readStateSync } from '../../lib/state-file.ts';
import { sum } from '../../lib/sum.ts';
import { type Cgroups, detectCgroups } from '../../nodeagent/cgroup/cgroups.ts';
import type { TaskRecord } from '../../nodeagent/task/task-record.ts';
import { bareContainerMs, makeBundle } from '../kit/bare-containers.ts';
import { gantry, type LocalCluster, onLocalCluster, partsOf } from '../kit/local-cluster.ts';
import {
  childCpuSeconds,
  childrenOf,
  cpuSeconds,
  exactCpuSeconds,
  familyCpuSeconds,
} from '../kit/process-usage.ts';
import { useReleaseEngines } from '../kit/release-engines.ts';
import type { Table } from '../kit/table.ts';

const parallelism = 8;
/** conmon is not a child of the agent, so only a cgroup can count its time. */
const agentCgroup = `/gantry-bench-${process.pid}`;
const parts = ['agent', 'its children', 'conmon and runtime', 'control plane'];

interface Setting {
  cgroups: Cgroups;
  scratch: string;
  tasks: number;
  rounds: number;
}

export async function run(args: string[]): Promise<Table> {
  const { values } = parseArgs({
    args,
    options: { tasks: { type: 'string', default: '40' }, rounds: { type: 'string', default: '2' } },
  });
  const cgroups = await detectCgroups();
  if (!cgroups || process.getuid?.() !== 0) throw new Error('short-tasks needs root and cgroups');
  useReleaseEngines();
  const scratch = mkdtempSync(join(tmpdir(), 'gantry-bench-'));
  try {
    await cgroups.create(agentCgroup);
    const setting = { cgroups, scratch, tasks: Number(values.tasks), rounds: Number(values.rounds) };
    return await onLocalCluster((cluster) => compare(cluster, setting), ['--nodes', '1']);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
    await cgroups.remove(agentCgroup);
  }
}

async function compare(cluster: LocalCluster, setting: Setting): Promise<Table> {
  const { scratch, tasks, rounds } = setting;
  const bundle = join(scratch, 'bundle');
  await makeBundle(bundle);
  const crun = findProgram('crun')
    ? await bareContainerMs('crun', bundle, tasks).catch((error: ExecaError) => `${error.stderr}`)
    : 'it is not installed';
  const workloads: Record<string, () => Promise<unknown>> = {
    Job: () => createJob(cluster, tasks),
    'gantry run': () => runArray(cluster, setting),
  };
  if (typeof crun === 'number') {
    await cluster.client.create(RuntimeClass, { metadata: { name: 'crun' }, handler: 'crun' });
    workloads['Job with crun'] = () => createJob(cluster, tasks, { runtimeClassName: 'crun' });
  }
  const usage = meter(cluster, setting.cgroups);
  const rows: Table['rows'] = [];
  for (let round = 1; round <= rounds; round++)
    for (const [name, submit] of Object.entries(workloads)) {
      const runcMs = await bareContainerMs('runc', bundle, Math.ceil(tasks / 2));
      const before = usage();
      await submit();
      await waitForCleanup(cluster, (rows.length + 1) * tasks);
      const used = usage().map((seconds, index) => (1000 * (seconds - before[index]!)) / tasks);
      rows.push([`${name}, round ${round}`, ...used, sum(used), runcMs, sum(used) / runcMs]);
    }
  return {
    title: `CPU ms for one short task (${tasks} tasks in a round, ${parallelism} at a time)`,
    columns: ['', ...parts, 'total', 'bare runc', 'ratio'],
    rows,
    notes: [
      typeof crun === 'number' ? `bare crun: ${crun.toFixed(1)} ms` : `crun was not measured: ${crun}`,
      "The figures include the components' idle work, but not the client or kernel threads.",
    ],
  };
}

/** Returns a function that reads the CPU seconds of each of `parts`. Only their differences have a meaning. */
function meter({ home }: LocalCluster, cgroups: Cgroups): () => number[] {
  const { 'node-n1': node, ...controlPlane } = partsOf(home).parts;
  const agent = node!.pid;
  const members = join('/sys/fs/cgroup', cgroups.version === 1 ? 'cpuacct' : '', agentCgroup, 'cgroup.procs');
  for (const pid of [agent, ...childrenOf(agent)]) tryOrUndefined(() => writeFileSync(members, `${pid}`));
  return () => {
    const own = cpuSeconds(agent);
    const running = childrenOf(agent).map(
      (pid) => tryOrUndefined(() => exactCpuSeconds(pid) + childCpuSeconds(pid)) ?? 0,
    );
    const children = childCpuSeconds(agent) + sum(running);
    const all = (cgroups.cpuNanos(agentCgroup) + cgroups.cpuNanos(`/gantry/${home.machineName}/n1`)) / 1e9;
    const servers = sum(Object.values(controlPlane).map(({ pid }) => familyCpuSeconds(pid)));
    return [own, children, all - own - children, servers];
  };
}

/** A Job's Pod has an image, its own network and user namespaces, and a service account token. */
function createJob({ client }: LocalCluster, completions: number, spec: object = {}): Promise<unknown> {
  const containers = [{ name: 'main', image: 'busybox', command: ['true'] }];
  return client.create(BatchJob, {
    metadata: { namespace: 'default', generateName: 'short-' },
    spec: { completions, parallelism, template: { spec: { restartPolicy: 'Never', containers, ...spec } } },
  });
}

/** A run's task has an upload of 5 KiB, and a pause process as its process 1. */
function runArray({ env }: LocalCluster, { scratch, tasks }: Setting): Promise<unknown> {
  const cwd = join(scratch, 'upload');
  mkdirSync(cwd, { recursive: true });
  writeFileSync(join(cwd, 'data'), randomBytes(5 * 1024));
  const flags = ['--detach', '--cpu', '0.2', '--memory', '64Mi', '--array', `0-${tasks - 1}%${parallelism}`];
  return execa(gantry, ['run', ...flags, '--', 'true'], { cwd, env });
}

/** Reads the agent's records, because the API does not show the cleanup, and polling it would add to its time. */
async function waitForCleanup({ home }: LocalCluster, count: number): Promise<void> {
  const directory = join(home.directory, 'nodes/n1/tasks');
  const cleaned = new Set<string>();
  const check = (isLast: boolean): boolean => {
    for (const uid of tryOrUndefined(() => readdirSync(directory)) ?? []) {
      const record = cleaned.has(uid)
        ? undefined
        : readStateSync<TaskRecord>(join(directory, uid, 'task.json'));
      if (!record?.cleaned) continue;
      const { life } = record.containers[0]!;
      if (life.state !== 'ended' || life.termination.exitCode !== 0)
        throw new Error(`task ${record.task.metadata.name} failed: ${JSON.stringify(life)}`);
      cleaned.add(uid);
    }
    if (isLast) throw new Error(`only ${cleaned.size} of ${count} tasks have ended`);
    return cleaned.size >= count;
  };
  await poll(check, { clock: systemClock, intervalMs: 200, timeoutMs: 60_000 + count * 500 });
}
