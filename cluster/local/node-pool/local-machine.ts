/**
 * Provisions and deprovisions nodes for the node pools of a local cluster. Such a node is an ordinary node
 * agent process, run by the same supervisor as the nodes that `gantry up` creates. Its capacity comes from
 * the node pool's template.
 *
 * Invariant: a node is added to cluster.json before anything is created for it on the host. It is removed
 * from that file only after everything is cleaned up. Both operations can therefore be retried, and `gantry
 * down` leaves nothing behind.
 */
import { rm } from 'node:fs/promises';
import { ApiError } from '../../../api/meta/api-error.ts';
import { formatAmount, resourceAmounts } from '../../../api/meta/quantity.ts';
import type { MachineRequest } from '../../../controllers/autoscaling/node-pool/provider/request.ts';
import type { Clock } from '../../../lib/clock.ts';
import { poll } from '../../../lib/poll.ts';
import { destroyNode } from '../../../nodeagent/destroy.ts';
import { parseFlags } from '../../../nodeagent/flags.ts';
import { allocatable } from '../../../nodeagent/node/allocatable.ts';
import { agentComponentName, logFileOf } from '../../component.ts';
import { writeJson } from '../../host/json-file.ts';
import { ReservedPorts } from '../../host/ports.ts';
import { readComponents } from '../../supervisor.ts';
import { reloadSupervisor, runningSupervisor } from '../../supervisor-control.ts';
import { ensureCertificates } from '../certificates.ts';
import {
  type ClusterHome,
  type ClusterRecord,
  homeOfNodes,
  type NodeRecord,
  nodePlaces,
  readRecord,
} from '../cluster-home.ts';
import { nodeProgram } from '../components.ts';
import { withClusterLock } from '../machine-lock.ts';
import { ensureNamespace, removeNamespace } from '../network.ts';
import { planNode } from '../plan.ts';
import { ensureRoutes } from '../routes.ts';

interface Place {
  home: ClusterHome;
  clock: Clock;
}

/**
 * Each node of a local cluster has an index, which determines its IP addresses. Nodes that node pools
 * provision get an index in this range. Lower indexes belong to the nodes that `gantry up` creates. The
 * addresses for higher indexes are reserved for load balancers (`balancerAddresses`).
 */
const firstIndex = 101;
const lastIndex = 189;
/** How long to wait for a node agent to exit. */
const exitTimeoutMs = 30_000;
const containerGraceMs = 5_000;

/**
 * Provisions a node: adds it to cluster.json, creates its certificates and network, and signals the
 * supervisor to run its agent.
 */
export function provisionMachine(request: MachineRequest, { home, clock }: Place): Promise<void> {
  return withClusterLock(home, clock, async () => {
    const record = await runningRecord(home);
    const known = record.nodes.find(({ name }) => name === request.machine);
    const ports = new ReservedPorts();
    const node = known ?? (await planMachine(request, { home, record, ports }));
    const next = known ? record : { ...record, nodes: [...record.nodes, node] };
    if (!known) await writeJson(home.recordFile, next);
    await ensureCertificates(home, next);
    const { bridge } = next;
    if (bridge && node.networkNamespace)
      await ensureNamespace(node.networkNamespace, [node.address, node.secondAddress], bridge);
    await ensureRoutes(next);
    await applyRecord(home);
    ports.release();
  });
}

/**
 * Deprovisions a node: stops its agent, removes its containers, network and files, and deletes it from
 * cluster.json.
 */
