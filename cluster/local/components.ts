/** Builds the command lines of a local cluster's components from its ClusterRecord. Pure functions. */

import { join } from 'node:path';
import { defaultScheduler } from '../../api/kinds/names.ts';
import { apiServerSettingsArgs } from '../api-server-settings.ts';
import { type Component, type Installation, processOf, type Role } from '../component.ts';
import { storeUrl, tlsFlags } from '../etcd/store-member.ts';
import { kubeconfigOf, nodePki } from './certificates.ts';
import {
  type ClusterHome,
  type ClusterRecord,
  type EtcdMember,
  localEtcdUrl,
  type NodeRecord,
} from './cluster-home.ts';
import { balancerAddresses, namespacePath } from './network.ts';
import { ipv6TaskRange, serviceRangesOf, taskRange } from './routes.ts';

/** Returns all components in start order. `gantry down` stops them in reverse order. */
export function componentsOf(
  home: ClusterHome,
  record: ClusterRecord,
  installation: Installation,
): Component[] {
  const part = (name: string, entry: string, args: string[], role: Role = 'controller'): Component => ({
    ...processOf(installation, { name, entry, args, role }),
    logFile: join(home.logs, `${name}.log`),
    apiPort: record.apiPort,
  });
  return [
    ...record.etcd.map((member) => etcdPart(home, record.etcd, member)),
    part('apiserver', 'api/server/main.js', apiServerArgs(home, record), 'apiServer'),
    part('controllers', 'controllers/main.js', controllersArgs(home, record)),
    part('scheduler', 'scheduler/main.js', schedulerArgs(home, record)),
    ...Object.entries(record.schedulers ?? {})
      .filter(([name]) => name !== defaultScheduler)
      .map(([name, profile]) => {
        const flags = ['--name', name, '--profile', profile];
        return part(`scheduler-${name}`, 'scheduler/main.js', [...electedArgs(home, 'scheduler'), ...flags]);
      }),
    ...(record.mesosPort === undefined
      ? []
      : [part('mesos', 'frameworks/main.js', mesosArgs(home, record.mesosPort))]),
    ...record.nodes
      .filter(({ machine }) => !machine?.isLeaving)
      .map((node) =>
        inNamespace(
          node,
          part(`node-${node.name}`, 'nodeagent/main.js', agentArgs(home, record, node), 'agent'),
        ),
      ),
    ...(record.simulated
      ? [
          part('simulated-nodes', 'nodeagent/simulated/main.js', [
            '--kubeconfig',
            kubeconfigOf(home, 'controllers'),
          ]),
        ]
      : []),
  ];
}

/**
 * Returns the command-line arguments of the Mesos master. The master runs with the administrator's
 * kubeconfig.
 */
function mesosArgs(home: ClusterHome, port: number): string[] {
  return [
    ...['--kubeconfig', home.kubeconfigFile],
    ...['--identity', `mesos-of-${home.name}`],
    ...['--listen', `127.0.0.1:${port}`],
  ];
}

function controllersArgs(
  home: ClusterHome,
  { controllers = '*', bridge, serviceRange }: ClusterRecord,
): string[] {
  return [
    ...electedArgs(home, 'controllers'),
    ...['--cluster-signing-cert-file', join(home.pki, 'ca.crt')],
    ...['--cluster-signing-key-file', join(home.pki, 'ca.key')],
    ...['--machine-providers', home.machineProviders],
    ...['--dns-programs', home.dnsPrograms],
    ...['--cluster-cidr', [taskRange, (bridge && ipv6TaskRange(bridge)) ?? []].flat().join(',')],
    // Allow alert webhooks to reach loopback addresses and the subnet of the cluster's network bridge. Users
    // who try out alerts typically run the webhook receiver on this host or in a task.
    ...['--notify-addresses', ['127.0.0.0/8', '::1', ...(bridge ? [`${bridge.subnet}.0/24`] : [])].join(',')],
    // All local clusters use the same task range, so the host has routes only to their Services.
    ...(bridge && serviceRange ? ['--use-cluster-ips'] : []),
    ...(bridge ? ['--load-balancer-addresses', balancerAddresses(bridge)] : []),
    ...(controllers === '*' ? [] : ['--controllers', controllers]),
  ];
}

