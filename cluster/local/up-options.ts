/** The flags of `gantry up`. */
import type { ApiServerOptions } from '../api-server-settings.ts';
import type { Driver } from '../host/driver.ts';

export interface UpOptions extends ApiServerOptions {
  /** The kubeconfig file to merge the cluster's context into. Defaults to the file that kubectl uses. */
  kubeconfig?: string;
  /** Manifests to apply once the cluster is up. */
  filename?: string[];
  name: string;
  nodes?: string;
  /** The number of simulated nodes. If set, `nodes` defaults to 0. */
  sim?: string;
  /** The number of etcd members to run. `true` means one member. */
  etcd?: boolean | string;
  /** The URL of an existing etcd cluster: `etcd://host:port,…`. */
  store?: string;
  /** How long to wait for the nodes and the applied jobs to become ready, such as `60s` or `2m`. */
  timeout?: string;
  driver?: Driver;
  port?: string;
  /**
   * The schedulers to run, as `name=profile` pairs. A profile is a scheduler configuration: a built-in one
   * such as `spread`, or a YAML file. The name `default-scheduler` reconfigures the default scheduler. Any
   * other name starts an additional scheduler.
   */
  scheduler?: string[];
  /** Extra flags for every node agent, without the leading dashes, such as `cpu-policy=static`. */
  agentFlag?: string[];
  /** The controllers to run, such as `*,-deployment`. */
  controllers?: string;
  /** Host directories that tasks can access, as `directory` or `directory:rw`. */
  mount?: string[];
  /** The port of the Mesos scheduler API. `true` picks a free port. */
  mesos?: boolean | string;
  /** Whether Prometheus and Alertmanager run as jobs. */
  monitoring?: boolean;
  /** Whether nodes and tasks have no route beyond this machine. A string is the flag's value, such as `false`. */
  offline?: boolean | string;
}

/** The CLI commands that `gantry up -f` runs against the new cluster. */
export interface ObjectCommands {
  /** Runs `gantry apply`. Returns the names of the objects, or prints the errors and returns undefined. */
  apply(kubeconfig: string, files: string[]): Promise<string[] | undefined>;
  /** Runs `gantry get -o wide`, which prints its tables. */
  get(kubeconfig: string, types: string): Promise<void>;
}
