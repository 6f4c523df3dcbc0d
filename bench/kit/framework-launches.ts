/**
 * Measures the overhead of launching tasks through a Mesos framework. Throughput on simulated nodes is
 * compared with creating and binding the same batches directly. Start latency on a real node is compared with
 * the default scheduler.
 */
import { join, resolve } from 'node:path';
import { execa } from 'execa';
import { Task } from '../../api/kinds/resources.ts';
import type { Client } from '../../client/client.ts';
import type { HttpClient } from '../../client/http-client.ts';
import type { Offer, TaskInfo } from '../../client/mesos/messages.ts';
import { collectionPath, withQuery } from '../../client/resource-path.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { freePorts } from '../../test/kit/free-port.ts';
import { linesArrived } from './bound-tasks.ts';
import { BenchCluster, createNodes, parallel } from './control-plane.ts';
import { onLocalCluster } from './local-cluster.ts';
import { MesosScheduler } from './mesos-scheduler.ts';
import { percentile, type Table } from './table.ts';

const root = resolve(import.meta.dirname, '../..');
const tasksPerNode = 10;
/** The number of nodes that are filled concurrently. */
const inFlight = 8;
const starts = 20;

const scalar = (name: string, value: number) => ({ name, type: 'SCALAR', scalar: { value } }) as const;
/** The task size, small enough that the tasks of all rounds fit on a node. */
const size = { cpus: 0.05, mem: 64 };

function infoOf(id: string): Partial<TaskInfo> {
  const resources = [scalar('cpus', size.cpus), scalar('mem', size.mem)];
  return { name: id, task_id: { value: id }, command: { value: 'exec sleep 1000' }, resources };
}

const spec = {
  terminationGracePeriodSeconds: 0,
  containers: [
    {
      name: 'main',
      command: ['sh', '-c', 'exec sleep 1000'],
      resources: { requests: { cpu: `${size.cpus}`, memory: `${size.mem}Mi` } },
    },
  ],
};

/**
 * Runs each launch method in its own cluster, in alternating rounds, so that background load affects both
 * equally. The first round is JIT warm-up and is not counted.
 */
export async function launches(nodes: number): Promise<Table> {
  const ways = [await Plans.start(nodes), await Launches.start(nodes)] as const;
  try {
    const rounds: Measured[][] = [[], []];
    for (let round = 0; round <= measuredRounds; round++)
      for (const [at, way] of ways.entries()) {
        const measured = await metered(way, { prefix: `r${round}`, nodes });
        if (round > 0) rounds[at]!.push(measured);
      }
    const [plans = [], offers = []] = rounds;
    const ratios = offers.map(({ rate }, round) => rate / plans[round]!.rate);
    const median = (samples: readonly number[]): number => percentile(samples, 0.5);
    const row = (name: string, all: readonly Measured[]) => {
      const rates = all.map(({ rate }) => rate);
      const cpuMs = parts.map((_part, at) => median(all.map((one) => one.cpuMs[at]!)));
      return [name, median(rates), rates.map(Math.round).join(' '), ...cpuMs];
    };
    return {
      title: `${(nodes * tasksPerNode).toLocaleString('en-US')} tasks, ${tasksPerNode} on each node, created and bound`,
      columns: ['', 'tasks/s', 'per round', 'CPU ms per task: API server', 'master', 'load'],
      rows: [row('direct create and bind', plans), row('through a framework', offers)],
      notes: [
        `Framework rate relative to direct create and bind: ${median(ratios).toFixed(2)}; per round: ${ratios.map((ratio) => ratio.toFixed(2)).join(', ')}.`,
        'On a shared machine, compare CPU time: rates vary with background load.',
      ],
    };
  } finally {
    for (const { cell } of ways) await cell.stop();
  }
}

const measuredRounds = 5;
const parts = ['apiserver', 'mesos', 'load'] as const;

interface Round {
  prefix: string;
  nodes: number;
}

/** A method of creating tasks and binding them to nodes. */
interface LaunchMethod {
  cell: BenchCluster;
  run(round: Round): Promise<void>;
}

interface Measured {
  /** Tasks per second, measured until a watch has seen the last task bound. */
  rate: number;
  /** The CPU milliseconds per task for each process in `parts`. */
  cpuMs: number[];
}

async function metered({ cell, run }: LaunchMethod, round: Round): Promise<Measured> {
  const count = round.nodes * tasksPerNode;
  const { metadata } = await cell.client.list(Task, { limit: 1 });
  const { resourceVersion } = metadata;
  const query = { watch: true, resourceVersion, fieldSelector: 'spec.nodeName!=' };
  const before = cell.cpuMs();
  const startMs = performance.now();
  const allBound = linesArrived(cell.client.stream(withQuery(collectionPath(Task, 'default'), query)), count);
  await Promise.all([run(round), allBound]);
  const seconds = (performance.now() - startMs) / 1000;
  const after = cell.cpuMs();
  const used = (part: string): number => (after.get(part) ?? 0) - (before.get(part) ?? 0);
  return { rate: count / seconds, cpuMs: parts.map((part) => used(part) / count) };
}

async function startCell(nodes: number): Promise<BenchCluster> {
  const cell = await BenchCluster.start('embedded');
  await createNodes(cell.client, nodes);
  return cell;
}

class Plans implements LaunchMethod {
  readonly cell: BenchCluster;
  readonly #scheduler: Client;

  private constructor(cell: BenchCluster, scheduler: Client) {
    this.cell = cell;
    this.#scheduler = scheduler;
  }

  static async start(nodes: number): Promise<Plans> {
    const cell = await startCell(nodes);
    return new Plans(cell, await cell.clientOf('scheduler'));
  }

