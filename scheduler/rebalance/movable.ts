/** Which tasks may be moved by choice, for the good of the cell: those that lose no work by it. Pure. */

import { isMarked, whyNoStandIn } from '../../api/kinds/disruptions/stand-in.ts';
import { wantedTasks } from '../../api/kinds/jobs/job-state.ts';
import type { Job, Task } from '../../api/kinds/resources.ts';
import { isServing } from '../../api/kinds/tasks/task-phase.ts';
import { controllerOf } from '../../api/meta/object-meta.ts';

export interface Movable {
  task: Task;
  job: Job;
  /** Another takes its place before it ends. */
  standIn: boolean;
}

const keepAnnotations = [
  ['cluster-autoscaler.kubernetes.io/safe-to-evict', 'false'],
  ['karpenter.sh/do-not-disrupt', 'true'],
] as const;

/** What autoscalers of Kubernetes leave alone is left alone here. */
export function isLeftAlone({ metadata: { annotations = {} } }: Task): boolean {
  return keepAnnotations.some(([name, value]) => annotations[name] === value);
}

/** `allowGaps`: also those that end before others take their places. */
export function movablesOf(
  { tasks, jobs }: { tasks: readonly Task[]; jobs: readonly Job[] },
  { allowGaps = false }: { allowGaps?: boolean } = {},
): Movable[] {
  const services = new Map(jobs.filter(isAtRest).map((job) => [job.metadata.uid, job]));
  return tasks.flatMap((task) => {
    const job = services.get(controllerOf(task)?.uid);
    if (!job || !isServing(task) || isMarked(task) || task.spec.gang || isLeftAlone(task)) return [];
    const standIn = whyNoStandIn(job) === undefined;
    return standIn || allowGaps ? [{ task, job, standIn }] : [];
  });
}

/** It is complete, and nothing of it is about to change. */
function isAtRest(job: Job): boolean {
  const { spec, status, metadata } = job;
  const wanted = wantedTasks(job);
  return (
    spec.type === 'Service' &&
    metadata.deletionTimestamp === undefined &&
    status.observedGeneration === metadata.generation &&
    status.replicas === wanted &&
    status.readyReplicas === wanted
  );
}