function etcdDirectory(home: ClusterHome, { name }: EtcdMember): string {
  return home.path(name);
}

function etcdPart(home: ClusterHome, members: EtcdMember[], member: EtcdMember): Component {
  // etcd members connect to each other at the peer URLs that are stored in their data directories, regardless
  // of the flags. A cluster that was created without peer TLS has http URLs stored there, so it must keep
  // using http. A cluster with only one member has no peer connections, so it can always use https.
  const peerScheme = member.peerTls || members.length === 1 ? 'https' : 'http';
  const peerUrl = ({ peerPort }: EtcdMember): string => `${peerScheme}://127.0.0.1:${peerPort}`;
  const clientUrl = `https://127.0.0.1:${member.clientPort}`;
  const flags = {
    name: member.name,
    'data-dir': etcdDirectory(home, member),
    'listen-client-urls': clientUrl,
    'advertise-client-urls': clientUrl,
    'listen-peer-urls': peerUrl(member),
    'initial-advertise-peer-urls': peerUrl(member),
    'initial-cluster': members.map((each) => `${each.name}=${peerUrl(each)}`).join(','),
    'initial-cluster-token': `gantry-${home.name}`,
    ...tlsFlags(home.storePki),
    'quota-backend-bytes': String(4 * 1024 ** 3),
    'max-txn-ops': '10000',
    'log-level': 'warn',
  };
  const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
  return { name: member.name, command: 'etcd', args, logFile: join(home.logs, `${member.name}.log`) };
}

function storeWithCertificates(home: ClusterHome, { store, etcd }: ClusterRecord): string {
  if (store !== localEtcdUrl(etcd)) return store;
  const members = etcd.map(({ clientPort }) => ({ address: '127.0.0.1', clientPort }));
  return storeUrl(members, home.storePki);
}

function apiServerArgs(home: ClusterHome, record: ClusterRecord): string[] {
  const serviceRanges = serviceRangesOf(record);
  return [
    ...['--store', storeWithCertificates(home, record)],
    ...record.etcd.slice(0, 1).flatMap((member) => ['--etcd-data-dir', etcdDirectory(home, member)]),
    ...record.apiAddresses.flatMap((address) => ['--bind', address]),
    ...['--port', String(record.apiPort)],
    // Advertise the API server address that the nodes connect to. The nodes' kubeconfigs contain the same
    // address.
    ...['--advertise-address', record.apiAddresses.at(-1) ?? '127.0.0.1'],
    ...(serviceRanges.length > 0 ? ['--service-cidr', serviceRanges.join(',')] : []),
    ...['--pki-dir', home.pki],
    ...['--audit-log', join(home.logs, 'audit.log')],
    ...apiServerSettingsArgs(record),
  ];
}

/**
 * Returns the command line arguments of a component that uses leader election. The component keeps the same
 * leader election identity across restarts. A new process therefore takes over immediately, instead of
 * waiting for the old lease to expire. This is safe because the supervisor starts the new process only after
 * the old one has exited.
 */
function electedArgs(home: ClusterHome, name: string): string[] {
  return ['--kubeconfig', kubeconfigOf(home, name), '--identity', `${name}-of-${home.name}`];
}

function schedulerArgs(
  home: ClusterHome,
  { schedulerMetricsPort: port, schedulers }: ClusterRecord,
): string[] {
  const profile = schedulers?.[defaultScheduler];
  const metrics = port === undefined ? [] : ['--metrics-address', `127.0.0.1:${port}`];
  return [...electedArgs(home, 'scheduler'), ...metrics, ...(profile ? ['--profile', profile] : [])];
}

