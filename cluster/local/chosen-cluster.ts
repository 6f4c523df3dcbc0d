/** Which local cluster a command means: by its name, by its context, or by what there is. */

import { ApiError } from '../../api/meta/api-error.ts';
import { readKubeconfig } from '../../client/access/kubeconfig.ts';
import { clusterNames, defaultClusterName } from '../cluster-names.ts';
import { localClusters } from './cluster-home.ts';

/** Flags of all commands. */
export interface ClusterChoice {
  name?: string;
  context?: string;
}

export interface ChoiceEnvironment {
  home: string;
  gantryHome?: string;
  kubeconfigs: readonly string[];
}

/** For a cluster that may be new. */
export async function clusterToStart(choice: ClusterChoice, environment: ChoiceEnvironment): Promise<string> {
  return (await clusterGiven(choice, environment)) ?? defaultClusterName;
}

/** Without a choice: the default one, else that of the current context, else the only one. */
export async function clusterThere(choice: ClusterChoice, environment: ChoiceEnvironment): Promise<string> {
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
    throw new ApiError('BadRequest', '--name and --context both choose a cluster: give one of them');
  if (context === undefined) return name;
  const found = withContext(context, await clustersIn(environment), environment);
  if (found !== undefined) return found;
  throw new ApiError('NotFound', `context ${JSON.stringify(context)} is that of no local cluster here`);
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
