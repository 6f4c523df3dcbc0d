/**
 * Applies the access mode of a ReadWriteOnce or ReadWriteOncePod claim to a new data task, which mounts the claim's
 * volume by name. The task may only read the volume, and only on the node that has it mounted, if there is one.
 */
import { names } from '../../kinds/names.ts';
import { isUnpopulated } from '../../kinds/storage/data-source.ts';
import type { PersistentVolume } from '../../kinds/storage/persistent-volume.ts';
import type { PersistentVolumeClaim } from '../../kinds/storage/persistent-volume-claim.ts';
import { accessModeOf, isSingleNode } from '../../kinds/storage/volume-access.ts';
import { isDataTask, nodeThatMounts } from '../../kinds/storage/volume-names.ts';
import type { Task } from '../../kinds/tasks/task.ts';
import type { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import type { Call } from '../call.ts';
import { kindId, storeKey } from '../objects/keys.ts';
import { encodeObject } from '../objects/object-bytes.ts';
import { conflict } from '../objects/object-lifecycle.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import type { Guard, GuardedWrite } from '../writes/disruption-guard.ts';
import { dataTaskUsers, volumeUsers } from './volume-users.ts';

/** Returns the guard for creating a data task, or undefined for other objects. The guard throws ApiError Conflict. */
export function dataTaskGuard({ served, backend: { cache } }: Call, object: AnyObject): Guard | undefined {
  if (kindId(served.kind) !== kindId(names.Task) || !isDataTask(object)) return undefined;
  return async () => {
    await cache.waitUntilCurrent();
    return claimRewrites(object as Task, cache);
  };
}

/** Rewrites each claim as a bind does, so that a concurrent bind fails and then sees this task. */
function claimRewrites({ metadata, spec }: Task, cache: WatchCache): GuardedWrite {
  const write: GuardedWrite = { compares: [], operations: [] };
  for (const { persistentVolume: source } of spec.volumes ?? []) {
    const volume = source && cache.kind(names.PersistentVolume).get(source.name)?.parse<PersistentVolume>();
    // Skip an unpopulated volume, because no task can use its claim yet.
    if (!source || !volume || isUnpopulated(volume)) continue;
    const { namespace = '', name, uid } = volume.spec.claimRef ?? {};
    const cached = cache.kind(names.PersistentVolumeClaim).get(`${namespace}/${name}`);
    const claim = cached?.parse<PersistentVolumeClaim>();
    if (!cached || !claim || claim.metadata.uid !== uid || !isSingleNode(accessModeOf(claim))) continue;
    const refusal = (why: string): ApiError =>
      conflict(names.Task, metadata.name, `volume ${source.name} is ${accessModeOf(claim)}${why}`);
    if (!source.readOnly && !source.pointInTime) throw refusal(', so a data task may only read it');
    if (nodeThatMounts(volume) !== undefined) continue;
    if (spec.nodeName === undefined) throw refusal(', so a data task must set spec.nodeName');
    const users = [...volumeUsers(cache, namespace, source.name), ...dataTaskUsers(cache, source.name)];
    const other = users.find(({ node }) => node !== spec.nodeName);
    if (other) throw refusal(` and in use on node ${other.node} by task ${other.task}`);
    const key = storeKey(names.PersistentVolumeClaim, cached.key);
    write.compares.push({ key, modRevision: cached.revision });
    write.operations.push({ type: 'put', key, value: encodeObject(names.PersistentVolumeClaim, claim) });
  }
  return write;
}
