/**
 * The directory layout and saved state of a local cluster.
 *
 *   $GANTRY_HOME/<name>/      default ~/.gantry/dev
 *     cluster.json            the configuration: nodes, store, ports, subnet (ClusterRecord)
 *     parts.json              the running components: PIDs and start times (supervisor.ts)
 *     namespaces.json         the process that keeps a rootless cluster's namespaces
 *     kubeconfig              the administrator's kubeconfig
 *     pki/ kubeconfigs/       certificates and component kubeconfigs
 *     logs/                   <component>.log and audit.log
 *     store/ etcd-<n>/        the cluster's data
 *     images/ nodes/<node>/   the image cache, and task files and logs
 *     sockets/                the supervisor's socket for image pulls (pull-socket.ts)
 *     machine-providers/      programs that node pools may run to provision nodes
 *     dns-programs/           programs that may set DNS records for certificate issuance
 *
 * Invariant: a cluster stores nothing elsewhere, except runtime state that must not survive a reboot, which
 * is under `runDirectory`, and the downloaded layers that all clusters share in $GANTRY_HOME/.layer-cache.
 */

import { existsSync } from 'node:fs';
import { chmod, mkdir, readdir } from 'node:fs/promises';
import { dirname, join, posix } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { dnsLabelError } from '../../api/meta/names.ts';
import { ifMissing } from '../../lib/errors.ts';
import type { ApiServerSettings } from '../api-server-settings.ts';
import { type ClusterNames, clusterNames } from '../cluster-names.ts';
import { agentComponentName, type SupervisedHome } from '../component.ts';
import type { Driver } from '../host/driver.ts';
import { readJson } from '../host/json-file.ts';
import type { Bridge } from './network.ts';

export interface NodeRecord {
  name: string;
  address: string;
  /** The node's IPv6 address. Unset if the host has no IPv6, or if an earlier version created the cluster. */
  secondAddress?: string;
  port: number;
  /** The node's network namespace. Unset if the host does not allow creating namespaces. */
  networkNamespace?: string;
  /**
   * The node's IPv4 task CIDR, like a pod CIDR in Kubernetes. A task gets an address from this range if it
   * has its own network namespace. The range is routable only inside the cluster.
   */
  taskCidr?: string;
  /** The node's IPv6 range for task addresses. It is the counterpart of the IPv4 range in `taskCidr`. */
  secondTaskCidr?: string;
  /** The extra settings of a node that a NodePool provisioned. Unset for nodes that `gantry up` created. */
  machine?: PoolNodeRecord;
}

export interface PoolNodeRecord {
  /** A number that is unique among the cluster's nodes and determines the node's addresses. */
  index: number;
  /** Agent flags for this node, in addition to the cluster-wide ones, without the leading dashes. */
  agentFlags: string[];
  /** Whether the node is being removed. If so, the supervisor no longer runs its agent. */
  isLeaving?: boolean;
}

/** The next hop of the nodes' outbound traffic. */
export interface Gateway {
  address: string;
  /** The gateway's network namespace. Unset in a rootless cluster, where the bridge's namespace is the gateway. */
  namespace?: string;
}

export interface EtcdMember {
  name: string;
  clientPort: number;
  peerPort: number;
  /**
   * Whether traffic between etcd members uses TLS. Unset for members that an earlier Gantry version created.
   * Such members have plain http peer URLs stored in their data directories.
   */
  peerTls?: boolean;
}

