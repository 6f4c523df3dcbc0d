/**
 * Checks for name conflicts in the host resources that a local cluster uses: run directory, cgroup, bridge
 * and network namespaces. The names include a digest of the cluster's directory, so clusters with the same
 * name under different $GANTRY_HOMEs do not collide.
 *
 * Invariant: an existing resource that cluster.json does not list is never modified.
 */
import { existsSync } from 'node:fs';
import { ApiError } from '../../api/meta/api-error.ts';
import { detectCgroups } from '../../nodeagent/cgroup/cgroups.ts';
import { type ClusterHome, type ClusterRecord, clusterCgroup } from './cluster-home.ts';
import { hasLink, namespacePath } from './network.ts';

/**
 * Keeps a local cluster from taking over something on the host that is not its own. Throws ApiError Conflict
 * if the name of its bridge, cgroup, run directory or one of its network namespaces is already taken.
 */
export async function refuseTakenNames(
  home: ClusterHome,
  known: ClusterRecord | undefined,
  planned: ClusterRecord,
): Promise<void> {
  const own = new Set(known ? await pathsOf(home, known) : []);
  const taken = (await pathsOf(home, planned)).filter((path) => !own.has(path) && existsSync(path));
  const device = planned.bridge?.device;
  if (device !== undefined && device !== known?.bridge?.device && hasLink(device))
    taken.push(`the network interface ${device}`);
  if (taken.length === 0) return;
  throw new ApiError(
    'Conflict',
    `cluster ${home.name} needs ${taken.join(', ')}, which already exists but is not recorded in ${home.recordFile}. ` +
      `It may be left over from a cluster whose directory was removed without 'gantry down'. Remove it, or choose another --name`,
  );
}

async function pathsOf(home: ClusterHome, { nodes, rootless }: ClusterRecord): Promise<string[]> {
  if (rootless) return [home.runDirectory];
  const cgroups = await detectCgroups();
  const namespaces = nodes.flatMap(({ networkNamespace }) => networkNamespace ?? []);
  return [
    home.runDirectory,
    ...(cgroups ? [cgroups.directory(clusterCgroup(home))] : []),
    ...namespaces.map(namespacePath),
  ];
}
