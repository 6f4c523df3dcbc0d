/** Entry points of `gantry up`, `down` and `status`. Each finds the local cluster that its flags select. */
import { dirname, resolve } from 'node:path';
import { hasReason } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { tryOrUndefined } from '../../lib/errors.ts';
import { type Caller, homesOf } from '../caller.ts';
import { defaultClusterName } from '../cluster-names.ts';
import { showControlPlane } from '../control-plane-status.ts';
import { packageRoot } from '../host/package-root.ts';
import { ReservedPorts } from '../host/ports.ts';
import { withUsualUmask } from '../host/umask.ts';
import { showLogTail } from '../readiness.ts';
import { type ClusterHome, clusterHome, localClusters } from './cluster-home.ts';
import { type DownOptions, down as downCluster } from './down.ts';
import {
  type ChoiceEnvironment,
  type ClusterChoice,
  clusterToStart,
  existingClusterName,
} from './select-cluster.ts';
import { status as clusterStatus } from './status.ts';
import type { ObjectCommands, UpOptions } from './up-options.ts';

export async function up(
  flags: Omit<UpOptions, 'name'> & ClusterChoice,
  caller: Caller,
  commands: ObjectCommands,
): Promise<number> {
  const { clock, io: output } = caller;
  const name = await clusterToStart(flags, choiceEnvironment(caller));
  const home = homeOf(name, caller);
  const kubeconfigFile = resolve(caller.kubeconfigFiles[0] ?? '');
  // Import lazily, so that `gantry down` and `gantry status` do not load the dependencies of up.ts.
  const { up: upCluster } = await import('./up.ts');
  const ports = new ReservedPorts();
  try {
    return await withUsualUmask(() =>
      upCluster(
        { ...flags, name },
        { home, clock, output, root: packageRoot, kubeconfigFile, ports, env: caller.env, commands },
      ),
    );
  } catch (error) {
    showLogTail(error, output);
    throw error;
  } finally {
    ports.release();
  }
}

export async function down(
  flags: Omit<DownOptions, 'name'> & ClusterChoice,
  caller: Caller,
): Promise<number> {
  const home = await existingHome(flags, caller);
  return downCluster({ ...flags, name: home.name }, { home, clock: caller.clock, output: caller.io });
}

/**
 * Prints the status of a local cluster. If there is no local cluster, or `--context` selects a cluster that
 * is not local, prints only control plane health. In that case, `connect` provides the client for the
 * cluster.
 */
export async function status(
  choice: ClusterChoice,
  caller: Caller,
  connect: () => Promise<Client>,
): Promise<number> {
  const { clock, io: output } = caller;
  const home = await existingHome(choice, caller).catch((error: unknown) => {
    if (choice.context === undefined || !hasReason(error, 'NotFound')) throw error;
    return undefined;
  });
  if (!home) return (await showControlPlane(await connect(), clock, output)) ? 0 : 1;
  return clusterStatus({ home, clock, output, ...(choice.name === undefined ? { connect } : {}) });
}

/**
 * Returns the directories of the selected local cluster. Throws ApiError NotFound if `--context` does not
 * belong to a local cluster.
 */
export async function existingHome(choice: ClusterChoice, caller: Caller): Promise<ClusterHome> {
  return homeOf(await existingClusterName(choice, choiceEnvironment(caller)), caller);
}

export async function allHomes(caller: Caller): Promise<ClusterHome[]> {
  const names = await localClusters(dirname(homeOf(defaultClusterName, caller).directory));
  // A copy of a cluster's directory can have a name that no cluster may have.
  return names.flatMap((name) => tryOrUndefined(() => homeOf(name, caller)) ?? []);
}

function homeOf(name: string, caller: Caller): ClusterHome {
  return clusterHome(name, { ...homesOf(caller), isRoot: process.getuid?.() === 0 });
}

function choiceEnvironment(caller: Caller): ChoiceEnvironment {
  return { ...homesOf(caller), kubeconfigs: caller.kubeconfigFiles };
}
