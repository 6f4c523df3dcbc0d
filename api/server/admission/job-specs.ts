/**
 * A job spec embedded in an object: a Job's own spec, or a job template of a CronJob or Workflow. Admission
 * applies the same checks to all of them.
 */
import { names } from '../../kinds/names.ts';
import type { BatchCronJob, CronJob, CronWorkflow, Job, Workflow } from '../../kinds/resources.ts';
import type { TaskSpec } from '../../kinds/tasks/task.ts';
import type { WorkflowDefinition } from '../../kinds/workflows/definition.ts';
import { jobSpecsIn, templatePath } from '../../kinds/workflows/workflow-state.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { kindId } from '../objects/keys.ts';

export interface JobSpec {
  spec: Job['spec'];
  /** The field path of the spec within the object, such as `spec.jobTemplate.spec`. */
  path: string;
}

/**
 * Returns the job specs in an object, or an empty list for kinds that do not create jobs. `kind` is a value
 * returned by `kindId`.
 */
export function jobSpecsOf(kind: string, object: AnyObject): JobSpec[] {
  const { spec = {} } = object;
  switch (kind) {
    case kindId(names.Job):
      return [{ spec: spec as Job['spec'], path: 'spec' }];
    case kindId(names.CronJob):
      return [{ spec: (spec as CronJob['spec']).jobTemplate.spec, path: 'spec.jobTemplate.spec' }];
    default:
      return definitionsOf(kind, object).flatMap(({ definition, path }) => jobSpecsIn(definition, path));
  }
}

/** Returns the workflow definitions in an object, including a Workflow's copies of its templates. */
export function definitionsOf(
  kind: string,
  { spec = {}, status = {} }: AnyObject,
): { definition: Partial<WorkflowDefinition>; path: string }[] {
  switch (kind) {
    case kindId(names.WorkflowTemplate):
      return [{ definition: spec, path: 'spec' }];
    case kindId(names.Workflow): {
      const { templates = [] } = status as Workflow['status'];
      const copies = templates.map((one) => ({ definition: one.spec, path: templatePath(one.name) }));
      return [{ definition: spec, path: 'spec' }, ...copies];
    }
    case kindId(names.CronWorkflow):
      return [{ definition: (spec as CronWorkflow['spec']).workflowSpec, path: 'spec.workflowSpec' }];
    default:
      return [];
  }
}

/** Returns what decides the code that a job runs from `template`. A distributed job adds a launcher and variables. */
export function codeOf({ distributed }: Job['spec'], template: { spec: object }): unknown {
  return [template.spec, distributed?.launcher, distributed?.leader];
}

/** A task spec within an object, and its field path. */
export interface TaskSpecLocation {
  spec: TaskSpec;
  path: string;
}

/**
 * Returns the spec of a Task, or the task templates of a Job, CronJob or Workflow. `kind` identifies the
 * object's kind, in the format that the `kindId` function returns.
 */
export function taskSpecsOf(kind: string, object: AnyObject): TaskSpecLocation[] {
  if (kind === kindId(names.Task)) return [{ spec: object.spec as TaskSpec, path: 'spec' }];
  return jobSpecsOf(kind, object).map(({ spec, path }) => ({
    spec: spec.template.spec as TaskSpec,
    path: `${path}.template.spec`,
  }));
}

const templatedKinds = [
  names.Deployment,
  names.FleetDeployment,
  names.ReplicaSet,
  names.ReplicationController,
  names.StatefulSet,
  names.DaemonSet,
  names.BatchJob,
].map(kindId);

/**
 * Returns the pod template of a Kubernetes workload, such as a Deployment. A controller later creates a
 * Gantry job from this template. `kind` is a value returned by `kindId`.
 */
export function workloadSpecsOf(kind: string, { spec }: AnyObject): TaskSpecLocation[] {
  const placeIn = (holder: unknown, path: string): TaskSpecLocation[] => [
    { spec: (holder as { template: { spec: TaskSpec } }).template.spec, path: `${path}.template.spec` },
  ];
  if (kind === kindId(names.BatchCronJob))
    return placeIn((spec as BatchCronJob['spec']).jobTemplate.spec, 'spec.jobTemplate.spec');
  return templatedKinds.includes(kind) ? placeIn(spec, 'spec') : [];
}
