/**
 * Tears down a node by removing every container, mount and cgroup that its agent left behind. The agent must
 * have exited first. The teardown is idempotent. The agent's on-disk task records are retained and marked as
 * stopped, so that a later agent can resume from them.
 */

import { access, constants } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { systemClock } from '../lib/clock.ts';
import { silentLogger } from '../lib/logger.ts';
import { poll } from '../lib/poll.ts';
import { succeeds } from '../lib/succeeds.ts';
import { BuilderProfile } from './builds/apparmor-profile.ts';
import { buildCgroupOf } from './cgroup/build-cgroup.ts';
import { detectCgroups } from './cgroup/cgroups.ts';
import { fenceDirectory } from './fence/fence.ts';
import { endGuard } from './fence/guard.ts';
import { withdrawLogs } from './logs/pod-logs.ts';
import { removeNodeNetwork } from './network/remove-network.ts';
import { unmountTaskNetworks } from './network/task-networks.ts';
import { isRootless } from './rootless.ts';
import { knownContainerd } from './runtime/cri/containerd-files.ts';
import { OciRuntime } from './runtime/oci/oci-runtime.ts';
import type { Runtime } from './runtime/runtime.ts';
import { UnconfinedRuntime } from './runtime/unconfined-runtime.ts';
import { TaskRecords } from './task/task-records.ts';
import { abortCephMounts } from './volumes/cephfs-clients.ts';
import { removeStrayDirectories, unmountBelow, volumeDirectoryIn } from './volumes/task-directory.ts';
import { removeMountPoints } from './volumes/volume-uses.ts';

export interface NodeRemains {
  rootDirectory: string;
  runDirectory: string;
  /** The parent cgroup of the node's tasks: `/gantry/<cluster>/<node>`. */
  cgroupParent: string;
  /**
   * How long containers get to exit after SIGTERM. Defaults to 0, because a graceful exit is pointless when
   * the containers' data is deleted along with them.
   */
  graceMs?: number;
}

export async function destroyNode({
  rootDirectory,
  runDirectory,
  cgroupParent,
  graceMs = 0,
}: NodeRemains): Promise<void> {
  const options = { rootDirectory, runDirectory, logger: silentLogger };
  await destroyEngine({ rootDirectory, runDirectory, graceMs });
  for (const runtime of [new OciRuntime(options), new UnconfinedRuntime(options)])
    await deleteAll(runtime, { rootDirectory, graceMs });
  await recordStop(rootDirectory);
  await new BuilderProfile(runDirectory).remove();
  await withdrawLogs(join(rootDirectory, 'logs'));
  await endGuard(fenceDirectory(runDirectory));
  await removeNodeNetwork(runDirectory);
  await unmountTaskNetworks(runDirectory);
  await removeStrayDirectories(volumeDirectoryIn(rootDirectory), new Set());
  await removeMountPoints(rootDirectory);
  // Unmount anything else that a killed agent left mounted, for example during its startup.
  await unmountBelow(rootDirectory);
  await removeCgroup(buildCgroupOf(cgroupParent));
  await removeCgroup(cgroupParent);
}

/**
 * Kills the processes in a cgroup, and then removes the cgroup and its descendants from every hierarchy. Also
 * removes the parent cgroup if it is now empty.
 */
export async function removeCgroup(path: string): Promise<void> {
  const cgroups = await detectCgroups();
  if (!cgroups || process.getuid?.() !== 0) return;
  // A cgroup that a rootless node cannot write to belongs to another cluster of the same name.
  if (!isRootless || (await succeeds(access(cgroups.directory(path), constants.W_OK)))) {
    await cgroups.killAll(path);
    await cgroups.remove(path);
  }
  const parent = dirname(path);
  if (parent !== '/') await cgroups.removeIfEmpty(parent);
}

/** Deletes the containers of the node's own containerd instance, and then stops containerd. */
async function destroyEngine({
  graceMs,
  ...place
}: Required<Pick<NodeRemains, 'rootDirectory' | 'runDirectory' | 'graceMs'>>): Promise<void> {
  const cgroups = await detectCgroups();
  if (!cgroups || !knownContainerd(place)) return;
  const { CriRuntime } = await import('./runtime/cri/cri-runtime.ts');
  const runtime = new CriRuntime({ ...place, imageDirectory: '', cgroups, logger: silentLogger });
  await deleteAll(runtime, { rootDirectory: place.rootDirectory, graceMs });
  await runtime.end();
}

async function recordStop(rootDirectory: string): Promise<void> {
  const records = new TaskRecords(rootDirectory, silentLogger);
  const lost = {
    reason: 'StoppedWithCluster',
    message: 'the container was stopped because the cluster was stopped',
  } as const;
  // An unreadable record must not keep the containers running.
  for (const record of await records.load().catch(() => []))
    if (!record.cleaned) await records.save({ ...record, lost });
}

async function deleteAll(
  runtime: Runtime,
  { rootDirectory, graceMs }: { rootDirectory: string; graceMs: number },
): Promise<void> {
  const cids = await runtime.list();
  if (graceMs > 0) await terminateGracefully(runtime, cids, graceMs);
  await abortCephMounts(rootDirectory);
  await Promise.all(cids.map((cid) => runtime.delete(cid)));
  await runtime.close();
}

async function terminateGracefully(
  runtime: Runtime,
  cids: readonly string[],
  graceMs: number,
): Promise<void> {
  const isRunning = async (cid: string): Promise<boolean> => (await runtime.state(cid)).status === 'running';
  const running = async (): Promise<string[]> => {
    const found = await Promise.all(cids.map(isRunning));
    return cids.filter((_cid, index) => found[index]);
  };
  await Promise.all((await running()).map((cid) => runtime.signal(cid, 'TERM')));
  await poll(async () => (await running()).length === 0, {
    clock: systemClock,
    intervalMs: 100,
    timeoutMs: graceMs,
  });
}
