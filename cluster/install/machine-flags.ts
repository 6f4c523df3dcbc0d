/** The flags of `gantry server` and `gantry join`. */
import type { ApiServerOptions } from '../api-server-settings.ts';
import type { Driver } from '../host/driver.ts';
import type { DirectoryFlags } from './machine-home.ts';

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