export interface ClusterRecord extends ApiServerSettings {
  name: string;
  /**
   * Where the API server keeps its data: the URL of etcd or of Gantry's built-in store. For an etcd that
   * Gantry runs itself, only the addresses are saved here. The paths of the TLS files are appended as query
   * parameters when the API server's `--store` flag is built.
   */
  store: string;
  etcd: EtcdMember[];
  apiPort: number;
  /** The scheduler's metrics port on 127.0.0.1. Unset in clusters created by earlier versions. */
  schedulerMetricsPort?: number;
  /** The addresses that the API server listens on. The administrator's kubeconfig uses the first. */
  apiAddresses: string[];
  /** The bridge that connects the nodes' network namespaces. */
  bridge?: Bridge;
  /** The value of `--offline`. Unset in clusters created by earlier versions, which stay offline. */
  offline?: boolean;
  /** Unset if the cluster is offline, or if the host cannot run a gateway. */
  gateway?: Gateway;
  /** Whether the cluster runs in a user namespace, because an ordinary user created it. */
  rootless?: boolean;
  /** The cgroup that is delegated to a rootless cluster. Without one, its tasks have no limits. */
  cgroup?: string | undefined;
  /**
   * The Service CIDR, which is unique among the clusters on this machine. If unset, the API server's default
   * `--service-cidr` applies.
   */
  serviceRange?: string;
  driver: Driver;
  /**
   * Maps each `spec.schedulerName` to a scheduler profile. The default scheduler runs even if it is not
   * listed.
   */
  schedulers?: Record<string, string>;
  /** Extra flags for every node agent, without the leading dashes, such as `cpu-policy=static`. */
  agentFlags?: string[];
  /** The controllers to run. Defaults to all. */
  controllers?: string;
  /** Host directories that tasks can access, as `/path` or `/path:rw`. */
  mounts?: string[];
  nodes: NodeRecord[];
  /** The port on 127.0.0.1 that serves the Mesos scheduler API. If unset, the API is disabled. */
  mesosPort?: number;
  /**
   * The number of simulated nodes, which are Node objects without an agent. Unset in clusters created by
   * earlier versions.
   */
  simulated?: number;
  /** Makes a supervisor of an earlier version, which may still be running, start the process that forwards ports. */
  hostPorts?: boolean;
  /** The user's kubeconfig files to which this cluster's context was added. */
  kubeconfigs?: string[];
}

export interface ClusterHome extends ClusterNames, SupervisedHome {
  /** The cgroup that contains the cluster's own. Defaults to the top of the hierarchy. */
  cgroup?: string | undefined;
  /** The directory for sockets and runtime state. Its path is short, and a reboot clears it. */
  runDirectory: string;
  kubeconfigFile: string;
  pki: string;
  /**
   * The directory of etcd's certificates. etcd has its own CA, because any certificate that etcd trusts gives
   * full access to the data.
   */
  storePki: string;
  kubeconfigs: string;
  images: string;
  layerCache: string;
  pullSocket: string;
  machineProviders: string;
  dnsPrograms: string;
  path: (...parts: string[]) => string;
}

export interface Environment {
  home: string;
  gantryHome?: string;
  isRoot: boolean;
}

export function clusterHome(name: string, { home, gantryHome, isRoot }: Environment): ClusterHome {
  const problem = dnsLabelError(name, 20);
  if (problem) throw new ApiError('BadRequest', `--name ${JSON.stringify(name)} ${problem}`);
  const { directory, machineName, contextName } = clusterNames(name, { home, gantryHome });
  const path = (...parts: string[]): string => join(directory, ...parts);
  const runDirectory = isRoot ? rootRunDirectory(machineName) : path('run');
  return {
    name,
    machineName,
    contextName,
    directory,
    runDirectory,
    recordFile: path('cluster.json'),
    partsFile: path('parts.json'),
    heartbeats: join(runDirectory, '.heartbeats'),
    kubeconfigFile: path('kubeconfig'),
    pki: path('pki'),
    storePki: path('pki', 'store'),
    kubeconfigs: path('kubeconfigs'),
    logs: path('logs'),
    images: path('images'),
    layerCache: path('..', '.layer-cache'),
    pullSocket: path('sockets', 'pulls'),
    machineProviders: path('machine-providers'),
    dnsPrograms: path('dns-programs'),
    path,
  };
}

