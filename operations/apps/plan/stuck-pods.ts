/**
 * A StatefulSet does not replace a pod that never became ready, even when its template is restored, as in Kubernetes.
 * An application promises the previous release, so it deletes that pod.
 */
import type { ApplicationStatus, Release } from '../../../api/kinds/applications/application-shapes.ts';
import { isKind } from '../../../api/kinds/health/related.ts';
import { annotatedWorkload } from '../../../api/kinds/pods/pod-owner.ts';
import { StatefulSet, Task } from '../../../api/kinds/resources.ts';
import { taskSelectorOf } from '../../../api/kinds/workloads/task-selector.ts';
import { undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { revisionLabel } from '../../../controllers/workloads/kubernetes/job-of.ts';
import { poll } from '../../../lib/poll.ts';
import type { AppAccess } from '../app-access.ts';

/** Returns whether the objects that a release finds are those of one that never became healthy. */
export function followsFailure({ releases = [] }: ApplicationStatus, { number }: Release): boolean {
  const before = releases.findLast((each) => each.number < number && each.phase !== 'Rejected');
  return before?.phase === 'Failed' || before?.phase === 'Superseded';
}

/**
 * Deletes the pods of the StatefulSets among `objects` that are not ready and that the rolling update has to replace.
 * Waits up to `timeoutMs` for the controller to observe each StatefulSet.
 */
export async function replaceStuckPods(
  { client, clock, signal, onProgress }: AppAccess,
  objects: readonly AnyObject[],
  timeoutMs = 10_000,
): Promise<void> {
  for (const { metadata } of objects.filter((object) => isKind(object, StatefulSet))) {
    const readObserved = async (): Promise<StatefulSet | 'gone' | false> => {
      const found = await client.get(StatefulSet, metadata).catch(undefinedIfNotFound);
      return found ? found.status.observedGeneration === found.metadata.generation && found : 'gone';
    };
    const set = await poll(readObserved, { clock, signal, intervalMs: 250, timeoutMs });
    if (!set || set === 'gone' || set.spec.updateStrategy.type !== 'RollingUpdate') continue;
    const scope = { namespace: metadata.namespace, labelSelector: taskSelectorOf({ ...set }) };
    for (const task of (await client.list(Task, scope)).items.filter((each) => isStuck(each, set))) {
      const { name, uid } = task.metadata;
      await client
        .delete(Task, task.metadata, { preconditions: { uid } })
        .catch(undefinedIf('NotFound', 'Conflict'));
      onProgress(`pod/${name} deleted, because it is not ready and has an outdated template`);
    }
  }
}

function isStuck({ metadata, status }: Task, set: StatefulSet): boolean {
  const ordinal = Number(metadata.name.slice(set.metadata.name.length + 1)) - (set.spec.ordinals?.start ?? 0);
  return (
    annotatedWorkload(metadata)?.uid === set.metadata.uid &&
    metadata.deletionTimestamp === undefined &&
    metadata.labels?.[revisionLabel] !== set.status.updateRevision &&
    ordinal >= (set.spec.updateStrategy.rollingUpdate?.partition ?? 0) &&
    !isConditionTrue(status.conditions, 'Ready')
  );
}
