/** How local clusters are called: by the user (`--name`), on their machine, and in kubeconfigs. */
import { createHash } from 'node:crypto';
import { join, resolve } from 'node:path';

/** Of `gantry up` without a name. */
export const defaultClusterName = 'dev';

export interface ClusterNames {
  /** Where the cluster keeps everything. */
  directory: string;
  /** Its name on this machine, where clusters of other homes may be called the same: `<name>-<digest of the directory>`. */
  machineName: string;
  /** Its context in kubeconfigs: `gantry-<name>`, or `gantry-<machineName>` when it is not in the default home. */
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

/** What `up` and `down` need after them to mean this local cluster. */
export function clusterNameWords(name: string): string {
  return name === defaultClusterName ? '' : ` --name ${name}`;
}
