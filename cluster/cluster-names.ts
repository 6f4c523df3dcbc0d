/**
 * Turns a local cluster's `--name` into:
 * - the directory that holds the cluster's state
 * - a unique ID for naming the cluster's cgroups and network namespaces, so that clusters on one host do not
 *   collide
 * - the name of the cluster's kubeconfig context
 */
import { createHash } from 'node:crypto';
import { join, resolve } from 'node:path';

/** The cluster name that `gantry up` uses without `--name`. */
export const defaultClusterName = 'dev';

export interface ClusterNames {
  /** The directory that holds all of the cluster's state. */
  directory: string;
  /**
   * The cluster name plus a hash of the cluster's directory: `<name>-<hash>`. The result is unique on this
   * machine, even if another $GANTRY_HOME has a cluster of the same name.
   */
  machineName: string;
  /**
   * The name of the cluster's kubeconfig context: `gantry-<name>`. If the cluster's directory is not under
   * ~/.gantry, a hash of the directory is appended: `gantry-<name>-<hash>`.
   */
  contextName: string;
}

export function clusterNames(
  name: string,
  { home, gantryHome }: { home: string; gantryHome?: string | undefined },
): ClusterNames {
  const defaultHome = join(home, '.gantry');
  const directory = resolve(gantryHome ?? defaultHome, name);
  const machineName = `${name}-${createHash('sha256').update(directory).digest('hex').slice(0, 6)}`;
  return {
    directory,
    machineName,
    contextName: `gantry-${directory === join(defaultHome, name) ? name : machineName}`,
  };
}

/**
 * Returns ` --name NAME`, for messages that suggest running `gantry up` or `gantry down`. Returns an empty
 * string for the default cluster, which needs no such flag.
 */
export function clusterNameFlag(name: string): string {
  return name === defaultClusterName ? '' : ` --name ${name}`;
}
