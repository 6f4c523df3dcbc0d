/**
 * Determines which local cluster a command refers to: from `--name`, from `--context`, or from the clusters
 * that exist.
 */

import { ApiError } from '../../api/meta/api-error.ts';
import { readKubeconfig } from '../../client/access/kubeconfig.ts';
import { clusterNames, defaultClusterName } from '../cluster-names.ts';
import { localClusters } from './cluster-home.ts';

/** The flags that select a local cluster. */
export interface ClusterChoice {
  name?: string;
  context?: string;
}

export interface ChoiceEnvironment {
  home: string;
  gantryHome?: string;
  kubeconfigs: readonly string[];
}

/** Returns the name of the cluster that `gantry up` should start. The cluster need not exist yet. */
export async function clusterToStart(choice: ClusterChoice, environment: ChoiceEnvironment): Promise<string> {
  return (await clusterGiven(choice, environment)) ?? defaultClusterName;
}

/**
 * Returns the name of the existing local cluster that a command acts on. If no flag selects a cluster, uses
 * the first of these that exists:
 * - The default cluster.
 * - The cluster of the current kubeconfig context.
 * - The only local cluster, if there is exactly one.
 */
export async function existingClusterName(
  choice: ClusterChoice,
  environment: ChoiceEnvironment,
): Promise<string> {
  const given = await clusterGiven(choice, environment);
  if (given !== undefined) return given;
  const there = await clustersIn(environment);
  if (there.includes(defaultClusterName)) return defaultClusterName;
  const { 'current-context': current } = await readKubeconfig(environment.kubeconfigs);
  const [only, ...others] = there;
  return (
    withContext(current, there, environment) ?? (others.length === 0 ? only : undefined) ?? defaultClusterName
  );
}

async function clusterGiven(
  { name, context }: ClusterChoice,
  environment: ChoiceEnvironment,
): Promise<string | undefined> {
  if (name !== undefined && context !== undefined)
    throw new ApiError('BadRequest', '--name and --context both select a cluster; specify only one');
  if (context === undefined) return name;
  const found = withContext(context, await clustersIn(environment), environment);
  if (found !== undefined) return found;
  throw new ApiError(
    'NotFound',
    `context ${JSON.stringify(context)} does not belong to a local cluster on this machine`,
  );
}

function withContext(
  context: string | undefined,
  names: readonly string[],
  environment: ChoiceEnvironment,
): string | undefined {
  return names.find((name) => clusterNames(name, environment).contextName === context);
}

function clustersIn(environment: ChoiceEnvironment): Promise<string[]> {
  return localClusters(clusterNames('.', environment).directory);
}
