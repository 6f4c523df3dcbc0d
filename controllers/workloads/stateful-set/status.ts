/** Computes the status of a StatefulSet from its pods, in the format that Kubernetes uses. Pure functions. */
import type { StatefulSet } from '../../../api/kinds/resources.ts';
import type { TaskFacts } from '../job/task-facts.ts';
import { revisionLabel } from '../kubernetes/job-of.ts';
import type { Versions } from './decide-job.ts';

export function statefulSetStatus(
  { metadata: { generation }, spec, status }: StatefulSet,
  { update, current }: Versions,
  facts: readonly TaskFacts[],
): StatefulSet['status'] {
  const readyReplicas = facts.filter(({ ready }) => ready).length;
  // Include terminating pods and pods on unreachable nodes in `status.replicas`, because their names are
  // still in use.
  const replicas = facts.filter(({ over }) => !over).length;
  const of = (revision: string): number =>
    facts.filter(({ live, task }) => live && task.metadata.labels?.[revisionLabel] === revision).length;
  const updateRevision = update.metadata.name;
  const updatedReplicas = of(updateRevision);
  const isRolling = spec.updateStrategy.type === 'RollingUpdate';
  // The rollout is complete only if the total, updated and ready pod counts all equal `spec.replicas`. It is
  // not enough that no old pods remain, because the replacement for the last old pod may not have started
  // yet.
  const numbers = [replicas, updatedReplicas, readyReplicas];
  const isComplete = isRolling && numbers.every((number) => number === spec.replicas);
  const currentRevision = isComplete ? updateRevision : current.metadata.name;
  return {
    ...(generation === undefined ? {} : { observedGeneration: generation }),
    replicas,
    readyReplicas,
    availableReplicas: facts.filter(({ available }) => available).length,
    currentReplicas: of(currentRevision),
    updatedReplicas,
    currentRevision,
    updateRevision,
    collisionCount: status.collisionCount ?? 0,
  };
}