/** Returns the paths that the nodes use. Those of a rootless cluster run as root, and have their own /run. */
export function homeOfNodes(
  home: ClusterHome,
  { rootless, cgroup }: Pick<ClusterRecord, 'rootless' | 'cgroup'>,
): ClusterHome {
  return rootless ? { ...home, cgroup, runDirectory: rootRunDirectory(home.machineName) } : home;
}

const rootRunDirectory = (machineName: string): string => `/run/gantry/${machineName}`;

/** Returns the ports on 127.0.0.1 of the API server and etcd. */
export const controlPlanePorts = ({ apiPort, etcd }: ClusterRecord): number[] => [
  apiPort,
  ...etcd.flatMap(({ clientPort, peerPort }) => [clientPort, peerPort]),
];

export const kubeconfigOf = (home: ClusterHome, component: string): string =>
  join(home.kubeconfigs, `${component}.json`);
export const clusterCgroup = (home: ClusterHome): string =>
  posix.join(home.cgroup ?? '/', 'gantry', home.machineName);

/** Returns the paths of a node's files and of its cgroup. */
export function nodePlaces(
  home: ClusterHome,
  { name }: Pick<NodeRecord, 'name'>,
): Record<'kubeconfig' | 'pki' | 'rootDirectory' | 'runDirectory' | 'cgroupParent', string> {
  return {
    kubeconfig: kubeconfigOf(home, agentComponentName(name)),
    pki: join(home.pki, 'nodes', name),
    rootDirectory: home.path('nodes', name),
    runDirectory: join(home.runDirectory, name),
    cgroupParent: `${clusterCgroup(home)}/${name}`,
  };
}

/**
 * Creates the local cluster's directories, except those that node agents create themselves. Other users are
 * denied permission to list the top directory, because it contains private keys.
 */
export async function createHome(home: ClusterHome): Promise<void> {
  await mkdir(home.directory, { recursive: true, mode: 0o711 });
  for (const directory of [home.pki, home.kubeconfigs])
    await mkdir(directory, { recursive: true, mode: 0o700 });
  for (const directory of [home.logs, home.images]) await mkdir(directory, { recursive: true });
  // Only the owner may read the logs, because they mention objects from all namespaces. Use chmod, which also
  // fixes an existing directory that an older Gantry version created as world-readable.
  await chmod(home.logs, 0o700);
}

/** Returns the `etcd://` URL that lists the given etcd members, which run on this machine. */
export const localEtcdUrl = (members: readonly EtcdMember[]): string =>
  `etcd://${members.map(({ clientPort }) => `127.0.0.1:${clientPort}`).join(',')}`;

/** Returns the nodes created by `gantry up`, excluding those provisioned by node pools. */
export const ownNodes = ({ nodes }: ClusterRecord): NodeRecord[] =>
  nodes.filter(({ machine }) => machine === undefined);

export const readRecord = (home: ClusterHome): Promise<ClusterRecord | undefined> =>
  readJson<ClusterRecord>(home.recordFile);

/** Root would create a rootless cluster's files and namespaces with the wrong owner. */
export function refuseOtherUser({ name }: ClusterHome, record: ClusterRecord | undefined): void {
  if (record?.rootless && process.getuid?.() === 0)
    throw new ApiError('Conflict', `cluster ${name} was created without root; run this command without sudo`);
}

/** Returns the names of the local clusters in `gantryHome`. */
export async function localClusters(gantryHome: string): Promise<string[]> {
  const entries = await readdir(gantryHome).catch(ifMissing([], 'EACCES'));
  return entries.filter((entry) => existsSync(join(gantryHome, entry, 'cluster.json')));
}

/** Returns the error message for a cluster that does not exist, listing the clusters that do. */
export async function noSuchCluster({ name, directory }: ClusterHome): Promise<string> {
  const gantryHome = dirname(directory);
  const others = await localClusters(gantryHome);
  const known = others.length > 0 ? ` (found ${others.join(', ')}; select one with --name)` : '';
  return `there is no cluster '${name}' in ${gantryHome}${known}`;
}
