/** Describes a local cluster's components, based on its ClusterRecord. */

import { join } from 'node:path';
import { defaultScheduler } from '../../api/kinds/names.ts';
import { defaultServiceCidr } from '../../api/server/reconcilers/kubernetes-service-names.ts';
import { enginePath, ownEngines, snapshotFlags } from '../../lib/engines.ts';
import { allAddresses } from '../../nodeagent/network/ip-family.ts';
import {
  agentProgram,
  apiServerProgram,
  controllersProgram,
  type Flags,
  schedulerProgram,
  toArgs,
} from '../command-lines.ts';
import {
  type Component,
  type ComponentProgram,
  type Installation,
  logFileOf,
  processOf,
} from '../component.ts';
import { memberArgs, type StoreMember, storeUrl } from '../etcd/store-member.ts';
import type { ControlPlanePlan } from '../plan.ts';
import {
  type ClusterHome,
  type ClusterRecord,
  controlPlanePorts,
  homeOfNodes,
  kubeconfigOf,
  localEtcdUrl,
  type NodeRecord,
  nodePlaces,
} from './cluster-home.ts';
import { hostPortsComponent, portStatesFile } from './host-ports/port-states.ts';
import { balancerAddresses, type Place, wordsIn } from './network.ts';
import { gatewayComponents } from './outbound/gateway.ts';
import { enterCgroup } from './rootless/cgroup.ts';
import { enterHolder } from './rootless/holder.ts';
import { ipv6TaskRange, serviceRangesOf, taskRange } from './routes.ts';

export function controlPlanePlan(home: ClusterHome, record: ClusterRecord): ControlPlanePlan {
  const { store, etcd, bridge } = record;
  return {
    cluster: home.name,
    home,
    kubeconfigOf: (user) => kubeconfigOf(home, user),
    identitySuffix: `of-${home.name}`,
    store: store === localEtcdUrl(etcd) ? storeUrl(storeMembers(record), home.storePki) : store,
    // All members share one certificate, because they all run as the same user on 127.0.0.1.
    etcd: etcd[0] && {
      dataDirectory: home.path(etcd[0].name),
      commonName: 'gantry-etcd',
      hosts: ['127.0.0.1'],
      acceptsMembers: false,
    },
    port: record.apiPort,
    addresses: record.apiAddresses,
    ranges: {
      tasks: commaList(taskRange, bridge && ipv6TaskRange(bridge)),
      services: serviceRangesOf(record).join(',') || defaultServiceCidr,
    },
    settings: record,
  };
}

/**
 * Returns all components in start order. `gantry down` stops them in reverse order. In a rootless cluster, those that
 * connect to nodes or tasks run in the namespaces of the process `holderPid`.
 */
export function componentsOf(
  home: ClusterHome,
  record: ClusterRecord,
  { holderPid, ...installation }: Installation & { holderPid?: number | undefined },
): Component[] {
  const plan = controlPlanePlan(home, record);
  const { apiPort, mesosPort, nodes, simulated } = record;
  const toComponent = (program: ComponentProgram): Component => ({
    ...processOf(installation, program, snapshotFlags(installation.node)),
    apiPort,
  });
  const enter = enterHolder(holderPid);
  return [
    ...gatewayComponents(record, holderPid),
    ...[
      ...etcdComponents(home, record),
      toComponent(apiServerProgram(plan)),
      toComponent(controllersProgram(plan, controllersFlags(home, record))),
    ].map((component) => inNamespace({ enter }, component)),
    // Without root, the schedulers reach the API server through this process, so it must stop after them.
    ...(record.bridge ? [toComponent(hostPortsProgram(home, record, enter))] : []),
    ...schedulerPrograms(plan, record).map(toComponent),
    ...(mesosPort === undefined ? [] : [toComponent(mesosProgram(home, mesosPort))]),
    ...nodes
      .filter(({ machine }) => !machine?.isLeaving)
      .map((node) =>
        inNamespace(
          { enter: [...enterCgroup(home, record), ...enter], namespace: node.networkNamespace },
          toComponent(nodeProgram(home, record, node)),
        ),
      ),
    ...(simulated ? [toComponent(simulatedNodesProgram(home))] : []),
  ].map((component) => ({ ...component, logFile: logFileOf(home, component.name) }));
}

function storeMembers({ etcd }: ClusterRecord): StoreMember[] {
  // etcd members connect to each other at the peer URLs that are stored in their data directories, regardless
  // of the flags. A cluster that was created without peer TLS has http URLs stored there, so it must keep
  // using http. A cluster with only one member has no peer connections, so it can always use https.
  return etcd.map(({ peerTls, ...member }) => ({
    ...member,
    address: '127.0.0.1',
    peerScheme: peerTls || etcd.length === 1 ? 'https' : 'http',
  }));
}

function etcdComponents(home: ClusterHome, record: ClusterRecord): Component[] {
  const bootstrap = { members: storeMembers(record), token: `gantry-${home.name}` };
  return bootstrap.members.map((member) => ({
    name: member.name,
    command: enginePath(ownEngines, 'etcd') ?? 'etcd',
    args: memberArgs(member, { directory: home.path(member.name), pki: home.storePki, bootstrap }),
  }));
}

