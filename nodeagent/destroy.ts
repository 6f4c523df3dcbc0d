/**
 * The end of a node: every container, mount and cgroup its agent has left, removed. The agent must have
 * ended before. Repeatable. The records of its tasks stay, and say so: an agent may go on with them.
 */
import { dirname } from 'node:path';
import { sleep, systemClock } from '../lib/clock.ts';
import { silentLogger } from '../lib/logger.ts';
import { detectCgroups } from './cgroup/cgroups.ts';
import { fenceDirectory } from './fence/fence.ts';
import { endGuard } from './fence/guard.ts';
import { removeNodeNetwork } from './network/remove-network.ts';
import { unmountTaskNetworks } from './network/task-networks.ts';
import { knownContainerd } from './runtime/cri/containerd-files.ts';
import { OciRuntime } from './runtime/oci/oci-runtime.ts';
import type { Runtime } from './runtime/runtime.ts';
import { UnconfinedRuntime } from './runtime/unconfined-runtime.ts';
import { TaskRecords } from './task/task-records.ts';
import { removeStrayDirectories, unmountBelow, volumeDirectoryIn } from './volumes/task-directory.ts';

export interface NodeRemains {
  rootDirectory: string;
  runDirectory: string;
  /** `/gantry/<cluster>/<node>`. */
  cgroupParent: string;
  /** What containers have to end by themselves. Default: nothing, as their data go with them. */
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
    await deleteAll(runtime, graceMs);
  await recordStop(rootDirectory);
  await endGuard(fenceDirectory(runDirectory));
  await removeNodeNetwork(runDirectory);
  await unmountTaskNetworks(runDirectory);
  await removeStrayDirectories(volumeDirectoryIn(rootDirectory), new Set());
  // Whatever else an agent that was killed has left mounted, on its way up for instance.
  await unmountBelow(rootDirectory);
  await removeCgroup(cgroupParent);
}

/**
 * Ends what is left in the group, and removes it with all below it from every hierarchy; its parent too, when
 * nothing else is in that.
 */
export async function removeCgroup(path: string): Promise<void> {
  const cgroups = await detectCgroups();
  if (!cgroups || process.getuid?.() !== 0) return;
  await cgroups.killAll(path);
  await cgroups.remove(path);
  const parent = dirname(path);
  if (parent !== '/') await cgroups.removeIfEmpty(parent);
}

/** Containers of the node's own engine, and then that. */
async function destroyEngine({
  graceMs,
  ...place
}: Required<Pick<NodeRemains, 'rootDirectory' | 'runDirectory' | 'graceMs'>>): Promise<void> {
  const cgroups = await detectCgroups();
  if (!cgroups || !knownContainerd(place)) return;
  const { CriRuntime } = await import('./runtime/cri/cri-runtime.ts');
  const runtime = new CriRuntime({ ...place, imageDirectory: '', cgroups, logger: silentLogger });
  await deleteAll(runtime, graceMs);
  await runtime.end();
}

async function recordStop(rootDirectory: string): Promise<void> {
  const records = new TaskRecords(rootDirectory, silentLogger);
  const lost = { reason: 'StoppedWithCluster', message: 'stopped with the cluster' } as const;
  for (const record of await records.load()) if (!record.cleaned) await records.save({ ...record, lost });
}

async function deleteAll(runtime: Runtime, graceMs: number): Promise<void> {
  const cids = await runtime.list();
  if (graceMs > 0) await letEnd(runtime, cids, graceMs);
  await Promise.all(cids.map((cid) => runtime.delete(cid)));
  await runtime.close();
}

async function letEnd(runtime: Runtime, cids: readonly string[], graceMs: number): Promise<void> {
  const untilMs = systemClock.monotonicMs() + graceMs;
  const isRunning = async (cid: string): Promise<boolean> => (await runtime.state(cid)).status === 'running';
  const running = async (): Promise<string[]> => {
    const found = await Promise.all(cids.map(isRunning));
    return cids.filter((_cid, index) => found[index]);
  };
  await Promise.all((await running()).map((cid) => runtime.signal(cid, 'TERM')));
  while (systemClock.monotonicMs() < untilMs && (await running()).length > 0) await sleep(systemClock, 100);
}