/**
 * The nominal network and disk bandwidth that each local node advertises. The nodes share one host, so the
 * values are not real capacity; they only let users experiment with tasks that request bandwidth.
 */
const nominalBandwidth = { network: '10G', disk: '1G' };

export function agentArgs(home: ClusterHome, record: ClusterRecord, node: NodeRecord): string[] {
  return [
    ...['--kubeconfig', kubeconfigOf(home, `node-${node.name}`)],
    ...['--name', node.name],
    ...['--root-dir', nodeDirectory(home, node)],
    ...['--run-dir', nodeRunDirectory(home, node)],
    ...['--log-dir', join(nodeDirectory(home, node), 'logs')],
    ...['--image-dir', home.images],
    ...['--cgroup-parent', nodeCgroup(home, node)],
    ...['--address', bothOf(node.address, node.secondAddress)],
    ...['--port', String(node.port)],
    ...['--cell', home.name],
    // Disable DNS and the service proxy if the node has no network namespace of its own. The DNS server would
    // need its own address, and the proxy's rules must not be installed on the host.
    ...(node.networkNamespace === undefined ? ['--dns-port', '0', '--service-proxy', 'none'] : []),
    ...(node.taskCidr === undefined ? [] : ['--task-cidr', bothOf(node.taskCidr, node.secondTaskCidr)]),
    ...['--pki-dir', nodePki(home, node.name)],
    ...['--driver', record.driver],
    '--shared-machine',
    ...gpuArgs(record, node),
    ...['--network-bandwidth', nominalBandwidth.network, '--disk-bandwidth', nominalBandwidth.disk],
    // If the host cannot run containers, nodes run tasks as plain processes. Such nodes normally get the
    // gantry.dev/unconfined taint, which this flag disables. All nodes of a local cluster share one host, so
    // they would all be tainted, and ordinary tasks could not be scheduled anywhere.
    '--plain-for-all',
    ...(record.mounts?.length ? ['--mount', record.mounts.join(',')] : []),
    ...[...(record.agentFlags ?? []), ...(node.machine?.agentFlags ?? [])].map((flag) => `--${flag}`),
  ];
}

/** The nodes share the machine's GPUs, so only the first offers them. Spec files that the user names count on all. */
function gpuArgs({ nodes, agentFlags = [] }: ClusterRecord, node: NodeRecord): string[] {
  if (node.name === nodes[0]?.name) return [];
  const hasOwnSpecs = [...agentFlags, ...(node.machine?.agentFlags ?? [])].some((flag) =>
    flag.startsWith('cdi-spec-dirs='),
  );
  return ['--nvidia-gpus', hasOwnSpecs ? 'cdi' : 'none'];
}

const bothOf = (first: string, second: string | undefined): string => [first, second ?? []].flat().join(',');

export const nodeDirectory = (home: ClusterHome, { name }: NodeRecord): string => home.path('nodes', name);
export const nodeRunDirectory = (home: ClusterHome, { name }: NodeRecord): string =>
  join(home.runDirectory, name);
export const clusterCgroup = (home: ClusterHome): string => `/gantry/${home.machineName}`;
export const nodeCgroup = (home: ClusterHome, { name }: NodeRecord): string =>
  `${clusterCgroup(home)}/${name}`;

/**
 * Wraps a component's command so that it runs in the node's network namespace. The wrapper is `nsenter`,
 * which replaces itself with the command (exec), so the PID does not change. `ip netns exec` is not used,
 * because it would hide the cgroup mounts from runc.
 */
function inNamespace({ networkNamespace }: NodeRecord, part: Component): Component {
  if (networkNamespace === undefined) return part;
  return {
    ...part,
    command: 'nsenter',
    args: [`--net=${namespacePath(networkNamespace)}`, part.command, ...part.args],
  };
}
