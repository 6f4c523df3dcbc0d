/** Lets the image registry on a node hand its newest images to the other replica, before a drain stops it. */
import { isReplicaKey, isReplicatedClaim } from '../../api/kinds/images/registry-names.ts';
import { PersistentVolumeClaim, Task } from '../../api/kinds/resources.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import { poll } from '../../lib/poll.ts';
import type { SpareWait } from '../volumes/shared-storage-health.ts';

/** A copy that keeps failing must not block a drain for ever. */
const maxWaitMs = 600_000;

const isRegistry = ({ metadata: { namespace, deletionTimestamp }, spec, status }: Task): boolean =>
  isReplicaKey({ namespace, name: spec.job }) &&
  spec.nodeName !== undefined &&
  deletionTimestamp === undefined &&
  (status.phase === 'Running' || status.phase === 'Pending');

/** `tasks` are those on the node. Does not wait if no other replica could receive the images. */
export async function waitForImageCopies(
  tasks: readonly Task[],
  { client, clock, signal, timeoutMs, onWait }: SpareWait,
): Promise<void> {
  const own = tasks.find((task) => isRegistry(task) && task.status.phase === 'Running');
  if (!own) return;
  const { namespace } = own.metadata;
  let hasReported = false;
  const isDone = async (isLast: boolean): Promise<boolean> => {
    const claim = await client
      .get(PersistentVolumeClaim, { namespace, name: own.spec.job! })
      .catch(undefinedIf('Forbidden', 'NotFound'));
    if (!claim || isReplicatedClaim(claim)) return true;
    const { items } = await client.list(Task, { namespace });
    if (items.filter(isRegistry).length < 2) return true;
    if (isLast) onWait(`some stored images are still only on node ${own.spec.nodeName}; run 'gantry doctor'`);
    else if (!hasReported) onWait('waiting until another node has all stored images');
    hasReported = true;
    return false;
  };
  await poll(isDone, { clock, signal, intervalMs: 500, timeoutMs: Math.min(timeoutMs, maxWaitMs) });
}
