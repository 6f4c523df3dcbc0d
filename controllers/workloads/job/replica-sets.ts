/**
 * Helpers for a job that runs the pods of ReplicaSets (`spec.update.replicaSets`). A task belongs to the
 * ReplicaSet that its workload annotation names. Pure functions.
 */
import type { JobReplicaSet } from '../../../api/kinds/jobs/job-update.ts';
import { annotatedWorkload } from '../../../api/kinds/pods/pod-owner.ts';
import type { Job } from '../../../api/kinds/resources.ts';

interface Annotated {
  metadata: { annotations?: Record<string, string> };
}

/** Returns the name of the workload, such as a ReplicaSet, that a task or a task template belongs to. */
export function workloadNameOf({ metadata }: Annotated): string | undefined {
  return annotatedWorkload(metadata)?.name;
}

export function replicaSetNamed({ spec }: Job, name: string | undefined): JobReplicaSet | undefined {
  return spec.update.replicaSets?.find((set) => set.name === name);
}

/** Returns the job as it would be if it ran only the given ReplicaSet. */
export function jobOfReplicaSet(job: Job, set: JobReplicaSet): Job {
  const { stableTemplate, ...status } = job.status;
  const isOwnTemplate = stableTemplate !== undefined && workloadNameOf(stableTemplate) === set.name;
  const { update } = job.spec;
  const onDelete = update.onDelete === true || set.template !== undefined;
  return {
    ...job,
    spec: {
      ...job.spec,
      replicas: set.replicas,
      template: set.template ?? job.spec.template,
      update: { ...update, onDelete, replicaSets: [set] },
    },
    status: isOwnTemplate ? job.status : status,
  };
}
