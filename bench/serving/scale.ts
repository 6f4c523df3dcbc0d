/**
 * Runs a cluster of Kubernetes' largest published size against its latency SLOs, and then kills one of its two API
 * servers. Progress and the results of each phase go to stderr at once.
 *
 *   npm run bench -- scale [--nodes 5000] [--pods-per-node 30] [--seconds 60] [--churn 10]
 *                          [--services 40] [--lease-seconds N] [--watches 8] [--kubernetes]
 *
 * `--kubernetes` then gives Kubernetes the same agents and load.
 */
import { parseArgs } from 'node:util';
import { formatLeaseSeconds, parseLeaseSeconds } from '../../api/kinds/nodes/lease-duration.ts';
import { Deployment, EndpointSlice, Node, Pod } from '../../api/kinds/resources.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import type { Client } from '../../client/client.ts';
import { Informer } from '../../client/informer.ts';
import { ensureCa } from '../../cluster/certificates.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { silentLogger } from '../../lib/logger.ts';
import { BenchCluster, createWithRetry } from '../kit/control-plane.ts';
import { missingKubernetesPrograms } from '../kit/kubernetes-programs.ts';
import { AgentFleet } from '../kit/scale/agent-fleet.ts';
import { maxNodes, nodesOf, nodesPerBlock } from '../kit/scale/blocks.ts';
import { type ControlPlane, startControlPlane } from '../kit/scale/control-planes.ts';
import { availablePods, buildFirstBlock, copyFirstBlock, deploymentOf } from '../kit/scale/population.ts';
import { progress, reach } from '../kit/scale/progress.ts';
import { latencyTable, meterProcesses, trafficTable } from '../kit/scale/results.ts';
import { createServices, latestSliceVersion, readyAddresses } from '../kit/scale/services.ts';
import { type AgentSettings, agentWatches } from '../kit/scale/simulated-agent.ts';
import { UserLoad } from '../kit/scale/user-load.ts';
import { formatTable, type Table } from '../kit/table.ts';

interface Settings extends AgentSettings {
  nodes: number;
  podsPerNode: number;
  seconds: number;
  churn: number;
  services: number;
  withKubernetes: boolean;
}

interface Scene {
  plane: ControlPlane;
  fleet: AgentFleet;
  load: UserLoad;
}

export async function run(args: string[]): Promise<Table[]> {
  const settings = settingsOf(args);
  const tables = await runSystem(settings);
  if (!settings.withKubernetes) return tables;
  const withoutPeer = (title: string): Table[] => [...tables, { title, columns: [], rows: [] }];
  if (missingKubernetesPrograms.length > 0)
    return withoutPeer(`Kubernetes is skipped: cannot find ${missingKubernetesPrograms.join(', ')}`);
  try {
    return [
      ...tables,
      ...(await runSystem({ ...settings, system: 'Kubernetes', leaseSeconds: leaseSecondsOf(settings) })),
    ];
  } catch (error) {
    process.exitCode = 1;
    return withoutPeer(`Kubernetes did not finish: ${messageOf(error)}`);
  }
}

async function runSystem(settings: Settings): Promise<Table[]> {
  const blocks = settings.nodes / nodesPerBlock;
  const cell = await BenchCluster.start('etcd');
  let fleet: AgentFleet | undefined;
  try {
    const plane = await startControlPlane(settings.system, cell);
    const { client, config, second } = plane;
    const servers = [config.server, second.server];
    const nodes = Array.from({ length: blocks }, (_, block) => nodesOf(block)).flat();
    fleet = new AgentFleet({ ...settings, nodes, servers, authority: await ensureCa(cell.pkiDirectory) });
    const pods = await buildFirstBlock(plane, settings.podsPerNode);
    await copyFirstBlock(plane, blocks);
    await startDecidingParts(plane);
    await createServices(client, { ...settings, blocks });
    const load = new UserLoad({ client, blocks, pods, churn: settings.churn });
    return await measure({ plane, fleet, load }, settings);
  } finally {
    fleet?.stop();
    await cell.stop();
  }
}

function settingsOf(args: string[]): Settings {
  const flags = ['nodes', 'pods-per-node', 'seconds', 'churn', 'services', 'lease-seconds', 'watches'];
  const options = Object.fromEntries(flags.map((flag) => [flag, { type: 'string' } as const]));
  const values: Record<string, unknown> = parseArgs({
    args,
    options: { ...options, kubernetes: { type: 'boolean' } },
  }).values;
  const count = (flag: string, byDefault: number, most = 100_000): number => {
    const value = Number(values[flag] ?? byDefault);
    if (Number.isInteger(value) && value >= 1 && value <= most) return value;
    throw new Error(`--${flag} must be an integer from 1 to ${most}, not ${values[flag]}`);
  };
  const nodes = count('nodes', 5000, maxNodes);
  if (nodes % nodesPerBlock !== 0)
    throw new Error(`--nodes must be a multiple of ${nodesPerBlock}, not ${nodes}`);
  return {
    system: 'Gantry',
    withKubernetes: values['kubernetes'] === true,
    nodes,
    podsPerNode: count('pods-per-node', 30, 100),
    seconds: count('seconds', 60),
    churn: count('churn', 10),
    services: count('services', Math.min(40, nodes), nodes),
    leaseSeconds: values['lease-seconds'] === undefined ? undefined : count('lease-seconds', 0),
    watches: count('watches', agentWatches, agentWatches),
  };
}

