/** The jobs an object is, or makes: what is refused to a job is refused to whatever would make one. */
import { names } from '../../kinds/names.ts';
import type { BatchCronJob, CronJob, Job, Workflow } from '../../kinds/resources.ts';
import type { TaskSpec } from '../../kinds/tasks/task.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { kindId } from '../objects/keys.ts';

export interface JobSpec {
  spec: Job['spec'];
  /** Where it is in the object. */
  path: string;
}

/** `kind`: of `kindId`. None for what makes no jobs. */
export function jobSpecsOf(kind: string, { spec = {} }: AnyObject): JobSpec[] {
  switch (kind) {
    case kindId(names.Job):
      return [{ spec: spec as unknown as Job['spec'], path: 'spec' }];
    case kindId(names.CronJob):
      return [{ spec: (spec as unknown as CronJob['spec']).jobTemplate.spec, path: 'spec.jobTemplate.spec' }];
    case kindId(names.Workflow):
      return (spec as unknown as Workflow['spec']).steps.map(({ job }, index) => ({
        spec: job,
        path: `spec.steps[${index}].job`,
      }));
    default:
      return [];
  }
}

/** What of an object is to run as tasks. */
export interface TaskPlace {
  spec: TaskSpec;
  path: string;
}

/** `kind`: of `kindId`. Of a task itself, and of the jobs as above. */
export function taskSpecsOf(kind: string, object: AnyObject): TaskPlace[] {
  if (kind === kindId(names.Task)) return [{ spec: object.spec as unknown as TaskSpec, path: 'spec' }];
  return jobSpecsOf(kind, object).map(({ spec, path }) => ({
    spec: spec.template.spec as TaskSpec,
    path: `${path}.template.spec`,
  }));
}

const templatedKinds = [
  names.Deployment,
  names.ReplicaSet,
  names.ReplicationController,
  names.StatefulSet,
  names.DaemonSet,
  names.BatchJob,
].map(kindId);

/** `kind`: of `kindId`. The pod template of one of Kubernetes' workloads, from which a controller makes a job. */
export function workloadSpecsOf(kind: string, { spec }: AnyObject): TaskPlace[] {
  const placeIn = (holder: unknown, path: string): TaskPlace[] => [
    { spec: (holder as { template: { spec: TaskSpec } }).template.spec, path: `${path}.template.spec` },
  ];
  if (kind === kindId(names.BatchCronJob))
    return placeIn((spec as unknown as BatchCronJob['spec']).jobTemplate.spec, 'spec.jobTemplate.spec');
  return templatedKinds.includes(kind) ? placeIn(spec, 'spec') : [];
}
