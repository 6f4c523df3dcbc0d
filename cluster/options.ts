/** What `gantry up`, `down` and `status` take: the shape commander hands over. */
import type { ApiServerOptions } from './api-server-settings.ts';

export type { MesosFlags } from '../mesos/serve.ts';

export type Driver = 'auto' | 'oci' | 'cri' | 'unconfined';

export interface UpOptions extends ApiServerOptions {
  /** The user's file that the cluster's context goes into; default: where kubectl looks. */
  kubeconfig?: string;
  /** Manifests to apply once the cluster is up. */
  filename?: string[];
  name: string;
  nodes?: string;
  /** How many simulated nodes; then there are no real ones, unless `nodes` says so. */
  sim?: string;
  /** True for one member, or the number of members. */
  etcd?: boolean | string;
  /** `etcd://host:port,…`: a cluster that exists. */
  store?: string;
  /** How long to wait for nodes and for what was applied: 60s, 2m. */
  wait?: string;
  driver?: Driver;
  port?: string;
  /** `name=profile`: schedulers beside the default one, or that one's profile. */
  scheduler?: string[];
  /** For every node agent, without the dashes: `cpu-policy=static`. */
  agentFlag?: string[];
  /** Which controllers run: `*,-deployment`. */
  controllers?: string;
  /** `directory` or `directory:rw`: what tasks see of this machine. */
  mount?: string[];
  /** True for any free port, or the port where schedulers of Mesos are served. */
  mesos?: boolean | string;
  /** Whether Prometheus and Alertmanager run as jobs. */
  monitoring?: boolean;
}

export interface DownOptions {
  name: string;
  /** Keep store, logs and images for the next `up`. */
  keepData?: boolean;
  /** Delete the data of persistent volumes too. */
  deleteVolumes?: boolean;
}

export interface StatusOptions {
  name: string;
}

export interface DirectoryFlags {
  configDir: string;
  dataDir: string;
  runDir: string;
}

export interface UpgradeFlags extends DirectoryFlags {
  /** A directory or an archive; default: the build of the command. */
  to?: string;
  /** Nodes, not servers. */
  atOnce: string;
}

export interface LeaveFlags extends DirectoryFlags {
  /** How long its tasks may take to end. */
  timeout: string;
  /** Also when the cluster ends with it. Implies `keepVolumes`, unless `deleteVolumes` is set. */
  force?: boolean;
  /** Leave although the machine holds volume data, which stays on its disk. */
  keepVolumes?: boolean;
  /** Leave, and delete the data of the volumes on this machine. */
  deleteVolumes?: boolean;
}

/** What the commands of a machine take. */
export interface MachineFlags extends DirectoryFlags {
  address?: string;
  nodeName?: string;
  driver?: Driver;
  /** For the node agent, without the dashes: `cpu-policy=static`. */
  agentFlag?: string[];
  /** How long to wait until all is ready: 60s, 2m. */
  wait: string;
  foreground?: boolean;
}

export interface ServerFlags extends MachineFlags, ApiServerOptions {
  /** Of the cluster. */
  name?: string;
  port?: string;
  store?: string;
  /** Further names and addresses of the API server. */
  tlsSan?: string[];
  /** For services of type LoadBalancer, `192.168.1.200-192.168.1.250`. */
  loadBalancerAddresses?: string;
  /** Who signs for hosts of ways in, by ACME. */
  acmeDirectory?: string;
  acmeEmail?: string;
  acmeAgreeToTerms?: boolean;
  /** Of an authority that not everybody trusts. */
  acmeCaFile?: string;
  /** Continue as the only etcd member, after a majority of the servers is lost. */
  recoverQuorum?: boolean;
  /** False: no tasks run here. */
  agent?: boolean;
}

export interface JoinFlags extends MachineFlags, ApiServerOptions {
  /** `<id>.<secret>.<hash>` */
  token?: string;
  /** Where it stands instead; `-`: on standard input. */
  tokenFile?: string;
  /** The machine becomes a server too. */
  server?: boolean;
  /** Of a server: */
  agent?: boolean;
  port?: string;
}

/** Where the commands write. */
export interface Output {
  out: (text: string) => void;
  err: (text: string) => void;
  /** Whether lines of `err` can be written over. */
  readonly progressIsTerminal?: boolean;
}
