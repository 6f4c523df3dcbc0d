/**
 * Runs a cluster of Kubernetes' largest published size against its latency SLOs, and then kills one of its two API
 * servers. Progress and the results of each phase go to stderr at once.
 *
 *   npm run bench -- scale [--nodes 5000] [--pods-per-node 30] [--seconds 60] [--churn 10]
 *                          [--lease-seconds N] [--watches 8]
 */
import { parseArgs } from 'node:util';
import { formatLeaseSeconds, parseLeaseSeconds } from '../../api/kinds/nodes/lease-duration.ts';
import { Deployment, Node, Pod } from '../../api/kinds/resources.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import type { Client } from '../../client/client.ts';
import { Informer } from '../../client/informer.ts';
import { ensureCa } from '../../cluster/certificates.ts';
import { sleep, systemClock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { silentLogger } from '../../lib/logger.ts';
import { BenchCluster, createWithRetry } from '../kit/control-plane.ts';
import { AgentFleet } from '../kit/scale/agent-fleet.ts';
import {
  availablePods,
  buildFirstBlock,
  copyFirstBlock,
  decidingParts,
  deploymentOf,
  nodesOf,
  nodesPerBlock,
} from '../kit/scale/population.ts';
import { progress, reach } from '../kit/scale/progress.ts';
import { latencyTable, meterProcesses, trafficTable } from '../kit/scale/results.ts';
import { createServices, services } from '../kit/scale/services.ts';
import { type AgentSettings, agentWatches } from '../kit/scale/simulated-agent.ts';
import { UserLoad } from '../kit/scale/user-load.ts';
import { formatTable, type Table } from '../kit/table.ts';

interface Settings extends AgentSettings {
  nodes: number;
  podsPerNode: number;
  seconds: number;
  churn: number;
}

interface Scene {
  cell: BenchCluster;
  fleet: AgentFleet;
  load: UserLoad;
}

export async function run(args: string[]): Promise<Table[]> {
  const settings = settingsOf(args);
  const blocks = settings.nodes / nodesPerBlock;
  const cell = await BenchCluster.start('etcd');
  let fleet: AgentFleet | undefined;
  try {
    const servers = [await cell.clusterConfig(), await cell.addApiServer()].map(({ server }) => server);
    const nodes = Array.from({ length: blocks }, (_, block) => nodesOf(block)).flat();
    fleet = new AgentFleet({ ...settings, nodes, servers, authority: await ensureCa(cell.pkiDirectory) });
    const pods = await buildFirstBlock(cell, settings.podsPerNode);
    await copyFirstBlock(cell, blocks);
    await createServices(cell.client);
    await startDecidingParts(cell);
    const load = new UserLoad({ client: cell.client, blocks, pods, churn: settings.churn });
    return await measure({ cell, fleet, load }, settings);
  } finally {
    fleet?.stop();
    await cell.stop();
  }
}

function settingsOf(args: string[]): Settings {
  const flags = ['nodes', 'pods-per-node', 'seconds', 'churn', 'lease-seconds', 'watches'];
  const options = Object.fromEntries(flags.map((flag) => [flag, { type: 'string' } as const]));
  const { values } = parseArgs({ args, options });
  const count = (flag: string, byDefault: number, most = 100_000): number => {
    const value = Number(values[flag] ?? byDefault);
    if (Number.isInteger(value) && value >= 1 && value <= most) return value;
    throw new Error(`--${flag} must be an integer from 1 to ${most}, not ${values[flag]}`);
  };
  const nodes = count('nodes', 5000);
  if (nodes % nodesPerBlock !== 0)
    throw new Error(`--nodes must be a multiple of ${nodesPerBlock}, not ${nodes}`);
  return {
    nodes,
    podsPerNode: count('pods-per-node', 30, 100),
    seconds: count('seconds', 60),
    churn: count('churn', 10),
    leaseSeconds: values['lease-seconds'] === undefined ? undefined : count('lease-seconds', 0),
    watches: count('watches', agentWatches, agentWatches),
  };
}

/** Starts the controllers and the scheduler, and waits until they have placed the Pod of a new Deployment. */
async function startDecidingParts(cell: BenchCluster): Promise<void> {
  const { client } = cell;
  const key = { namespace: 'default', name: 'first' };
  for (const part of decidingParts) cell.startPart(part);
  const usage = meterProcesses('Start of the controllers and the scheduler', [...cell.processes]);
  await createWithRetry(client, Deployment, deploymentOf(key, 1));
  const bound = async (): Promise<number> =>
    (await client.list(Pod, { namespace: key.namespace, fieldSelector: 'spec.nodeName!=' })).items.length;
  await reach('bound Pods of a new Deployment', 1, bound).finally(() => progress(formatTable(usage())));
  await client.delete(Deployment, key);
}

async function measure(scene: Scene, settings: Settings): Promise<Table[]> {
  const { cell, fleet, load } = scene;
  const notReady = watchNotReady(cell.client);
  await fleet.connect();
  const steady = await phase(scene, 'Steady churn', () => load.listCluster(settings.seconds));
  const rows: Table['rows'] = [
    ['nodes that became NotReady before the failover', notReady.size],
    ['watches and leases on the killed server', fleet.elsewhere],
  ];
  notReady.clear();
  await cell.kill([...cell.processes.keys()].find((name) => name.startsWith('apiserver-'))!);
  const failover = await phase(scene, 'Failover', async () => {
    // A node becomes NotReady only after its lease has expired.
    const expiry = sleep(systemClock, (leaseSecondsOf(settings) + 2) * 1000);
    rows.push(['seconds until all have moved', await fleet.moveToFirstServer().catch(messageOf)]);
    await expiry;
  });
  rows.push(['nodes that became NotReady in the failover', notReady.size]);
  rows.push(['available Pods when the churn ends', await availablePods(cell.client).catch(messageOf)]);
  const title = `${settings.nodes} simulated nodes and ${settings.nodes * settings.podsPerNode} Pods, on etcd`;
  return [...steady, ...failover, { title, columns: ['', 'result'], rows, notes: notesOf(settings) }];
}

async function phase(
  { cell, fleet, load }: Scene,
  name: string,
  work: () => Promise<void>,
): Promise<Table[]> {
  const agents = fleet.processes.map((child, at) => [`simulated-agents-${at}`, child] as const);
  const usage = meterProcesses(name, [...cell.processes, ...agents]);
  fleet.takeActivities();
  const calls = await load.during(work);
  const activities = fleet.takeActivities();
  const tables = [latencyTable(name, calls, activities), trafficTable(name, activities), usage()];
  for (const table of tables) progress(formatTable(table));
  return tables;
}

/** Returns a set that collects the name of every node that is ever not ready. */
function watchNotReady(client: Client): Set<string> {
  const names = new Set<string>();
  new Informer({ client, resource: Node, logger: silentLogger }).start().onChange(({ object }) => {
    if (!isConditionTrue(object.status.conditions, 'Ready')) names.add(object.metadata.name);
  });
  return names;
}

function leaseSecondsOf({ leaseSeconds, nodes }: Settings): number {
  return leaseSeconds ?? parseLeaseSeconds(formatLeaseSeconds(nodes));
}

function notesOf(settings: Settings): string[] {
  const { watches, churn } = settings;
  return [
    `Each node has its own certificate and TLS connections (X25519), and renews its lease every ${leaseSecondsOf(settings) / 4} s.`,
    `Each node opens ${watches} of a real agent's ${agentWatches} watches.`,
    `Users delete ${churn} Pods per second. Users, controllers and the scheduler use the server that survives.`,
    'The real components built the first namespace and its nodes. The others were copied in etcd, which has one member.',
    `There are ${services.count} Services of ${services.endpoints} endpoints, and one changes every ${services.changeEveryMs / 1000} s.`,
    "Not simulated: containers, the Pods' own EndpointSlices, network policies, volumes, node subnets, agents' Events,",
    'token requests, reads of ConfigMaps and Secrets, metrics scrapes, and network delay.',
  ];
}
