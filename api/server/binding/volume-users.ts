/**
 * Finds the tasks that use a volume which several nodes can mount. A task is a user from the moment it is bound
 * until it has terminated or is gone, which is as long as it holds its node's resources.
 *
 * The answer comes from the watch cache. That is safe because every bind of a single-node claim rewrites the
 * claim: a bind that the cache has missed makes the transaction fail (docs/design/0069).
 */
import { names } from '../../kinds/names.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import { holdsAllocation } from '../writes/allocation.ts';

export interface VolumeUser {
  /** The task's `namespace/name`. */
  task: string;
  node: string;
}

/** Returns the tasks of the namespace that use the volume through a claim. */
export function volumeUsers(cache: WatchCache, namespace: string, volume: string): VolumeUser[] {
  const users: VolumeUser[] = [];
  for (const cached of cache.kind(names.Task).list({ namespace })) {
    if (!cached.bytes.includes(`"${volume}"`)) continue;
    const { spec, status } = cached.parse<Task>();
    const isNamed = Object.values(spec.claimVolumes ?? {}).some(({ volumeName }) => volumeName === volume);
    if (isNamed && holdsAllocation(spec.nodeName, status.phase))
      users.push({ task: cached.key, node: spec.nodeName });
  }
  return users;
}
