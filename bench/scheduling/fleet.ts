/**
 * Batch jobs through a hub. All clusters run on this machine as separate processes, with the embedded store.
 *
 * `rate` submits a burst to members that run only an API server, because real members have their own machines.
 * `wait` replays the same jobs on complete members and on one cluster with all their nodes.
 */
import { parseArgs } from 'node:util';
import { notReadyReason } from '../../api/kinds/fleet/member-state.ts';
import { Job, MemberCluster, type Resource, Task } from '../../api/kinds/resources.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import type { Draft } from '../../client/client.ts';
import { ControllerRuntime } from '../../client/runtime.ts';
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
import { paced } from '../kit/pace.ts';
import { percentile, type Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

interface Size {
  members: number;
  nodes: number;
}

/** Runs the benchmark. Arguments: `[rate|wait] [--members 10] [--nodes 100]`. */
export async function run(args: string[]): Promise<Table> {
  const options = {
    members: { type: 'string', default: '10' },
    nodes: { type: 'string', default: '100' },
  } as const;
  const {
    values,
    positionals: [part = 'rate'],
  } = parseArgs({ args, options, allowPositionals: true });
  const size = { members: Number(values.members), nodes: Number(values.nodes) };
  if (!['rate', 'wait'].includes(part) || !(size.members >= 1 && size.nodes >= 1))
    throw new UsageError('usage: fleet [rate|wait] [--members COUNT] [--nodes COUNT]');
  return part === 'rate' ? withClusters((clusters) => dispatchRate(clusters, size)) : waitingTimes(size);
}

class Clusters {
  readonly all: BenchCluster[] = [];
  readonly runtimes: ControllerRuntime[] = [];

  async start(nodes: number, parts: readonly string[]): Promise<BenchCluster> {
    const cluster = await BenchCluster.start('embedded');
    this.all.push(cluster);
    if (nodes > 0) {
      await createSimulatedNodes(cluster.client, nodes);
      const runtime = new ControllerRuntime({
        client: cluster.client,
        component: 'bench',
        logger: silentLogger,
      });
      this.runtimes.push(runtime);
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

  /** Records when `nameOf` first returns each name, for the objects of all clusters that have nodes. */
  firstSeen<T extends KubeObject>(
    resource: Resource<T>,
    nameOf: (object: T) => string | false | undefined,
  ): Map<string, number> {
    const times = new Map<string, number>();
    for (const runtime of this.runtimes)
      runtime
        .informer(resource)
        .start()
        .onChange(({ object }) => {
          const name = nameOf(object);
          if (name && !times.has(name)) times.set(name, performance.now());
        });
    return times;
  }

  /** Returns a function that reports the CPU time per job since now, of the first cluster and of all others. */
  meterCpu(): (jobs: number) => number[] {
    const sum = (clusters: BenchCluster[]): number =>
      clusters
        .flatMap((each) => [...each.cpuMs()])
        .reduce((total, [name, ms]) => total + (name === 'load' ? 0 : ms), 0);
    const groups = [this.all.slice(0, 1), this.all.slice(1)];
    const before = groups.map(sum);
    return (jobs) => groups.map((group, index) => (sum(group) - before[index]!) / jobs);
  }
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

async function dispatchRate(clusters: Clusters, size: Size): Promise<Table> {
  const hub = await clusters.startHub(size, []);
  const started = clusters.firstSeen(Job, ({ metadata, spec }) => !spec.suspend && metadata.name);
  const jobs = size.members * size.nodes;
  const rows: Table['rows'] = [];
  for (const round of [1, 2, 3]) {
    const [startMs, cpuPerJob] = [performance.now(), clusters.meterCpu()];
    await parallel(jobs, 16, (index) =>
      hub.client.create(Job, job(`j${round}-${index}`, { cpu: '1', seconds: 1, placement: {} })),
    );
    await eventually('all jobs are dispatched', () => started.size === round * jobs);
    rows.push([round, (jobs * 1000) / (performance.now() - startMs), ...cpuPerJob(jobs)]);
  }
  return {
    title: `Submitting and dispatching ${jobs} jobs to ${size.members} members of ${size.nodes} nodes`,
    columns: ['round', 'jobs/s', 'hub CPU ms/job', 'member CPU ms/job'],
    rows,
    notes: ['The members run only an API server, so no job runs and no status returns.'],
  };
}

async function waitingTimes(size: Size): Promise<Table> {
  const nodes = size.members * size.nodes;
  const parts = ['controllers', 'scheduler'];
  const fleet = await withClusters(async (clusters) =>
    replay(clusters, await clusters.startHub(size, parts), nodes),
  );
  const single = await withClusters(async (clusters) =>
    replay(clusters, await clusters.start(nodes, parts), nodes),
  );
  return {
    title: `Seconds from submission to a running task, on ${nodes} nodes`,
    columns: ['', 'mean', 'p50', 'p99', 'own CPU ms/job', 'member CPU ms/job', 'ratio of means'],
    rows: [
      [`hub and ${size.members} members`, ...fleet, fleet[0]! / single[0]!],
      ['one cluster', ...single, 1],
    ],
    notes: [
      '1.4 jobs per node arrive within 40 s. Each fills a node for 35 to 65 s, so the median job does not queue.',
    ],
  };
}

async function replay(clusters: Clusters, { client }: BenchCluster, nodes: number): Promise<number[]> {
  const started = clusters.firstSeen(Task, ({ spec, status }) => status.phase === 'Running' && spec.job);
  for (const [index, runtime] of clusters.runtimes.entries())
    await runtime.client.create(Job, job(`warm-up-${index}`, { cpu: '0', seconds: 1 }));
  await eventually('every cluster runs jobs', () => started.size === clusters.runtimes.length);
  const placement = clusters.all.length > 1 ? {} : undefined;
  const random = seededRandom(1);
  const perSecond = (1.4 * nodes) / 40;
  const [startMs, cpuPerJob] = [performance.now(), clusters.meterCpu()];
  const jobs = await paced({ perSecond, seconds: 40, inFlight: Number.POSITIVE_INFINITY }, (index) =>
    client.create(
      Job,
      job(`j${index}`, { cpu: '32', seconds: 35 + Math.round(30 * random.next()), placement }),
    ),
  );
  await eventually('all jobs have started', () => started.size === jobs + clusters.runtimes.length);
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
