/**
 * The steps of `gantry up` and `gantry down` that need root's privileges. For a rootless cluster, they run in a child
 * process inside its namespaces (rootless/main.ts). Each is idempotent, and returns text for the user.
 */
import { rm } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { allDone } from '../../lib/all-done.ts';
import { snapshotFlags } from '../../lib/engines.ts';
import { toolEnvironment, tryCommand } from '../../nodeagent/command.ts';
import { destroyNode, removeCgroup } from '../../nodeagent/destroy.ts';
import { packageRoot } from '../host/package-root.ts';
import {
  type ClusterHome,
  type ClusterRecord,
  clusterCgroup,
  homeOfNodes,
  nodePlaces,
} from './cluster-home.ts';
import { ensureBridge, ensureNamespace, hasLink, ipBatch, removeNamespace, runIn } from './network.ts';
import { ensureGateway, gatewayNamespace, uplink } from './outbound/gateway.ts';
import { offlineRules } from './outbound/gateway-rules.ts';
import { keepVolumes } from './retained-volumes.ts';
import { enterCommand } from './rootless/namespaces.ts';
import { ensureRoutes } from './routes.ts';

/** How long containers get to flush their data to disk, when `gantry down` keeps that data. */
const containerGraceMs = 5000;

type Step = (home: ClusterHome, record: ClusterRecord) => Promise<unknown>;

export const clusterSteps = {
  createNetwork,
  stopContainers: (home, record) => removeContainers(home, record, containerGraceMs),
  killContainers: (home, record) => removeContainers(home, record, 0),
  keepVolumes,
  // Only these directories contain files of other users than the cluster's owner.
  removeNodeFiles: (home) =>
    allDone([home.path('nodes'), home.images].map((path) => rm(path, { recursive: true, force: true }))),
} satisfies Record<string, Step>;

export type StepName = keyof typeof clusterSteps;

export async function runStep(step: StepName, home: ClusterHome, record: ClusterRecord): Promise<string> {
  if (!record.rootless) return runStepHere(step, home, record);
  const node = [process.execPath, ...snapshotFlags(process.execPath), '--use-openssl-ca'];
  const program = [...node, join(packageRoot, 'dist/cluster/rootless/main.js')];
  const [command = '', ...args] = [...(await enterCommand(home)), ...program];
  const { exitCode, stdout, stderr } = await tryCommand(
    command,
    [...args, home.name, dirname(home.directory), step],
    { timeoutMs: 0, env: { ...toolEnvironment, HOME: homedir() } },
  );
  if (exitCode !== 0) throw new ApiError('ServiceUnavailable', stderr.trim());
  return stdout;
}

export async function runStepHere(step: StepName, home: ClusterHome, record: ClusterRecord): Promise<string> {
  const result = await clusterSteps[step](homeOfNodes(home, record), record);
  return typeof result === 'string' ? result : '';
}

async function createNetwork(home: ClusterHome, record: ClusterRecord): Promise<void> {
  const { bridge, gateway, nodes } = record;
  if (!bridge) return;
  await ensureBridge(bridge);
  await allDone([
    gateway ? ensureGateway(gateway, bridge) : disconnect(home, record),
    ...nodes.map(async ({ networkNamespace, address, secondAddress }) => {
      if (networkNamespace) await ensureNamespace(networkNamespace, [address, secondAddress], bridge);
    }),
  ]);
  await ensureRoutes(record);
}

async function disconnect(home: ClusterHome, { bridge, offline, rootless }: ClusterRecord): Promise<void> {
  await removeNamespace(gatewayNamespace(home));
  if (rootless && hasLink(uplink.device)) {
    await runIn({}, ['sh', '-c', `ip link set ${uplink.device} down && nft -f -`], offlineRules);
    await ipBatch({}, `link delete ${uplink.device}\n`);
  }
  // Docker turns forwarding on for all interfaces of the machine.
  if (offline && !rootless)
    await runIn({}, ['sysctl', '-qw', `net.ipv4.conf.${bridge?.device}.forwarding=0`]);
}

async function removeContainers(home: ClusterHome, { nodes }: ClusterRecord, graceMs: number): Promise<void> {
  await Promise.all(nodes.map((node) => destroyNode({ ...nodePlaces(home, node), graceMs })));
  await removeCgroup(clusterCgroup(home));
}
