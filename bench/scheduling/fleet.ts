/**
 * Batch jobs through a hub. All clusters run on this machine as separate processes, with the embedded store.
 *
 * `rate` submits a burst to members that run only an API server, because real members have their own machines.
 * `complete` also runs the jobs, and so includes the hub's work of watching pods and returning status.
 * `wait` replays the same jobs on complete members and on one cluster with all their nodes.
 */
import { parseArgs } from 'node:util';
import { notReadyReason } from '../../api/kinds/fleet/member-state.ts';
import { Job, MemberCluster, type Resource, Task } from '../../api/kinds/resources.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Draft } from '../../client/client.ts';
import { ControllerRuntime } from '../../client/runtime.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';
import { seededRandom } from '../../lib/random.ts';
import {
  createSimulatedNodes,
  simulatedHeartbeats,
  simulatedTasks,
} from '../../nodeagent/simulated/simulated-nodes.ts';
import { addMember } from '../../operations/fleet/membership.ts';
import { eventually } from '../../test/kit/eventually.ts';
import { BenchCluster, parallel } from '../kit/control-plane.ts';
import { percentile, type Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

interface Size {
  members: number;
  nodes: number;
  /** For `wait`, the time within which the jobs arrive. Their durations are proportional to it. */
  seconds: number;
}

const controlPlane = ['controllers', 'scheduler'];
const jobsPerNode = 1.4;
const timeoutMs = 600_000;
const cpuColumns = ['own ms/job', 'members ms/job', 'load ms/job', 'cores used'];
const cpuNote =
  'ms/job is the CPU time of the cluster that accepts the jobs, of its members, and of the load generator.';

/** Runs the benchmark. Arguments: `[rate|complete|wait] [--members 10] [--nodes 100] [--seconds 300]`. */
export async function run(args: string[]): Promise<Table> {
  const options = {
    members: { type: 'string', default: '10' },
    nodes: { type: 'string', default: '100' },
    seconds: { type: 'string', default: '300' },
  } as const;
  const {
    values,
    positionals: [part = 'rate'],
  } = parseArgs({ args, options, allowPositionals: true });
  const size = {
    members: Number(values.members),
    nodes: Number(values.nodes),
    seconds: Number(values.seconds),
  };
  if (
    !['rate', 'complete', 'wait'].includes(part) ||
    !Object.values(size).every((value) => Number.isInteger(value) && value > 0)
  )
    throw new UsageError(
      'usage: fleet [rate|complete|wait] [--members COUNT] [--nodes COUNT] [--seconds SECONDS]',
    );
  return part === 'wait'
    ? waitingTimes(size)
    : withClusters((clusters) => jobRate(clusters, size, part === 'complete'));
}

class Clusters {
  readonly all: BenchCluster[] = [];
  readonly runtimes: ControllerRuntime[] = [];
  /** The runtimes that simulate nodes. */
  readonly simulators: ControllerRuntime[] = [];

  async start(nodes: number, parts: readonly string[]): Promise<BenchCluster> {
    const cluster = await BenchCluster.start('embedded');
    this.all.push(cluster);
    if (nodes > 0) {
      await createSimulatedNodes(cluster.client, nodes);
      const runtime = this.runtimeOf(cluster);
      this.simulators.push(runtime);
      await runtime.add(simulatedTasks).add(simulatedHeartbeats).start();
    }
    for (const part of parts) cluster.startPart(part);
    return cluster;
  }

  async startHub({ members, nodes }: Size, memberParts: readonly string[]): Promise<BenchCluster> {
    const hub = await this.start(0, ['controllers']);
    await parallel(members, 2, async (index) => {
      const member = await this.start(nodes, memberParts);
      const { server, ca } = await member.clusterConfig();
      const settings = { namespaces: ['default'] };
      await addMember(hub.client, {
        name: `m${index}`,
        member: member.client,
        address: { server, ca },
        settings,
        tokenSeconds: 3600,
      });
    });
    await eventually(
      'the members are ready',
      async () => !(await hub.client.list(MemberCluster)).items.some(notReadyReason),
    );
    return hub;
  }

  runtimeOf({ client }: BenchCluster): ControllerRuntime {
    const runtime = new ControllerRuntime({ client, component: 'bench', logger: silentLogger });
    this.runtimes.push(runtime);
    return runtime;
  }

  /** Returns a function that reports `cpuColumns` for the time since now. */
  meterCpu(): (jobs: number) => number[] {
    const sum = (clusters: BenchCluster[]): number =>
      clusters
        .flatMap((each) => [...each.cpuMs()])
        .reduce((total, [name, ms]) => total + (name === 'load' ? 0 : ms), 0);
    const [first, ...others] = this.all;
    const read = (): number[] => [sum([first!]), sum(others), first!.cpuMs().get('load')!];
    const [startMs, before] = [performance.now(), read()];
    return (jobs) => {
      const used = read().map((ms, index) => ms - before[index]!);
      const cores = used.reduce((total, ms) => total + ms) / (performance.now() - startMs);
      return [...used.map((ms) => ms / jobs), cores];
    };
  }
}

/** Records when `nameOf` first returns each name. */
function firstSeen<T extends KubeObject>(
  runtimes: readonly ControllerRuntime[],
  resource: Resource<T>,
  nameOf: (object: T) => string | false | undefined,
): Map<string, number> {
  const times = new Map<string, number>();
  for (const runtime of runtimes)
    runtime
      .informer(resource)
      .start()
      .onChange(({ object }) => {
        const name = nameOf(object);
        if (name && !times.has(name)) times.set(name, performance.now());
      });
  return times;
}

async function withClusters<T>(measure: (clusters: Clusters) => Promise<T>): Promise<T> {
  const clusters = new Clusters();
  try {
    return await measure(clusters);
  } finally {
    await Promise.all(clusters.runtimes.map((runtime) => runtime.stop({ graceMs: 0 })));
    await Promise.all(clusters.all.map((cluster) => cluster.stop()));
  }
}

function job(
  name: string,
  { cpu, seconds, placement }: { cpu: string; seconds: number; placement?: object },
): Draft<Job> {
  const containers = [
    { name: 'main', command: ['sleep', String(seconds)], resources: { requests: { cpu } } },
  ];
  return { metadata: { name }, spec: { placement, template: { spec: { containers } } } };
}

async function jobRate(clusters: Clusters, size: Size, untilComplete: boolean): Promise<Table> {
  const hub = await clusters.startHub(size, untilComplete ? controlPlane : []);
  const done = untilComplete
    ? firstSeen(
        [clusters.runtimeOf(hub)],
        Job,
        ({ metadata, status }) => status.phase === 'Complete' && metadata.name,
      )
    : firstSeen(clusters.simulators, Job, ({ metadata, spec }) => !spec.suspend && metadata.name);
  const jobs = size.members * size.nodes;
  const rows: Table['rows'] = [];
  for (const round of [1, 2, 3]) {
    const [startMs, cpuPerJob] = [performance.now(), clusters.meterCpu()];
    await parallel(jobs, 16, (index) =>
      hub.client.create(Job, job(`j${round}-${index}`, { cpu: '1', seconds: 1, placement: {} })),
    );
    await eventually('the round has finished', () => done.size === round * jobs, timeoutMs);
    rows.push([round, (jobs * 1000) / (performance.now() - startMs), ...cpuPerJob(jobs)]);
  }
  return {
    title: `Submitting and ${untilComplete ? 'completing' : 'dispatching'} ${jobs} jobs with ${size.members} members of ${size.nodes} nodes`,
    columns: ['round', 'jobs/s', ...cpuColumns],
    rows,
    notes: [
      untilComplete
        ? 'Each job runs for 1 s, and counts when the hub has its result.'
        : 'A job counts when its member may start it. Members run only an API server, so no status returns.',
      cpuNote,
    ],
  };
}

async function waitingTimes(size: Size): Promise<Table> {
  const fleet = await withClusters(async (clusters) =>
    replay(clusters, await clusters.startHub(size, controlPlane), size),
  );
  const nodes = size.members * size.nodes;
  const single = await withClusters(async (clusters) =>
    replay(clusters, await clusters.start(nodes, controlPlane), size),
  );
  return {
    title: `Seconds from submission to a running task, on ${nodes} nodes`,
    columns: ['', 'mean', 'p50', 'p99', ...cpuColumns, 'ratio of means'],
    rows: [
      [`hub and ${size.members} members`, ...fleet, fleet[0]! / single[0]!],
      ['one cluster', ...single, 1],
    ],
    notes: [
      `${jobsPerNode} jobs per node arrive within ${size.seconds} s. Each fills a node for 0.9 to 1.6 times as long.`,
      'The median job does not queue, so p50 shows the delay that the hub adds. Longer jobs bring the ratio closer to 1.',
      cpuNote,
    ],
  };
}

async function replay(clusters: Clusters, { client }: BenchCluster, size: Size): Promise<number[]> {
  const { simulators } = clusters;
  const started = firstSeen(simulators, Task, ({ spec, status }) => status.phase === 'Running' && spec.job);
  for (const [index, runtime] of simulators.entries())
    await runtime.client.create(Job, job(`warm-up-${index}`, { cpu: '0', seconds: 1 }));
  await eventually('every cluster runs jobs', () => started.size === simulators.length);
  const placement = clusters.all.length > 1 ? {} : undefined;
  const random = seededRandom(1);
  const jobs = Math.round(jobsPerNode * size.members * size.nodes);
  const perSecond = jobs / size.seconds;
  const [startMs, cpuPerJob] = [performance.now(), clusters.meterCpu()];
  // Both runs submit every job, however late, and a wait starts at the planned time of submission.
  await parallel(jobs, jobs, async (index) => {
    const seconds = Math.round(size.seconds * (0.9 + 0.7 * random.next()));
    await sleep(systemClock, (index * 1000) / perSecond);
    await client.create(Job, job(`j${index}`, { cpu: '32', seconds, placement }));
  });
  await eventually(
    'all jobs have started',
    () => started.size === jobs + simulators.length,
    timeoutMs + 2000 * size.seconds,
  );
  const waits = Array.from(
    { length: jobs },
    (_, index) => (started.get(`j${index}`)! - startMs) / 1000 - index / perSecond,
  );
  return [
    waits.reduce((sum, wait) => sum + wait) / jobs,
    percentile(waits, 0.5),
    percentile(waits, 0.99),
    ...cpuPerJob(jobs),
  ];
}
