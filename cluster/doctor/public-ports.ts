/** Lists the ports of a cluster that accept connections from the internet, and finds machines that close none. */

import { defaultNamespace, portsFilteredCondition } from '../../api/kinds/names.ts';
import { isIngressProxy, publicPortsOf } from '../../api/kinds/networking/public-ports.ts';
import { wireguardPort, wireguardRecord } from '../../api/kinds/nodes/wireguard-peers.ts';
import { ConfigMap, EndpointSlice, type Node, Service, Task } from '../../api/kinds/resources.ts';
import { externalAddresses } from '../../api/kinds/services/external-addresses.ts';
import { balancedAddresses } from '../../api/kinds/services/load-balancer.ts';
import { portKey, portsOnNodes } from '../../api/kinds/services/node-load-balancer.ts';
import { serviceNameLabel } from '../../api/kinds/services/service-labels.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import { kubernetesServiceName } from '../../api/server/reconcilers/kubernetes-service-names.ts';
import type { Client } from '../../client/client.ts';
import { listPages } from '../../client/list-pages.ts';
import { someNames } from '../../lib/name-list.ts';
import { isPublicAddress } from '../../lib/public-address.ts';
import { hasEtcdFilter } from '../install/etcd-filter.ts';
import { filtersEtcd } from '../install/exposure.ts';
import { type Finding, findingsOf } from './finding.ts';
import type { Host } from './host.ts';

const { ok, warning } = findingsOf('public');

export interface Exposed {
  nodes: readonly Node[];
  services: readonly Service[];
  /** The tasks that have public ports. */
  tasks?: readonly Task[];
  apiPorts?: readonly number[];
  hasWireGuard?: boolean;
}

export async function checkPublicPorts(client: Client, nodes: readonly Node[]): Promise<Finding[]> {
  const { items: services } = await client.list(Service);
  if (!nodes.some(isPublic)) return judgePublicPorts({ nodes, services });
  const tasks: Task[] = [];
  for await (const { items } of listPages(client, Task))
    tasks.push(...items.filter((task) => !isTerminal(task.status.phase) && publicPortsOf(task).length > 0));
  const labelSelector = `${serviceNameLabel}=${kubernetesServiceName}`;
  const { items: slices } = await client.list(EndpointSlice, { namespace: defaultNamespace, labelSelector });
  const apiPorts = slices.flatMap(({ ports }) => ports.flatMap(({ port }) => port ?? []));
  const record = await client.get(ConfigMap, wireguardRecord).catch(undefinedIfNotFound);
  return judgePublicPorts({ nodes, services, tasks, apiPorts, hasWireGuard: record !== undefined });
}

export function judgePublicPorts({
  nodes: all,
  services,
  tasks = [],
  apiPorts = [],
  hasWireGuard,
}: Exposed): Finding[] {
  const nodes = all.filter(isPublic);
  const onOwnAddresses = services.flatMap(publicAddressLines).map(ok);
  if (nodes.length === 0) return [ok('no node reports a public address'), ...onOwnAddresses];
  const lines = [
    `the nodes' public addresses are ${someNames(nodes.flatMap(publicAddressesOf))}`,
    ...line(
      apiPorts.map((port) => `TCP/${port}`),
      'the API server, on the servers',
    ),
    ...(hasWireGuard ? [`UDP/${wireguardPort}: WireGuard`] : []),
    ...taskLines(tasks, new Set(nodes.map(({ metadata }) => metadata.name))),
    ...services.flatMap(nodeAddressLines),
  ];
  return [...lines.map(ok), ...onOwnAddresses, ...judgeFilters(nodes)];
}

function publicAddressesOf({ status }: Node): string[] {
  const found = (status.addresses ?? []).filter(
    ({ type, address }) => type === 'ExternalIP' || isPublicAddress(address),
  );
  return [...new Set(found.map(({ address }) => address))];
}

