/**
 * Implements `gantry leave`, which removes this machine from its cluster and deletes Gantry's state from it.
 * machine.json is deleted last, so running the command again resumes an interrupted run. Persistent volume
 * data is deleted only with `--delete-volumes`.
 */

import { readdir, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { systemNamespace } from '../../api/kinds/names.ts';
import { Node, Secret } from '../../api/kinds/resources.ts';
import { volumeNameOfKey } from '../../api/kinds/storage/encrypted-volume.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { loadClusterConfig } from '../../client/access/kubeconfig.ts';
import { removeContext } from '../../client/access/kubeconfig-file.ts';
import { connect } from '../../client/http-client.ts';
import { objectPath } from '../../client/resource-path.ts';
import { messageOf } from '../../lib/errors.ts';
import { parseDuration } from '../../lib/terminal/age.ts';
import { destroyNode } from '../../nodeagent/destroy.ts';
import { releasesIn } from '../../nodeagent/release-requests.ts';
import {
  holdsSharedData,
  isEncrypted,
  persistentDirectoryIn,
  recordDirectoryIn,
  type StoredVolume,
  storedVolumes,
  volumeLines,
  volumesOfStoppedNode,
} from '../../nodeagent/volumes/stored-volumes.ts';
import { removeFiles, removeTaskDirectory } from '../../nodeagent/volumes/task-directory.ts';
import { outboundFile } from '../host/outbound-settings.ts';
import { Steps } from '../steps.ts';
import { stopComponents } from '../supervisor-control.ts';
import { removeDevice } from '../wireguard/device.ts';
import { meshFiles } from '../wireguard/own-peer.ts';
import { removeEtcdFilter } from './etcd-filter.ts';
import { asAdmin, leaveStore, otherMembers } from './leave-store.ts';
import type { MachineContext } from './machine-context.ts';
import type { DirectoryFlags } from './machine-home.ts';
import { kubeconfigIn, type MachineHome, type MachineRecord, meshOf, readMachine } from './machine-home.ts';
import { readSavedMembers } from './saved-members.ts';
import { removeUnit, usesSystemd } from './start-supervisor.ts';
import { shutDownTasks } from './task-shutdown.ts';

const deadlineMs = 5000;
/**
 * How long containers get to shut down cleanly when the machine leaves the cluster, so that they can finish
 * writing to their volumes. If there is no volume data to keep, containers are killed immediately instead.
 */
const containerGraceMs = 5000;
const readingImages =
  "To read an image, run 'mount -o loop,ro IMAGE /mnt'; the files are then in /mnt/data.\n";
const keptKeys = 'An encrypted image can be read only with its key, which stays in the cluster.\n';
const ownKubeconfig = /^(admin|controllers|scheduler|node)\.kubeconfig(\.\w+\.tmp)?$/;

export interface LeaveFlags extends DirectoryFlags {
  /** How long to wait for the node's tasks to terminate. */
  timeout: string;
  /**
   * Whether to leave even if this machine is the cluster's only server. In that case, leaving destroys the
   * cluster. This flag implies `keepVolumes`, unless `deleteVolumes` is set.
   */
  force?: boolean;
  /** Leave the cluster even if the machine holds volume data. The data stays on the machine's disk. */
  keepVolumes?: boolean;
  /** Whether to delete the data of this machine's volumes when the machine leaves the cluster. */
  deleteVolumes?: boolean;
}

export async function leaveCluster(flags: LeaveFlags, context: MachineContext): Promise<number> {
  const { home, clock, output } = context;
  if (flags.keepVolumes && flags.deleteVolumes)
    throw new ApiError(
      'BadRequest',
      '--keep-volumes and --delete-volumes are mutually exclusive; specify only one',
    );
  const machine = await readMachine(home);
  const volumes = await storedVolumes(home.nodeRoot);
  if (!machine) {
    output.out(`this machine is not part of a cluster: ${home.recordFile} does not exist\n`);
    if (volumes.length > 0 && flags.deleteVolumes) {
      for (const directory of volumeDirectories(home)) await removeTaskDirectory(directory);
      for (const directory of [home.nodeRoot, home.data]) await rmdir(directory).catch(() => undefined);
      output.out(`The data of these volumes was deleted:\n${volumeLines(volumes)}`);
    }
    return 0;
  }
  const timeoutMs = parseDuration(flags.timeout, '--timeout');
  const reported = await otherMembers(home, machine).catch((error: unknown) => {
    if (!flags.force) throw error;
    return undefined;
  });
  const others = reported ?? [];
  if (machine.server && others.length === 0 && !flags.force)
    throw new ApiError(
      'Conflict',
      `this machine is the only server of cluster ${machine.cluster}, so leaving destroys the cluster and deletes its data; pass --force to proceed`,
    );
  // A server that is only cut off from the others leaves the keys in their stores.
  const otherStores = reported ?? (await readSavedMembers(home))?.peers ?? [];
  if (machine.server && otherStores.length === 0 && !flags.deleteVolumes)
    await refuseToDeleteKeys(home, volumes);
  const isDecided = flags.force || flags.keepVolumes || flags.deleteVolumes;
  if (!isDecided && volumes.some(holdsSharedData))
    throw new ApiError(
      'Conflict',
      `this machine holds this data:\n${volumeLines(volumes)}first run 'gantry remove node/${machine.name}', which waits until shared storage has enough other copies; then pass --keep-volumes to leave the data on this disk, or --delete-volumes to delete it`,
    );
  if (!isDecided && volumes.length > 0)
    throw new ApiError(
      'Conflict',
      `this machine holds the only copy of these volumes, and their claims become Lost when it leaves:\n${volumeLines(volumes)}pass --keep-volumes to leave the data on this disk, or --delete-volumes to delete it; the claims become Lost either way`,
    );
  const steps = new Steps(3, output, clock);
  await steps.run('leave the cluster', async (note) => {
    const ends = machine.server && others.length === 0;
    note(
      ends
        ? 'destroying the cluster, because this is its last server'
        : await removeOwnNode(machine, timeoutMs, context),
    );
    if (others.length > 0) await leaveStore(machine, others, context);
  });
  await steps.run("stop Gantry's processes and containers", async (note) => {
    if (usesSystemd(home)) await removeUnit();
    note(await stopComponents(home, clock));
    if (context.isRoot && machine.server) await removeEtcdFilter();
    const places = {
      rootDirectory: home.nodeRoot,
      runDirectory: home.nodeRun,
      isOnMachineNetwork: context.isRoot,
    };
    const graceMs = volumes.length > 0 && !flags.deleteVolumes ? containerGraceMs : 0;
    await destroyNode({ ...places, graceMs, cgroupParent: `/gantry/${machine.name}` });
    if (meshOf(machine)) await removeDevice();
  });
  // List the volumes again, because the tasks may have written data to them between the first listing and the
  // time the tasks stopped.
  const kept = flags.deleteVolumes ? [] : await volumesOfStoppedNode(home.nodeRoot);
  await steps.run('remove the data', async (note) => {
    for (const file of machine.kubeconfigs ?? [])
      await removeContext(file, context.contextOf(machine.cluster));
    await removeMachineFiles(home, { keepsVolumes: kept.length > 0 });
    note(`${home.config}, ${home.data}`);
  });
  if (kept.length > 0)
    output.out(
      `The data of these volumes was kept:\n${volumeLines(kept)}To use it again, join this machine to the same cluster with --node-name ${machine.name}.\n${kept.some((one) => one.image && !isEncrypted(one)) ? readingImages : ''}${kept.some(isEncrypted) ? keptKeys : ''}To delete it, run this command again with --delete-volumes.\n`,
    );
  return 0;
}

/**
 * Throws if the store, which the last server deletes, holds the keys of encrypted volumes on any machine. If the API
 * server does not answer, only this machine's volumes are known.
 */
async function refuseToDeleteKeys(home: MachineHome, own: readonly StoredVolume[]): Promise<void> {
  const elsewhere = await volumesWithKeys(home).catch(() => []);
  const names = [...new Set([...own.filter(isEncrypted).map(({ name }) => name), ...elsewhere])];
  if (names.length === 0) return;
  throw new ApiError(
    'Conflict',
    `destroying the cluster deletes the keys of these encrypted volumes, so their data cannot be kept:\n${names.map((name) => `  ${name}\n`).join('')}back up what you need, then delete these volumes and their keys, or pass --delete-volumes`,
  );
}

async function volumesWithKeys(home: MachineHome): Promise<string[]> {
  const { items } = await asAdmin(home, (client) => client.list(Secret, { namespace: systemNamespace }));
  return items.flatMap(({ metadata }) => volumeNameOfKey(metadata) ?? []);
}

/**
 * Terminates the node's tasks and removes the Node, using the node's own credentials. Returns a description
 * of the outcome for the user.
 */
async function removeOwnNode(
  machine: MachineRecord,
  timeoutMs: number,
  context: MachineContext,
): Promise<string> {
  const { home } = context;
  const { name } = machine;
  if (machine.server?.member?.isRemoved)
    return `this server was already removed from etcd; if the cluster still lists its Node, run 'gantry remove node/${name}' on another server, unless a replacement machine has joined under that name`;
  try {
    const client = connect(await loadClusterConfig([kubeconfigIn(home, 'node')]), { deadlineMs });
    try {
      await shutDownTasks(client, { name, timeoutMs }, context);
      await client.raw(objectPath(Node, { name }, 'removal'), { method: 'POST', body: {} });
      return `node ${name} is removed`;
    } finally {
      client.close();
    }
  } catch (error) {
    if (hasReason(error, 'Unauthorized', 'NotFound')) return `node ${name} was already removed`;
    return `${messageOf(error)}; run 'gantry remove node/${name}' later to remove the node from the cluster`;
  }
}

const volumeDirectories = ({ nodeRoot }: MachineHome): string[] => [
  persistentDirectoryIn(nodeRoot),
  recordDirectoryIn(nodeRoot),
];

async function removeMachineFiles(
  home: MachineHome,
  { keepsVolumes }: { keepsVolumes: boolean },
): Promise<void> {
  const ofNode = keepsVolumes
    ? (await readdir(home.nodeRoot))
        .map((name) => join(home.nodeRoot, name))
        .filter((path) => !volumeDirectories(home).includes(path))
    : [home.nodeRoot];
  // Find the kubeconfigs that Gantry wrote, in order to delete them. This deliberately includes temporary
  // files left by an interrupted write.
  const kubeconfigs = (await readdir(home.config)).filter((name) => ownKubeconfig.test(name));
  const own = [
    home.store,
    ...ofNode,
    releasesIn(home.data),
    home.logs,
    home.nodeRun,
    home.partsFile,
    home.pki,
    outboundFile(home),
    ...Object.values(meshFiles(home)),
  ];
  await Promise.all([...own, ...kubeconfigs.map((name) => join(home.config, name))].map(removeFiles));
  await removeFiles(home.recordFile);
  // Remove the directories only if they are empty, because the user may store other files there.
  for (const directory of [home.config, home.data, home.run]) await rmdir(directory).catch(() => undefined);
}