  run = async ({ prefix, nodes }: Round): Promise<void> => {
    await parallel(nodes, inFlight, async (node) => {
      const keys = Array.from({ length: tasksPerNode }, (_, at) => {
        return { namespace: 'default', name: `${prefix}-${node}-${at}` };
      });
      const draft = { ...spec, schedulerName: 'nobody' };
      await Promise.all(keys.map((metadata) => this.cell.client.create(Task, { metadata, spec: draft })));
      const binds = keys.map((key) => ({ ...key, node: `sim-${node}` }));
      const failed = (await this.#scheduler.commit({ mode: 'Incremental', binds })).find((result) => result);
      if (failed) throw failed;
    });
  };
}

class Launches implements LaunchMethod {
  readonly cell: BenchCluster;
  readonly #framework: MesosScheduler;
  readonly #offered: Offer[];

  private constructor(cell: BenchCluster, framework: MesosScheduler, offered: Offer[]) {
    this.cell = cell;
    this.#framework = framework;
    this.#offered = offered;
  }

  static async start(nodes: number): Promise<Launches> {
    const cell = await startCell(nodes);
    const [port = 0] = await freePorts(1);
    const args = ['--kubeconfig', cell.kubeconfigFile, '--listen', `127.0.0.1:${port}`];
    cell.startProgram('mesos', process.execPath, [join(root, 'dist/frameworks/main.js'), ...args]);
    const url = `http://127.0.0.1:${port}`;
    await whenLeading(url);
    const offered: Offer[] = [];
    const framework = await MesosScheduler.subscribe(url, (event) => {
      if (event.type === 'OFFERS') offered.push(...event.offers.offers);
    });
    return new Launches(cell, framework, offered);
  }

  /** Runs one round. Each node's leftover resources are declined until the next round. */
  run = async ({ prefix, nodes }: Round): Promise<void> => {
    await this.#framework.revive();
    await parallel(nodes, inFlight, async (node) => {
      while (this.#offered.length === 0) await sleep(systemClock, 5);
      const ids = Array.from({ length: tasksPerNode }, (_, at) => `${prefix}-${node}-${at}`);
      await this.#framework.launch(this.#offered.shift()!, ids.map(infoOf), 3600);
    });
  };
}

async function whenLeading(url: string): Promise<void> {
  for (let tries = 0; tries < 600; tries++) {
    const status = await fetch(`${url}/version`).then(
      (response) => response.status,
      () => 0,
    );
    if (status === 200) return;
    await sleep(systemClock, 100);
  }
  throw new Error('the master did not become the leader');
}

export function startTimes(): Promise<Table> {
  return onLocalCluster(async ({ client, kubeconfig }) => {
    const [port = 0] = await freePorts(1);
    const master = execa(process.execPath, [
      join(root, 'dist/frameworks/main.js'),
      ...['--kubeconfig', kubeconfig, '--listen', `127.0.0.1:${port}`],
    ]);
    try {
      const url = `http://127.0.0.1:${port}`;
      await whenLeading(url);
      const ordinary = await startOrdinary(client);
      const accepted = await startAccepted(url);
      const row = (name: string, samples: number[]) => [
        name,
        percentile(samples, 0.5),
        percentile(samples, 0.99),
      ];
      return {
        title: `Task start latency in ms on a real node (${starts} tasks, one at a time)`,
        columns: ['', 'p50', 'p99'],
        rows: [row('created → Running', ordinary), row('offer accepted → TASK_RUNNING', accepted)],
      };
    } finally {
      master.kill();
      await master.catch(() => undefined);
    }
  });
}

async function startOrdinary(client: HttpClient): Promise<number[]> {
  const samples: number[] = [];
  for (let at = 0; at < starts + 1; at++) {
    const key = { namespace: 'default', name: `ordinary-${at}` };
    const { metadata } = await client.list(Task, { namespace: 'default' });
    const startMs = performance.now();
    await client.create(Task, { metadata: key, spec });
    const signal = AbortSignal.timeout(60_000);
    const { resourceVersion } = metadata;
    for await (const event of client.watch(Task, { namespace: 'default', resourceVersion, signal }))
      if (
        event.type !== 'BOOKMARK' &&
        event.object.metadata.name === key.name &&
        event.object.status.phase === 'Running'
      )
        break;
    // Skip the first task, which is a cold start.
    if (at > 0) samples.push(performance.now() - startMs);
    await client.delete(Task, key);
  }
  return samples;
}

async function startAccepted(url: string): Promise<number[]> {
  const offered: Offer[] = [];
  const running = new Set<string>();
  const framework = await MesosScheduler.subscribe(url, (event) => {
    if (event.type === 'OFFERS') offered.push(...event.offers.offers);
    if (event.type === 'RESCIND') {
      const at = offered.findIndex(({ id }) => id.value === event.rescind.offer_id.value);
      if (at >= 0) offered.splice(at, 1);
    }
    if (event.type !== 'UPDATE') return;
    const { task_id, state, message = '' } = event.update.status;
    if (state === 'TASK_RUNNING') running.add(task_id.value);
    else if (state !== 'TASK_STARTING' && state !== 'TASK_KILLED') throw new Error(`${state} ${message}`);
  });
  const samples: number[] = [];
  for (let at = 0; at < starts + 1; at++) {
    while (offered.length === 0) await sleep(systemClock, 5);
    const id = `accepted-${at}`;
    const startMs = performance.now();
    await framework.launch(offered.shift()!, [infoOf(id)]);
    while (!running.has(id)) await sleep(systemClock, 1);
    if (at > 0) samples.push(performance.now() - startMs);
  }
  framework.stop();
  return samples;
}