/** Simulated nodes have no agent, and no ports. */
const isPublic = (node: Node): boolean =>
  node.status.daemonEndpoints !== undefined && publicAddressesOf(node).length > 0;

const line = (ports: readonly string[], owner: string): string[] =>
  ports.length > 0 ? [`${someNames([...new Set(ports)], 10)}: ${owner}`] : [];

const waitsForPort = ({ status }: Task): boolean =>
  status.phase === 'Pending' &&
  !!status.containerStatuses?.some(({ state }) => state?.waiting?.reason === 'PortInUse');

function taskLines(tasks: readonly Task[], nodes: ReadonlySet<string>): string[] {
  const ownerOf = (task: Task): string => {
    if (isIngressProxy(task)) return 'the Ingress proxy';
    const { metadata, spec } = task;
    return `hostPort of ${spec.job ? `job ${metadata.namespace}/${spec.job}` : `task ${keyOf(task)}`}`;
  };
  const placed = tasks.filter((task) => nodes.has(task.spec.nodeName ?? '') && !waitsForPort(task));
  return [...Map.groupBy(placed, ownerOf)].flatMap(([owner, own]) =>
    line(own.flatMap(publicPortsOf), `${owner}, on ${someNames(own.map(({ spec }) => spec.nodeName ?? ''))}`),
  );
}

function restrictionOf({ spec: { loadBalancerSourceRanges = [] } }: Service): string {
  return loadBalancerSourceRanges.length > 0 ? `, only for ${someNames(loadBalancerSourceRanges)}` : '';
}

function nodeAddressLines(service: Service): string[] {
  const nodePorts = (service.spec.ports ?? []).flatMap(({ protocol, nodePort }) =>
    nodePort ? portKey({ protocol, port: nodePort }) : [],
  );
  return [
    ...line(
      portsOnNodes(service).map(portKey),
      `LoadBalancer Service ${keyOf(service)}${restrictionOf(service)}`,
    ),
    ...line(nodePorts, `node port of Service ${keyOf(service)}`),
  ];
}

function publicAddressLines(service: Service): string[] {
  const addresses = [...balancedAddresses(service), ...externalAddresses(service)].filter(isPublicAddress);
  const ports = addresses.length > 0 ? (service.spec.ports ?? []).map(portKey) : [];
  return line(ports, `Service ${keyOf(service)}, on ${someNames(addresses)}`);
}

function judgeFilters(nodes: readonly Node[]): Finding[] {
  const filterOf = ({ status }: Node) => conditionOf(status.conditions, portsFilteredCondition);
  return [...Map.groupBy(nodes, (node) => filterOf(node)?.message).values()].map((alike) => {
    const names = `${alike.length > 1 ? 'nodes' : 'node'} ${someNames(alike.map(({ metadata }) => metadata.name))}`;
    const filter = filterOf(alike[0]!);
    if (filter?.status === 'True') return ok(`${names}: ${filter.message}`);
    if (filter) return warning(`${names}: ${filter.message}`, "run 'gantry doctor' on that machine");
    return warning(
      `${names}: Gantry closes no port, so etcd, the agent, DNS and every task on the node's network may be public too`,
      "unless a firewall closes them, run 'gantry server --trusted-networks private' on each server, and 'gantry join --trusted-networks private' on each other node",
    );
  });
}

/** Checks an installed server, which may have no Node to report for it. Only root can list nftables rules. */
export async function checkEtcdFilter({ known, runsAsRoot }: Host): Promise<Finding[]> {
  if (!known || !runsAsRoot || !filtersEtcd(known)) return [];
  return [
    (await hasEtcdFilter())
      ? ok(
          `etcd accepts connections only from the servers and the trusted networks (${known.trustedNetworks})`,
        )
      : warning(
          "the rules that close etcd's ports are missing, so the ports may be public",
          "run 'gantry server', and read the supervisor's log if this warning remains",
        ),
  ];
}
