/**
 * Finds the tasks that use a volume which several nodes can mount. A task is a user from the moment it is bound
 * until it has terminated or is gone, which is as long as it holds its node's resources.
 *
 * The answer comes from the watch cache. That is safe because every bind of a single-node claim rewrites the
 * claim, and so does the creation of a data task. One that the cache has missed makes the transaction fail
 * (docs/design/0069).
 */
import { names, systemNamespace } from '../../kinds/names.ts';
import { dataTaskVolumes } from '../../kinds/storage/volume-names.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { holdsAllocation } from '../writes/allocation.ts';

export interface VolumeUser {
  /** The task's `namespace/name`. */
  task: string;
  node: string;
}

/** Returns the tasks of the namespace that use the volume through a claim. */
export function volumeUsers(cache: WatchCache, namespace: string, volume: string): VolumeUser[] {
  return usersAmong(cache.kind(names.Task).list({ namespace }), volume, ({ spec }) =>
    Object.values(spec.claimVolumes ?? {}).map(({ volumeName }) => volumeName),
  );
}

/** Returns the data tasks that mount the volume by name. */
export function dataTaskUsers(cache: WatchCache, volume: string): VolumeUser[] {
  return usersAmong(cache.kind(names.Task).list({ namespace: systemNamespace }), volume, dataTaskVolumes);
}

function usersAmong(
  tasks: Iterable<CachedObject>,
  volume: string,
  volumesOf: (task: Task) => string[],
): VolumeUser[] {
  const users: VolumeUser[] = [];
  for (const cached of tasks) {
    if (!cached.bytes.includes(`"${volume}"`)) continue;
    const task = cached.parse<Task>();
    const { nodeName } = task.spec;
    if (volumesOf(task).includes(volume) && holdsAllocation(nodeName, task.status.phase))
      users.push({ task: cached.key, node: nodeName });
  }
  return users;
}