/** Starts the controllers and the scheduler, and waits until they have placed the Pod of a new Deployment. */
async function startDecidingParts(plane: ControlPlane): Promise<void> {
  const { system, cell, client } = plane;
  const key = { namespace: 'default', name: 'first' };
  await plane.startDecidingParts();
  const usage = meterProcesses(`${system}, start of the controllers and the scheduler`, [...cell.processes]);
  await createWithRetry(client, Deployment, deploymentOf(key, 1));
  const bound = async (): Promise<number> =>
    (await client.list(Pod, { namespace: key.namespace, fieldSelector: 'spec.nodeName!=' })).items.length;
  await reach('bound Pods of a new Deployment', 1, bound).finally(() => progress(formatTable(usage())));
  await client.delete(Deployment, key);
}

async function measure(scene: Scene, settings: Settings): Promise<Table[]> {
  const { plane, fleet, load } = scene;
  const { system, cell, client } = plane;
  const { notReady, stop } = watchNotReady(client);
  const rows: Table['rows'] = [];
  const checkAgents = async (when: string): Promise<void> => {
    // Kubernetes runs with a grace period that outlasts the benchmark.
    if (system === 'Gantry') rows.push([`nodes that became NotReady ${when}`, notReady.size]);
    notReady.clear();
    if (settings.watches === 1) return;
    const seconds = await latestSliceVersion(client)
      .then((version) => fleet.receiveSlice(version))
      .catch(messageOf);
    rows.push([`seconds until all agents have the last slice change ${when}`, seconds]);
  };
  rows.push(['EndpointSlices', (await client.list(EndpointSlice)).items.length]);
  await fleet.connect();
  const steady = await phase(scene, `${system}, steady churn`, () => load.listCluster(settings.seconds));
  await checkAgents('before the failover');
  rows.push(['watches and leases on the killed server', fleet.elsewhere]);
  await cell.kill(plane.second.process);
  const failover = await phase(scene, `${system}, failover`, async () => {
    // A node becomes NotReady only after its lease has expired.
    const expiry = sleep(systemClock, (leaseSecondsOf(settings) + 2) * 1000);
    rows.push(['seconds until all have moved', await fleet.moveToFirstServer().catch(messageOf)]);
    await expiry;
  });
  await checkAgents('in the failover');
  await stop();
  rows.push(['available Pods when the churn ends', await availablePods(client).catch(messageOf)]);
  rows.push([
    'ready addresses of Services when the churn ends',
    await readyAddresses(client).catch(messageOf),
  ]);
  const title = `${system}, ${settings.nodes} simulated nodes and ${settings.nodes * settings.podsPerNode} Pods, on etcd`;
  const summary = { title, columns: ['', 'result'], rows, notes: notesOf(settings) };
  progress(formatTable(summary));
  return [...steady, ...failover, summary];
}

async function phase(
  { plane, fleet, load }: Scene,
  name: string,
  work: () => Promise<void>,
): Promise<Table[]> {
  const agents = fleet.processes.map((child, at) => [`simulated-agents-${at}`, child] as const);
  const usage = meterProcesses(name, [...plane.cell.processes, ...agents]);
  fleet.takeActivities();
  const calls = await load.during(work);
  const activities = fleet.takeActivities();
  const tables = [latencyTable(name, calls, activities), trafficTable(name, activities), usage()];
  for (const table of tables) progress(formatTable(table));
  return tables;
}

/** Returns a set that collects the name of every node that is ever not ready. */
function watchNotReady(client: Client): { notReady: Set<string>; stop: () => Promise<void> } {
  const names = new Set<string>();
  const nodes = new Informer({ client, resource: Node, logger: silentLogger }).start();
  nodes.onChange(({ object }) => {
    if (!isConditionTrue(object.status.conditions, 'Ready')) names.add(object.metadata.name);
  });
  return { notReady: names, stop: () => nodes.stop() };
}

function leaseSecondsOf({ leaseSeconds, nodes }: Settings): number {
  return leaseSeconds ?? parseLeaseSeconds(formatLeaseSeconds(nodes));
}

function notesOf(settings: Settings): string[] {
  const { watches, churn, services, nodes } = settings;
  return [
    `Each node has its own certificate and TLS connections (X25519), and renews its lease every ${leaseSecondsOf(settings) / 4} s.`,
    `Each node opens ${watches} of a real agent's ${agentWatches} watches.`,
    `Users delete ${churn} Pods per second. Users, controllers and the scheduler use the server that survives.`,
    'The real components built the first namespace and its nodes. The others were copied in etcd, which has one member.',
    `${services} of the ${nodes} Deployments have a Service, and get their share of the churn.`,
    "Not simulated: containers, lookups of task names, network policies, volumes, node subnets, agents' Events,",
    'token requests, reads of ConfigMaps and Secrets, metrics scrapes, and network delay.',
  ];
}
