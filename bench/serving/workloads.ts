/**
 * Runs the same Pods, Deployments and Jobs through Gantry as installed, and through Kubernetes' whole control plane.
 * Each load runs twice on a new cluster: a cold round, and then a warm one.
 *
 *   npm run bench -- workloads [--pods 12000] [--deployments 1000] [--jobs 10000] [--nodes 1000] [--alone] [--requests]
 *
 * `--alone` leaves Kubernetes out. `--requests` also lists the requests by verb and resource.
 */
import { parseArgs } from 'node:util';
import { Event, Namespace, Pod } from '../../api/kinds/resources.ts';
import { Informer } from '../../client/informer.ts';
import { collectionPath } from '../../client/resource-path.ts';
import { inFlight } from '../kit/bound-tasks.ts';
import {
  componentTitles,
  installedGantry,
  installedKubernetes,
  type RunningSystem,
} from '../kit/installed-systems.ts';
import { missingKubernetesPrograms } from '../kit/kubernetes-programs.ts';
import { cpuSeconds, familyCpuSeconds } from '../kit/process-usage.ts';
import { requestRate } from '../kit/raw-load.ts';
import { isWrite, requestCounts } from '../kit/request-counts.ts';
import { runPods, untilIdle } from '../kit/sustained-pods.ts';
import type { Table } from '../kit/table.ts';
import { type Round, replicas, runDeployments, runJobs, startObserver } from '../kit/workload-lifecycles.ts';

const rounds = ['cold', 'warm'];
const gets = { count: 10_000, pods: 3000 };

interface Scenario {
  title: string;
  count: number;
  podsForEach: number;
  /** If unset, the scenario only creates Pods and waits until they are bound. It runs no kubelet. */
  lifecycle?: typeof runJobs;
}

/** CPU time and requests are per Pod, Deployment or Job. */
interface Figures {
  system: string;
  round: string;
  cpuMs: number[];
  requests: Map<string, number>;
  seconds: number;
  /** The share of Pods that got no Event with the reason Scheduled. */
  droppedEvents: number;
  getsPerSecond?: number;
}

export async function run(args: string[]): Promise<Table[]> {
  const { values } = parseArgs({
    args,
    options: {
      pods: { type: 'string', default: '12000' },
      deployments: { type: 'string', default: '1000' },
      jobs: { type: 'string', default: '10000' },
      nodes: { type: 'string', default: '1000' },
      alone: { type: 'boolean' },
      requests: { type: 'boolean' },
    },
  });
  const size = (flag: 'pods' | 'deployments' | 'jobs' | 'nodes'): number => {
    if (!/^\d+$/.test(values[flag]))
      throw new Error(`--${flag} must be a whole number, not "${values[flag]}"`);
    return Number(values[flag]);
  };
  const scenarios: Scenario[] = [
    { title: 'Pods: created and bound without a pause', count: size('pods'), podsForEach: 1 },
    {
      title: `Deployments of ${replicas} Pods, with a Service each: created, rolled and deleted`,
      count: size('deployments'),
      podsForEach: 2 * replicas,
      lifecycle: runDeployments,
    },
    {
      title: 'Jobs of one Pod: created and completed',
      count: size('jobs'),
      podsForEach: 1,
      lifecycle: runJobs,
    },
  ].filter(({ count }) => count > 0);
  const tables: Table[] = [];
  const isSkipped = !values.alone && missingKubernetesPrograms.length > 0;
  if (isSkipped) console.error(`Kubernetes is skipped: cannot find ${missingKubernetesPrograms.join(', ')}`);
  const systems = values.alone || isSkipped ? [installedGantry()] : [installedGantry(), installedKubernetes];
  for (const scenario of scenarios) {
    const all: Figures[] = [];
    for (const { name, use } of systems)
      await use(size('nodes'), async (system) => {
        for (const round of rounds) all.push(await measure(system, scenario, { name, round }));
      });
    for (const round of rounds) {
      const figures = all.filter((each) => each.round === round);
      tables.push(costTable(scenario, round, figures), ...(values.requests ? figures.map(requestTable) : []));
    }
  }
  return tables;
}

