/**
 * Finds the job specs, workflow definitions and task templates in an object, so that admission applies the same
 * checks to all of them. The `template` trait of each kind says where they are. Every `kind` parameter is a
 * value returned by `kindId`.
 */
import { names } from '../../kinds/names.ts';
import type { Job, Workflow } from '../../kinds/resources.ts';
import type { TaskSpec } from '../../kinds/tasks/task.ts';
import type { TemplateTrait } from '../../kinds/traits.ts';
import type { WorkflowDefinition } from '../../kinds/workflows/definition.ts';
import { jobSpecsIn, templatePath } from '../../kinds/workflows/workflow-state.ts';
import { valueAt } from '../../meta/field-path.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { kindId } from '../objects/keys.ts';

/** A part of an object, and its field path, such as `spec.jobTemplate.spec`. */
interface Location<T> {
  spec: T;
  path: string;
}

export type JobSpec = Location<Job['spec']>;
export type TaskSpecLocation = Location<TaskSpec>;

const templates = new Map(Object.values(names).map((kind) => [kindId(kind), kind.traits.template]));

/** Returns the object's template if it has the given type. */
function locate<T>(type: TemplateTrait['type'], kind: string, object: AnyObject): Location<T>[] {
  const template = templates.get(kind);
  if (template?.type !== type) return [];
  const { path } = template;
  // This runs several times for each write of a task, so skip parsing the path in the common case.
  return [{ spec: ((path === 'spec' ? object.spec : valueAt(object, path)) ?? {}) as T, path }];
}

function taskTemplateIn({ spec, path }: JobSpec): TaskSpecLocation {
  return { spec: spec.template.spec as TaskSpec, path: `${path}.template.spec` };
}

/** Returns the job specs in an object, or an empty list for kinds that do not create jobs. */
export function jobSpecsOf(kind: string, object: AnyObject): JobSpec[] {
  return [
    ...locate<Job['spec']>('Job', kind, object),
    ...definitionsOf(kind, object).flatMap(({ definition, path }) => jobSpecsIn(definition, path)),
  ];
}

/** Returns the workflow definitions in an object, including a Workflow's copies of its templates. */
export function definitionsOf(
  kind: string,
  object: AnyObject,
): { definition: Partial<WorkflowDefinition>; path: string }[] {
  const [own] = locate<Partial<WorkflowDefinition>>('Workflow', kind, object);
  if (!own) return [];
  const copies = (object as Partial<Workflow>).status?.templates ?? [];
  return [
    { definition: own.spec, path: own.path },
    ...copies.map(({ name, spec }) => ({ definition: spec, path: templatePath(name) })),
  ];
}

/** Returns the fields that determine which code a job runs, including a distributed job's launcher and leader. */
export function codeOf({ distributed }: Job['spec'], template: { spec: object }): unknown {
  return [template.spec, distributed?.launcher, distributed?.leader];
}

/** Returns the spec of a Task, or the task templates of a Job, CronJob or Workflow. */
export function taskSpecsOf(kind: string, object: AnyObject): TaskSpecLocation[] {
  const own = locate<TaskSpec>('Task', kind, object);
  return own.length > 0 ? own : jobSpecsOf(kind, object).map(taskTemplateIn);
}

/**
 * Returns the pod template of a Kubernetes workload, such as a Deployment. A controller later creates a
 * Gantry job from this template.
 */
export function workloadSpecsOf(kind: string, object: AnyObject): TaskSpecLocation[] {
  return locate<Job['spec']>('Kubernetes', kind, object).map(taskTemplateIn);
}
