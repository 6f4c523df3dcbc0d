/**
 * Where everything of a local cluster is kept, and what is remembered of it between two commands.
 *
 *   $GANTRY_HOME/<name>/          default ~/.gantry/dev
 *     cluster.json                what was asked for: nodes, store, ports, subnet        (ClusterRecord)
 *     parts.json                  what runs: pids with their start times                 (supervisor.ts)
 *     kubeconfig                  the admin's way in
 *     pki/  kubeconfigs/          certificates and the parts' own ways in
 *     logs/<part>.log  audit.log
 *     store/  etcd-<n>/           the data
 *     images/  nodes/<node>/      image cache, tasks' files and logs
 *     machine-providers/          programs that node pools may run
 *     dns-programs/               programs that may set records for certificates
 *
 * Invariant: nothing of a cluster is kept anywhere else, but for runtime state that must not outlive a
 * reboot, which is under `runDirectory`.
 */

import { existsSync } from 'node:fs';
import { chmod, mkdir, readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { dnsLabelError } from '../../api/meta/names.ts';
import type { ApiServerSettings } from '../api-server-settings.ts';
import { type ClusterNames, clusterNames } from '../cluster-names.ts';
import type { Driver } from '../host/driver.ts';
import { readJson } from '../host/json-file.ts';
import type { SupervisedHome } from '../part.ts';
import type { Bridge } from './network.ts';

export interface NodeRecord {
  name: string;
  address: string;
  /** Of IPv6, beside it; clusters made before there were any have none, and neither have those on machines without. */
  secondAddress?: string;
  port: number;
  /** Network namespace of the node; absent where the host allows none. */
  networkNamespace?: string;
  /** Addresses of its tasks that have a network of their own; known inside the cluster only. */
  taskCidr?: string;
  /** The same of IPv6. */
  secondTaskCidr?: string;
  /** Of a node that a NodePool has fetched. */
  machine?: MachineRecord;
}

export interface MachineRecord {
  /** Decides its addresses; no other node of the cluster has it. */
  index: number;
  /** Flags of its agent beside those of all nodes, without the dashes. */
  agentFlags: string[];
  /** It is being removed: its agent no longer runs. */
  isLeaving?: boolean;
}

export interface EtcdMember {
  name: string;
  clientPort: number;
  peerPort: number;
  /** Absent in members that earlier versions created: their data lists the peers with http URLs. */
  peerTls?: boolean;
}

export interface ClusterRecord extends ApiServerSettings {
  name: string;
  /** Store URL, without the certificates of the cluster's own etcd. */
  store: string;
  etcd: EtcdMember[];
  apiPort: number;
  /** Where the scheduler tells about itself, on 127.0.0.1; clusters made before it did have none. */
  schedulerMetricsPort?: number;
  /** Addresses the API server listens on; the first is the admin's. */
  apiAddresses: string[];
  /** Bridge the nodes' namespaces hang on. */
  bridge?: Bridge;
  /** Addresses of its services, which no other cluster here has; absent: those of every cluster (API server's --service-cidr). */
  serviceRange?: string;
  driver: Driver;
  /** Profile by `spec.schedulerName`; the default one runs also when it is not among them. */
  schedulers?: Record<string, string>;
  /** For every node agent, without the dashes: `cpu-policy=static`. */
  agentFlags?: string[];
  /** Which controllers run; absent: all. */
  controllers?: string;
  /** Directories of this machine that tasks see: `/path`, `/path:rw`. */
  mounts?: string[];
  nodes: NodeRecord[];
  /** Where schedulers of Mesos are served, on 127.0.0.1; absent: nowhere. */
  mesosPort?: number;
  /** Nodes that are only objects; clusters made before there were any have none. */
  simulated?: number;
  /** The user's kubeconfigs that the context was merged into. */
  kubeconfigs?: string[];
}

export interface ClusterHome extends ClusterNames, SupervisedHome {
  /** Short, and wiped by a reboot: sockets and runtime state. */
  runDirectory: string;
  kubeconfigFile: string;
  pki: string;
  /** etcd has its own certificate authority, because it grants full access to every certificate that it trusts. */
  storePki: string;
  kubeconfigs: string;
  images: string;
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
  return {
    name,
    machineName,
    contextName,
    directory,
    runDirectory: isRoot ? `/run/gantry/${machineName}` : path('run'),
    recordFile: path('cluster.json'),
    partsFile: path('parts.json'),
    kubeconfigFile: path('kubeconfig'),
    pki: path('pki'),
    storePki: path('pki', 'store'),
    kubeconfigs: path('kubeconfigs'),
    logs: path('logs'),
    images: path('images'),
    machineProviders: path('machine-providers'),
    dnsPrograms: path('dns-programs'),
    path,
  };
}

/** Creates the directories; the top is private, as keys live in it. Agents make those they run in. */
export async function createHome(home: ClusterHome): Promise<void> {
  await mkdir(home.directory, { recursive: true, mode: 0o711 });
  for (const directory of [home.pki, home.kubeconfigs])
    await mkdir(directory, { recursive: true, mode: 0o700 });
  for (const directory of [home.logs, home.images]) await mkdir(directory, { recursive: true });
  // Logs name the objects of all namespaces. Earlier versions left the directory readable by all.
  await chmod(home.logs, 0o700);
}

/** The `store` of a cluster that runs these members itself. */
export const localEtcdUrl = (members: readonly EtcdMember[]): string =>
  `etcd://${members.map(({ clientPort }) => `127.0.0.1:${clientPort}`).join(',')}`;

/** Without those that node pools have fetched. */
export const ownNodes = ({ nodes }: ClusterRecord): NodeRecord[] =>
  nodes.filter(({ machine }) => machine === undefined);

export const readRecord = (home: ClusterHome): Promise<ClusterRecord | undefined> =>
  readJson<ClusterRecord>(home.recordFile);

/** The names of those that are kept there. */
export async function localClusters(gantryHome: string): Promise<string[]> {
  const entries = await readdir(gantryHome).catch(() => []);
  return entries.filter((entry) => existsSync(join(gantryHome, entry, 'cluster.json')));
}

/** Says so, and which clusters there are instead. */
export async function noSuchCluster({ name, directory }: ClusterHome): Promise<string> {
  const gantryHome = dirname(directory);
  const others = await localClusters(gantryHome);
  const known = others.length > 0 ? ` (there is ${others.join(', ')}: choose it with --name)` : '';
  return `there is no cluster '${name}' in ${gantryHome}${known}`;
}
