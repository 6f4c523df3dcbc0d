/** Checks a cluster through its API, with the user's own permissions. */

import { defaultNamespace, nodeLeaseNamespace, taskNetworksCondition } from '../../api/kinds/names.ts';
import { gpusHealthyCondition } from '../../api/kinds/nodes/gpus.ts';
import { Lease, Node, Service } from '../../api/kinds/resources.ts';
import { ipv6RangeAnnotation, serviceRangeAnnotation } from '../../api/kinds/services/service-labels.ts';
import { hasReason, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import { wholeUnits } from '../../api/meta/quantity.ts';
import { kubernetesServiceName } from '../../api/server/reconcilers/kubernetes-service-names.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { InFlightLimit } from '../../lib/in-flight-limit.ts';
import { isInRange, networkOf } from '../../lib/ip-address.ts';
import { someNames } from '../../lib/name-list.ts';
import { readAll } from '../../lib/read-all.ts';
import type { KernelLimits } from '../../nodeagent/stats/kernel-limits.ts';
import { controlPlaneHealth, quarantinePart } from '../control-plane-status.ts';
import { nodesWithoutTunnel, withoutTunnelAdvice } from '../wireguard/membership.ts';
import { skewText, synchronizeAdvice, toleratedSkewMs } from './clock.ts';
import { type Finding, findingsOf, problemsOr } from './finding.ts';
import { limitProblems } from './limits.ts';
import { checkPublicPorts } from './public-ports.ts';

export interface CheckedCluster {
  client: Client;
  clock: Clock;
  /** The version of the `gantry` command. */
  clientVersion: string;
}

const logsAdvice = "run 'gantry doctor' on that machine, and read 'journalctl -u gantry' there";

/** The statuses of node conditions that indicate a problem. */
const troubled: Readonly<Record<string, string>> = {
  MemoryPressure: 'True',
  DiskPressure: 'True',
  PIDPressure: 'True',
  Unconfined: 'True',
  ServiceNames: 'False',
  ServiceAddresses: 'False',
  FirewallAllowsTraffic: 'False',
  [taskNetworksCondition]: 'False',
  [gpusHealthyCondition]: 'False',
};

export async function checkCluster(cluster: CheckedCluster): Promise<Finding[]> {
  const { client, clock, clientVersion } = cluster;
  try {
    const { gitVersion = '' } = (await client.raw('/version')) as { gitVersion?: string };
    const [{ items: nodes }, { items: leases }, service] = await Promise.all([
      client.list(Node),
      client.list(Lease, { namespace: nodeLeaseNamespace }),
      client
        .get(Service, { namespace: defaultNamespace, name: kubernetesServiceName })
        .catch(undefinedIfNotFound),
    ]);
    const nowMs = clock.now();
    const [components, ports, limits, exposed] = await Promise.all([
      checkControlPlane(cluster),
      checkAgentPorts(client, nodes),
      readNodeLimits(client, nodes),
      checkPublicPorts(client, nodes),
    ]);
    return [
      ...components,
      ...judgeVersions(nodes, { server: gitVersion, client: clientVersion }),
      ...judgeNodes(nodes),
      ...ports,
      ...(await checkTunnels(client)),
      ...judgeNodeAddresses(nodes, service),
      ...judgeNodeClocks(nodes, leases, nowMs),
      ...judgeNodeLimits(nodes, limits),
      ...exposed,
    ];
  } catch (error) {
    const advice = hasReason(error, 'Forbidden', 'Unauthorized')
      ? "use an administrator's kubeconfig, such as /etc/gantry/admin.kubeconfig on a server"
      : "run 'gantry status', and 'gantry doctor --only host' on each server";
    return [findingsOf('access').failure(`cannot check the cluster: ${messageOf(error)}`, advice)];
  }
}

async function checkTunnels(client: Client): Promise<Finding[]> {
  const { ok, failure } = findingsOf('wireguard');
  const plain = await nodesWithoutTunnel(client);
  if (!plain) return [];
  if (plain.length === 0) return [ok('WireGuard encrypts the traffic between all nodes')];
  return [failure(`${plain.join(', ')}: the traffic is not encrypted`, withoutTunnelAdvice)];
}

async function checkControlPlane({ client, clock }: CheckedCluster): Promise<Finding[]> {
  const { ok, warning, failure } = findingsOf('components');
  const { rows, warnings } = await controlPlaneHealth(client, clock.now());
  // Omit the status row that summarizes the nodes, because `judgeNodes` reports on them in more detail.
  const parts = rows.filter(({ part }) => part !== 'nodes');
  const problems = parts.flatMap(({ part, isHealthy, isAtRisk, message }) => {
    if (!isHealthy) return failure(`${part}: ${message}`, "run 'gantry doctor --only host' on each server");
    if (part === quarantinePart) return warning(`${part}: ${message}`, "run 'gantry why' on the object");
    return isAtRisk ? warning(`${part}: ${message}`, 'run three or five healthy servers') : [];
  });
  const reported = warnings.map((text) => warning(text, "run 'gantry status' to see whether it persists"));
  return problemsOr([...problems, ...reported], ok(`healthy: ${parts.map(({ part }) => part).join(', ')}`));
}

/** Returns the Gantry version and build in a version such as `v1.34.0+gantry.0.1.0.3f2a` or `v0.1.0+3f2a`. */
const gantryBuildOf = (version: string): string => version.replace(/^.*gantry\.|^v/, '').replace('+', '.');

export function judgeVersions(
  nodes: readonly Node[],
  versions: { server: string; client: string },
): Finding[] {
  const { ok, warning } = findingsOf('versions');
  const differs = (version: string): boolean => gantryBuildOf(version) !== gantryBuildOf(versions.server);
  const problems = grouped(nodes.filter(hasAgent), ({ status }) => {
    const version = status.nodeInfo?.kubeletVersion;
    return version !== undefined && differs(version) ? version : undefined;
  }).map(([version, names]) =>
    warning(
      `${names}: the agent is ${version}, but the API server is ${versions.server}`,
      "run 'gantry upgrade' to bring all machines to one build",
    ),
  );
  if (differs(versions.client))
    problems.push(
      warning(
        `this command is ${versions.client}, but the API server is ${versions.server}`,
        "install the cluster's build here, or run 'gantry upgrade' to bring the cluster to this one",
      ),
    );
  return problemsOr(problems, ok(`the API server, the agents and this command are all ${versions.client}`));
}

export function judgeNodes(nodes: readonly Node[]): Finding[] {
  const { ok, warning, failure } = findingsOf('nodes');
  if (nodes.length === 0) return [warning('the cluster has no nodes', "add one with 'gantry join'")];
  const conditionOf = ({ status }: Node, type: string) =>
    status.conditions?.find((each) => each.type === type);
  const notReady = grouped(nodes, (node) =>
    isReady(node) ? undefined : (conditionOf(node, 'Ready')?.message ?? 'the agent has not reported yet'),
  ).map(([message, names]) => failure(`${names}: not Ready: ${message}`, logsAdvice));
  const impaired = Object.entries(troubled).flatMap(([type, bad]) =>
    grouped(nodes.filter(isReady).filter(hasAgent), (node) => {
      const condition = conditionOf(node, type);
      return condition?.status === bad ? (condition.message ?? condition.reason ?? '') : undefined;
    }).map(([message, names]) => warning(`${names}: ${type}=${bad}: ${message}`, logsAdvice)),
  );
  return problemsOr([...notReady, ...impaired], ok(`${nodes.length} of ${nodes.length} Ready`));
}

/**
 * Checks that the API server can connect to each agent, as logs and exec require. Ready shows only that the
 * agent can connect to the API server.
 */
async function checkAgentPorts(client: Client, nodes: readonly Node[]): Promise<Finding[]> {
  const { ok, failure } = findingsOf('ports');
  const asked = nodes.filter(isReady).filter(hasAgent);
  if (asked.length === 0) return [];
  const limit = new InFlightLimit(32);
  const reached = new Set<Node>();
  const ask = async (node: Node): Promise<void> => {
    const path = `/api/v1/nodes/${encodeURIComponent(node.metadata.name)}/proxy/healthz`;
    try {
      // A stream that times out ends without an error, and without data.
      for await (const _chunk of client.stream(path, AbortSignal.timeout(10_000))) reached.add(node);
    } catch (error) {
      if (hasReason(error, 'Forbidden', 'Unauthorized')) throw error;
    }
  };
  await Promise.all(asked.map((node) => limit.run(() => ask(node))));
  const problems = grouped(asked, (node) =>
    reached.has(node) ? undefined : String(node.status.daemonEndpoints?.kubeletEndpoint?.Port),
  ).map(([port, names]) =>
    failure(
      `${names}: the API server cannot reach the agent, so logs and exec do not work`,
      `allow TCP port ${port} from the servers in the firewalls of those machines and of their network`,
    ),
  );
  return problemsOr(problems, ok('the API server reaches the agent of every Ready node'));
}

/** Omits the nodes that do not respond, which `checkAgentPorts` reports, and agents of earlier releases. */
async function readNodeLimits(client: Client, nodes: readonly Node[]): Promise<Map<Node, KernelLimits>> {
  const inFlight = new InFlightLimit(32);
  const limits = new Map<Node, KernelLimits>();
  const ask = async (node: Node): Promise<void> => {
    const path = `/api/v1/nodes/${encodeURIComponent(node.metadata.name)}/proxy/stats/limits`;
    limits.set(node, JSON.parse(String(await readAll(client.stream(path, AbortSignal.timeout(10_000))))));
  };
  const asked = nodes.filter(isReady).filter(hasAgent);
  await Promise.allSettled(asked.map((node) => inFlight.run(() => ask(node))));
  return limits;
}

export function judgeNodeLimits(nodes: readonly Node[], limits: ReadonlyMap<Node, KernelLimits>): Finding[] {
  if (limits.size === 0) return [];
  const { ok } = findingsOf('limits');
  const machines = nodes.filter(hasAgent);
  const found = machines.flatMap((node) => {
    const { status, spec, metadata } = node;
    const own = limits.get(node);
    const addresses = [...(spec.podCIDRs ?? []), ...(status.addresses ?? []).map(({ address }) => address)];
    const load = {
      tasks: wholeUnits(status.capacity?.['pods'] ?? 0),
      nodes: machines.length,
      usesIpv6: addresses.some((address) => address.includes(':')),
    };
    return (own ? limitProblems(own, load) : []).map((finding) => ({ finding, name: metadata.name }));
  });
  const problems = [...Map.groupBy(found, ({ finding }) => JSON.stringify(finding)).values()].flatMap(
    (group) => {
      const names = nodesText(group.map(({ name }) => name));
      return group
        .slice(0, 1)
        .map(({ finding }) => ({ ...finding, message: `${names}: ${finding.message}` }));
    },
  );
  return problemsOr(
    problems,
    ok(`the kernel's limits suffice on ${limits.size} of ${machines.length} nodes`),
  );
}

/** Finds nodes whose address is in a Service or task range. The `kubernetes` Service lists the Service ranges. */
export function judgeNodeAddresses(nodes: readonly Node[], service: Service | undefined): Finding[] {
  const { ok, failure } = findingsOf('ranges');
  const annotations = service?.metadata.annotations ?? {};
  const ranges = [
    ...[annotations[serviceRangeAnnotation], annotations[ipv6RangeAnnotation]].map((cidr) => ({
      cidr,
      title: `the Service range ${cidr}`,
    })),
    ...nodes.flatMap(({ metadata, spec }) =>
      (spec.podCIDRs ?? []).map((cidr) => ({
        cidr,
        title: `${cidr}, the task subnet of node ${metadata.name}`,
      })),
    ),
  ].flatMap(({ cidr = '', title }) => {
    const range = networkOf(cidr);
    return range ? { range, title } : [];
  });
  const problems = grouped(nodes.filter(hasAgent), ({ status }) => {
    const own = (status.addresses ?? []).filter(({ type }) => type === 'InternalIP');
    return ranges.find(({ range }) => own.some(({ address }) => isInRange(range, address)))?.title;
  }).map(([title, names]) =>
    failure(
      `${names}: the machine's address is in ${title}`,
      'give the machine another address, or create the cluster with other ranges (--cluster-cidr, --service-cidr)',
    ),
  );
  return problemsOr(problems, ok("no node's address is in the Service range or in a task subnet"));
}

/**
 * Finds nodes whose clock is wrong. A Ready agent regularly writes its own time into its Lease, so that time
 * should be no older than the Lease's duration.
 */
export function judgeNodeClocks(nodes: readonly Node[], leases: readonly Lease[], nowMs: number): Finding[] {
  const { ok, warning } = findingsOf('clock');
  const leaseOf = new Map(leases.map(({ metadata, spec }) => [metadata.name, spec]));
  const problems = grouped(nodes.filter(isReady).filter(hasAgent), ({ metadata }) => {
    const { renewTime = '', leaseDurationSeconds = 0 } = leaseOf.get(metadata.name) ?? {};
    const aheadMs = Date.parse(renewTime) - nowMs;
    const isSkewed = aheadMs > toleratedSkewMs || -aheadMs > toleratedSkewMs + leaseDurationSeconds * 1000;
    return isSkewed ? skewText(aheadMs) : undefined;
  }).map(([skew, names]) =>
    warning(`${names}: the clock is about ${skew} this machine's`, synchronizeAdvice),
  );
  return problemsOr(problems, ok("the clocks of the Ready nodes agree with this machine's"));
}

const isReady = ({ status }: Node): boolean => isConditionTrue(status.conditions, 'Ready');

/** Simulated nodes have no agent. */
const hasAgent = ({ status }: Node): boolean => status.daemonEndpoints !== undefined;

/** Groups the nodes by their problem, and returns each problem with a text such as `nodes n1, n2`. */
function grouped(nodes: readonly Node[], problemOf: (node: Node) => string | undefined): [string, string][] {
  const groups = new Map<string, string[]>();
  for (const node of nodes) {
    const problem = problemOf(node);
    if (problem === undefined) continue;
    if (!groups.has(problem)) groups.set(problem, []);
    groups.get(problem)?.push(node.metadata.name);
  }
  return [...groups].map(([problem, names]) => [problem, nodesText(names)]);
}

function nodesText(names: readonly string[]): string {
  return `${names.length > 1 ? 'nodes' : 'node'} ${someNames(names)}`;
}
