/**
 * Implements `gantry down`, which stops a local cluster. It removes the cluster's processes, containers,
 * mounts, cgroups, network namespaces and kubeconfig context. It also deletes the store, unless `--keep-data`
 * is set. Persistent volume data is deleted only on request (retained-volumes.ts).
 *
 * The command removes only resources that are listed in the cluster's state files. It terminates a process
 * only if both the PID and the start time match the saved values.
 */

import { rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ApiError } from '../../api/meta/api-error.ts';
import { removeContext } from '../../client/access/kubeconfig-file.ts';
import { allDone } from '../../lib/all-done.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { removeIfEmpty } from '../../nodeagent/cgroup/cgroup-files.ts';
import { trimLayerCache } from '../../nodeagent/images/layer-cache.ts';
import { holdsSharedData } from '../../nodeagent/volumes/stored-volumes.ts';
import type { Output } from '../output.ts';
import { Steps } from '../steps.ts';
import { stopComponents } from '../supervisor-control.ts';
import { closeFirewall } from './bridge-firewall.ts';
import {
  type ClusterHome,
  type ClusterRecord,
  noSuchCluster,
  readRecord,
  refuseOtherUser,
} from './cluster-home.ts';
import { runStep } from './cluster-steps.ts';
import { withClusterLock } from './machine-lock.ts';
import { removeBridge, removeNamespace } from './network.ts';
import { gatewayNamespace } from './outbound/gateway.ts';
import { clusterVolumes, refuseEncrypted } from './retained-volumes.ts';
import { ensureNamespaces, removeNamespaces } from './rootless/namespaces.ts';

export interface DownOptions {
  name: string;
  /** Whether to keep the cluster's store, logs and images for the next `gantry up`. */
  keepData?: boolean;
  /** Delete the data of persistent volumes too. */
  deleteVolumes?: boolean;
}

export interface ClusterContext {
  home: ClusterHome;
  clock: Clock;
  output: Output;
}

/**
 * Removes the local cluster. Holds a machine-wide lock during the removal, so that a concurrent `gantry up`
 * cannot create resources that the removal misses.
 */
export function down(options: DownOptions, context: ClusterContext): Promise<number> {
  return withClusterLock(context.home, context.clock, () => removeCluster(options, context));
}

async function removeCluster(
  { keepData = false, deleteVolumes = false }: DownOptions,
  { home, clock, output }: ClusterContext,
): Promise<number> {
  if (keepData && deleteVolumes)
    throw new ApiError(
      'BadRequest',
      '--keep-data and --delete-volumes are mutually exclusive; specify only one',
    );
  const record = await readRecord(home);
  if (!record) {
    output.out(`${await noSuchCluster(home)}; there is nothing to remove\n`);
    return 0;
  }
  refuseOtherUser(home, record);
  const toKeep = keepData || deleteVolumes ? [] : await clusterVolumes(home);
  refuseEncrypted(toKeep);
  if (toKeep.some(holdsSharedData))
    throw new ApiError(
      'Conflict',
      "shared volumes cannot be read without their cluster; pass --keep-data to keep the cluster, or copy out what you need with 'gantry cp' and pass --delete-volumes",
    );
  const steps = new Steps(4, output, clock);
  await steps.run('stop the components', async (note) => note(await stopComponents(home, clock)));
  await steps.run('remove containers', async () => {
    const keepsData = keepData || (!deleteVolumes && (await clusterVolumes(home)).length > 0);
    if (record.rootless) await ensureNamespaces(home);
    await runStep(keepsData ? 'stopContainers' : 'killContainers', home, record);
  });
  await steps.run('remove the network', () => removeNetwork(home, record));
  const kept = await steps.run(keepData ? 'keep the data' : 'remove the data', async (note) => {
    for (const file of record.kubeconfigs ?? [])
      await removeContext(file, home.contextName).catch((error: unknown) =>
        output.err(
          `warning: cannot remove the context ${home.contextName} from ${file}: ${messageOf(error)}\n`,
        ),
      );
    await rm(home.runDirectory, { recursive: true, force: true });
    await removeIfEmpty(dirname(home.runDirectory));
    await rm(home.partsFile, { force: true });
    const volumes = keepData || deleteVolumes ? '' : await runStep('keepVolumes', home, record);
    if (!keepData && record.rootless) await runStep('removeNodeFiles', home, record);
    await removeNamespaces(home, clock);
    if (!keepData) await rm(home.directory, { recursive: true, force: true });
    await trimLayerCache(home.layerCache, clock.now());
    note(home.directory);
    return volumes;
  });
  if (kept !== '') output.out(kept);
  return 0;
}

/** The network of a rootless cluster disappears with its namespaces. */
async function removeNetwork(home: ClusterHome, record: ClusterRecord): Promise<void> {
  const { nodes, bridge, rootless } = record;
  if (!bridge || rootless) return;
  const namespaces = [
    gatewayNamespace(home),
    ...nodes.flatMap(({ networkNamespace }) => networkNamespace ?? []),
  ];
  await allDone([...namespaces.map(removeNamespace), closeFirewall(record)]);
  await removeBridge(bridge);
}
