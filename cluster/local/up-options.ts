/** The flags of `gantry up`. */
import type { ApiServerOptions } from '../api-server-settings.ts';
import type { Driver } from '../host/driver.ts';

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