async function measure(
  system: RunningSystem,
  scenario: Scenario,
  { name, round }: Record<'name' | 'round', string>,
): Promise<Figures> {
  const { client, kubelet, config, pids } = system;
  const { title, count, podsForEach, lifecycle } = scenario;
  const cpuTimes = (): number[] => [familyCpuSeconds(pids[0]!), ...pids.slice(1).map(cpuSeconds)];
  const observer = lifecycle && (await startObserver(kubelet));
  const load = async (work: Round): Promise<void> => {
    await client.create(Namespace, { metadata: { name: work.namespace } });
    await (observer ? lifecycle(observer, work) : runPods(system, work));
  };
  const namespace = round;
  const scheduled = new Set<string>();
  const events = new Informer({
    client,
    resource: Event,
    scope: { namespace, fieldSelector: 'reason=Scheduled' },
  });
  events.onChange(({ object }) => scheduled.add(object.metadata.name));
  // Gantry trims the Events of deleted Pods, so those are counted as they arrive. Otherwise, a watch only adds load.
  if (name === 'Gantry' && lifecycle === runDeployments) events.start();
  try {
    // One workload goes first, so that the cold round does not wait for a component to start.
    if (round === 'cold') await load({ client, namespace: 'first', count: 1 });
    await untilIdle(system);
    const before = { requests: await requestCounts(client), cpuSeconds: cpuTimes() };
    console.error(`${name}, ${round}, ${count} ${title}`);
    const startMs = performance.now();
    await load({ client, namespace, count });
    const seconds = (performance.now() - startMs) / 1000;
    await untilIdle(system);
    const cpuMs = cpuTimes().map((total, at) => (1000 * (total - before.cpuSeconds[at]!)) / count);
    console.error(`  ${seconds.toFixed(1)} s, ${sum(cpuMs).toFixed(1)} ms of CPU time for each`);
    const requests = await requestCounts(client);
    for (const [key, total] of requests) requests.set(key, (total - (before.requests.get(key) ?? 0)) / count);
    await events.start().whenSynced();
    const figures = {
      system: name,
      round,
      cpuMs,
      requests,
      seconds,
      droppedEvents: 1 - scheduled.size / (count * podsForEach),
    };
    if (lifecycle) return figures;
    const getsPerSecond = await requestRate({
      servers: [config],
      connections: inFlight,
      count: gets.count,
      request: (index) => ({
        path: `${collectionPath(Pod, namespace)}/${namespace}-${index % Math.min(count, gets.pods)}`,
      }),
    });
    return { ...figures, getsPerSecond };
  } finally {
    await Promise.all([observer?.stop(), events.stop()]);
  }
}

function costTable({ title, count, lifecycle }: Scenario, round: string, figures: readonly Figures[]): Table {
  const row = (what: string, read: (figures: Figures) => number): (string | number)[] => {
    const [ours = 0, theirs] = figures.map(read);
    return theirs === undefined ? [what, ours] : [what, ours, theirs, `${(theirs / ours).toFixed(1)} ×`];
  };
  return {
    title: `${count.toLocaleString('en-US')} ${title} (${round} round)`,
    columns: ['', ...figures.map(({ system }) => system), ...(figures.length > 1 ? [''] : [])],
    rows: [
      row('CPU time for each, ms', ({ cpuMs }) => sum(cpuMs)),
      ...componentTitles.map((name, at) => row(`  ${name}`, ({ cpuMs }) => cpuMs[at]!)),
      row('requests for each', ({ requests }) => sum([...requests.values()])),
      row('  writes', ({ requests }) => sum([...requests].map(([key, each]) => (isWrite(key) ? each : 0)))),
      row('wall time, s', ({ seconds }) => seconds),
      ...(lifecycle
        ? []
        : [
            row(`wall time for ${gets.count} GETs, s`, ({ getsPerSecond = 0 }) => gets.count / getsPerSecond),
          ]),
      ['Pods without a Scheduled Event, %', ...figures.map(({ droppedEvents }) => 100 * droppedEvents)],
    ],
    notes: [
      'The warm round follows the cold one on the same cluster. Each operation of a transaction counts as a request.',
      "The simulated kubelet's requests are counted, but not its own CPU time.",
    ],
  };
}

function requestTable({ system, requests }: Figures): Table {
  return {
    title: `Requests to ${system}`,
    columns: ['verb, resource and status', 'for each'],
    rows: [...requests].filter(([, each]) => each >= 0.05).sort(([, left], [, right]) => right - left),
  };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