export function deprovisionMachine({ machine: name }: MachineRequest, { home, clock }: Place): Promise<void> {
  return withClusterLock(home, clock, async () => {
    const record = await runningRecord(home);
    const node = record.nodes.find((one) => one.name === name);
    if (!node) return;
    if (!node.machine)
      throw new ApiError(
        'Conflict',
        `cannot deprovision ${name}: it was created by 'gantry up', not by a node pool`,
      );
    const leaving = { ...node, machine: { ...node.machine, isLeaving: true } };
    const others = record.nodes.filter((one) => one !== node);
    await writeJson(home.recordFile, { ...record, nodes: [...others, leaving] });
    await applyRecord(home);
    const agent = agentComponentName(name);
    await waitForExit(home, agent, clock);
    const { rootDirectory, runDirectory, cgroupParent, pki, kubeconfig } = nodePlaces(
      homeOfNodes(home, record),
      node,
    );
    await destroyNode({ rootDirectory, runDirectory, cgroupParent, graceMs: containerGraceMs });
    if (node.networkNamespace) await removeNamespace(node.networkNamespace);
    for (const path of [rootDirectory, runDirectory, pki, kubeconfig, logFileOf(home, agent)])
      await rm(path, { recursive: true, force: true });
    await writeJson(home.recordFile, { ...record, nodes: others });
  });
}

/**
 * Reads the local cluster's cluster.json, and throws if the cluster is not running. Without this check, the
 * machine provider could create a machine's resources again after `gantry down` has removed them.
 */
async function runningRecord(home: ClusterHome): Promise<ClusterRecord> {
  const record = await readRecord(home);
  if (record && (await runningSupervisor(home))) return record;
  throw new ApiError(
    'ServiceUnavailable',
    `cluster ${home.name} is not running; start it with 'gantry up --name ${home.name}'`,
  );
}

async function planMachine(
  { machine: name, resources, labels, taints }: MachineRequest,
  { home, record, ports }: { home: ClusterHome; record: ClusterRecord; ports: ReservedPorts },
): Promise<NodeRecord> {
  const { nodes, bridge } = record;
  const taken = new Set(nodes.flatMap(({ machine }) => machine?.index ?? []));
  const free = Array.from({ length: lastIndex - firstIndex + 1 }, (_, at) => firstIndex + at);
  const index = free.find((one) => !taken.has(one));
  if (index === undefined)
    throw new ApiError(
      'ServiceUnavailable',
      `this cluster already has ${free.length} nodes from node pools, which is the fixed maximum for a local cluster`,
    );
  const planned = await planNode({ home, ports, bridge }, index, name);
  const given = record.agentFlags?.find((flag) => flag.startsWith('labels='))?.slice('labels='.length);
  const own = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
  const agentFlags = [
    `labels=${[...(given ? [given] : []), ...own].join(',')}`,
    ...(taints.length > 0 ? [`taints=${taints.join(',')}`] : []),
  ];
  const node: NodeRecord = { ...planned, machine: { index, agentFlags } };
  agentFlags.push(`capacity=${capacityFor(resources, nodeProgram(home, record, node).args)}`);
  return node;
}

/**
 * Returns the value of the node agent's `capacity` flag. The agent reserves part of the capacity, so the
 * value is the node pool template's resources plus that reserved amount. The node's allocatable resources
 * then match the template.
 */
function capacityFor(wanted: MachineRequest['resources'], args: readonly string[]): string {
  const { reserves, thresholds } = parseFlags(args);
  const amounts = resourceAmounts(wanted);
  const left = resourceAmounts(allocatable(wanted, reserves, thresholds));
  return Object.entries(amounts)
    .map(([name, amount]) => `${name}=${formatAmount(name, 2 * amount - (left[name] ?? amount))}`)
    .join(',');
}

async function applyRecord(home: ClusterHome): Promise<void> {
  if (await reloadSupervisor(home)) return;
  throw new ApiError(
    'ServiceUnavailable',
    `the supervisor process that manages the components of cluster ${home.name} is not running; start it with 'gantry up --name ${home.name}'`,
  );
}

async function waitForExit(home: ClusterHome, part: string, clock: Clock): Promise<void> {
  const hasExited = async (isLast: boolean): Promise<boolean> => {
    const running = (await readComponents(home)).parts[part];
    if (!running || !isLast) return !running;
    throw new ApiError(
      'Timeout',
      `${part} (pid ${running.pid}) did not exit within ${exitTimeoutMs / 1000} s`,
    );
  };
  await poll(hasExited, { clock, intervalMs: 50, timeoutMs: exitTimeoutMs });
}