function controllersFlags(home: ClusterHome, { controllers, bridge, serviceRange }: ClusterRecord): Flags {
  return {
    'machine-providers': home.machineProviders,
    'dns-programs': home.dnsPrograms,
    // Allow alert webhooks to reach loopback addresses and the subnet of the cluster's network bridge. Users
    // who try out alerts typically run the webhook receiver on this host or in a task.
    'notify-addresses': commaList('127.0.0.0/8', '::1', bridge && `${bridge.subnet}.0/24`),
    // Use Service IPs. All local clusters share one task range, so the host has routes only to their Services.
    'use-cluster-ips': Boolean(bridge && serviceRange),
    'load-balancer-addresses': bridge && balancerAddresses(bridge),
    controllers: controllers !== '*' && controllers,
  };
}

function schedulerPrograms(plan: ControlPlanePlan, record: ClusterRecord): ComponentProgram[] {
  const { schedulerMetricsPort: port, schedulers = {} } = record;
  const { [defaultScheduler]: profile, ...others } = schedulers;
  return [
    schedulerProgram(plan, { 'metrics-address': port !== undefined && `127.0.0.1:${port}`, profile }),
    ...Object.entries(others).map(([name, profile]) => ({
      ...schedulerProgram(plan, { name, profile }),
      name: `scheduler-${name}`,
    })),
  ];
}

/** The Mesos master runs with the administrator's kubeconfig. */
function mesosProgram({ kubeconfigFile: kubeconfig, name }: ClusterHome, port: number): ComponentProgram {
  const args = toArgs({ kubeconfig, identity: `mesos-of-${name}`, listen: `127.0.0.1:${port}` });
  return { name: 'mesos', entry: 'frameworks/main.js', args, role: 'controller' };
}

function simulatedNodesProgram(home: ClusterHome): ComponentProgram {
  const args = ['--kubeconfig', kubeconfigOf(home, 'controllers')];
  return { name: 'simulated-nodes', entry: 'nodeagent/simulated/main.js', args, role: 'controller' };
}

function hostPortsProgram(home: ClusterHome, record: ClusterRecord, enter: string[]): ComponentProgram {
  const args = [kubeconfigOf(home, 'controllers'), portStatesFile(home)];
  const env = record.rootless
    ? { GANTRY_ENTER: JSON.stringify(enter), GANTRY_CLUSTER_PORTS: controlPlanePorts(record).join(',') }
    : undefined;
  return { name: hostPortsComponent, entry: 'cluster/host-ports/main.js', args, env, role: 'agent' };
}

export function nodeProgram(home: ClusterHome, record: ClusterRecord, node: NodeRecord): ComponentProgram {
  const { cgroupParent, ...places } = nodePlaces(homeOfNodes(home, record), node);
  const userFlags = [...(record.agentFlags ?? []), ...(node.machine?.agentFlags ?? [])];
  const hasCdiSpecs = userFlags.some((flag) => flag.startsWith('cdi-spec-dirs='));
  const plan = {
    cluster: home.name,
    name: node.name,
    addresses: allAddresses(node),
    port: node.port,
    ...places,
    driver: record.driver,
    taskCidr: node.taskCidr && commaList(node.taskCidr, node.secondTaskCidr),
    ownsNetwork: node.networkNamespace !== undefined,
    userFlags,
  };
  const program = agentProgram(plan, {
    'log-dir': join(places.rootDirectory, 'logs'),
    'image-dir': home.images,
    'layer-cache': home.layerCache,
    'supervisor-socket': home.pullSocket,
    'cgroup-parent': cgroupParent,
    'shared-machine': true,
    'share-proxy': record.offline === false && 'all',
    // The nodes share the machine's GPUs, so only the first node detects them. The others offer only the
    // GPUs of the CDI spec files that the user names.
    'nvidia-gpus': node.name !== record.nodes[0]?.name && (hasCdiSpecs ? 'cdi' : 'none'),
    // The nodes share one host, so these values are not real capacity. They only let users experiment with
    // tasks that request bandwidth.
    'network-bandwidth': '10G',
    'disk-bandwidth': '1G',
    // If the host cannot run containers, nodes run tasks as plain processes. Such nodes normally get the
    // gantry.dev/unconfined taint, which this flag disables. All nodes of a local cluster share one host, so
    // they would all be tainted, and ordinary tasks could not be scheduled anywhere.
    'plain-for-all': true,
    // Compose files set such parameters. Pod Security still decides which tasks may.
    'allowed-unsafe-sysctls': 'net.*,kernel.shm*,kernel.msg*,kernel.sem,fs.mqueue.*',
    mount: record.mounts?.join(',') || undefined,
  });
  return record.bridge && !record.gateway ? { ...program, env: { GANTRY_OFFLINE: '1' } } : program;
}

const commaList = (...items: (string | undefined)[]): string => items.filter(Boolean).join(',');

function inNamespace(place: Place, part: Component): Component {
  const [command = '', ...args] = wordsIn(place, [part.command, ...part.args]);
  return { ...part, command, args };
}
