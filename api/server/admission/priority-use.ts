/**
 * Authorizes the use of PriorityClasses (docs/security/priority-and-quotas.md). A high-priority task can
 * preempt tasks in other namespaces, so its author needs the `use` verb on the class. Most tasks are created
 * by controllers, not by users. The check therefore applies to every object that contains a task template,
 * and it checks the user who writes that object.
 */
import { sortedJson } from '../../../lib/json.ts';
import { templatesOf } from '../../kinds/jobs/job-update.ts';
import { names, traitsOf } from '../../kinds/names.ts';
import type { Job, Reservation } from '../../kinds/resources.ts';
import {
  defaultPriorityClassName,
  needsPermission,
  type PriorityClass,
} from '../../kinds/scheduling/priority-class.ts';
import type { ApiError } from '../../meta/api-error.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { authorize } from '../access/authorize.ts';
import type { Call } from '../call.ts';
import { kindId } from '../objects/keys.ts';
import { forbiddenWrite } from '../objects/object-lifecycle.ts';
import { componentNames } from '../user.ts';
import { imageListOf } from './image-policies/image-uses.ts';
import { codeOf, jobSpecsOf, workloadSpecsOf } from './job-specs.ts';
import { globalDefault } from './task-priority.ts';

interface ClassUse {
  className: string | undefined;
  /** The field path of the spec that contains `priorityClassName`. */
  path: string;
  /**
   * Returns the spec that uses the PriorityClass, such as the pod template spec of a Deployment. It serves to
   * detect whether an update changes that spec. Such a change could run different code at the class's
   * priority, so it requires the RBAC verb `use` on the class. The replica count is left out, so that scaling
   * does not require that verb.
   */
  content: () => unknown;
}

/**
 * Throws ApiError Forbidden if the object references a PriorityClass that the user may not use. For an
 * update, only the task templates that were added or changed are checked. Scaling an object therefore needs
 * no permission for its PriorityClass.
 */
export function admitPriority(call: Call, object: AnyObject, old?: AnyObject): void {
  const { user, served, backend, path } = call;
  const kind = kindId(served.kind);
  const isTask = kind === kindId(names.Task);
  if (user.name === componentNames.controllers || path.subresource === 'scale') return;
  if (isTask && (path.subresource === 'status' || path.subresource === 'resize')) return;
  const classes = backend.cache.kind(names.PriorityClass);
  let known: Set<string> | undefined;
  for (const use of usesOf(kind, object)) {
    const className = use.className ?? implicitClassOf(call, old);
    if (className === undefined) continue;
    const isGuarded = classes.get(className)?.fact(isGuardedClass);
    // If a task template names a PriorityClass that does not exist, still require the RBAC verb `use` on that
    // class. Someone could later create the class with a high priority. A Task that names a missing class can
    // skip this check, because another admission step rejects it.
    if (!(isGuarded ?? (!isTask && use.className !== undefined)) || mayUse(call, className)) continue;
    known ??= new Set(old && usesOf(kind, old).map(textOf));
    if (known.has(textOf(use))) continue;
    throw forbiddenError(call, object, { ...use, className, exists: isGuarded !== undefined });
  }
}

/** Throws ApiError Forbidden if the object names a class that `before` does not, and that the user may not use. */
export function admitAddedClasses(call: Call, object: AnyObject, before: AnyObject): void {
  const kind = kindId(call.served.kind);
  const known = new Set(usesOf(kind, before).map(({ className }) => className));
  for (const use of usesOf(kind, object)) {
    const { className } = use;
    if (className === undefined || known.has(className)) continue;
    const isGuarded = call.backend.cache.kind(names.PriorityClass).get(className)?.fact(isGuardedClass);
    if (isGuarded !== false && !mayUse(call, className))
      throw forbiddenError(call, object, { ...use, exists: isGuarded !== undefined });
  }
}

const textOf = ({ className, content }: ClassUse): string => sortedJson([className, content()]);

/** Returns the class that tasks get if their spec names none, unless everyone may use that class anyway. */
function implicitClassOf(
  { served: { kind }, backend }: Call,
  old: AnyObject | undefined,
): string | undefined {
  // Skip Kubernetes' pods, which get no implicit class, and updates of a task, which already names its class.
  const isGantryTemplate = kind.group === names.Job.group && traitsOf(kind).template?.type !== 'Kubernetes';
  if (!isGantryTemplate || (old && kind.kind === names.Task.kind)) return undefined;
  const hasGlobalDefault = backend.cache.kind(names.PriorityClass).fact(globalDefault) !== undefined;
  return hasGlobalDefault ? undefined : defaultPriorityClassName;
}

export function isGuardedClass(object: AnyObject): boolean {
  return needsPermission(object as PriorityClass);
}

function mayUse({ user, backend, path: { namespace = '' } }: Call, name: string): boolean {
  const { group, plural: resource } = names.PriorityClass;
  return authorize({ user, verb: 'use', group, resource, name, namespace }, backend.grants).allowed;
}

function usesOf(kind: string, object: AnyObject): ClassUse[] {
  switch (kind) {
    case kindId(names.Task):
      return [{ ...useIn(object.spec ?? {}, 'spec'), content: () => imageListOf(object) }];
    case kindId(names.Reservation): {
      const { count: _count, ...unit } = (object as Reservation).spec;
      return [useIn(unit, 'spec')];
    }
    case kindId(names.ControllerRevision): {
      // Check ControllerRevisions too. During a partitioned rollout, a StatefulSet creates some of its pods
      // from the template in an earlier ControllerRevision.
      const { data } = object as { data?: { spec?: { template?: { spec?: object } } } };
      return [useIn(data?.spec?.template?.spec ?? {}, 'data.spec.template.spec')];
    }
    default:
      return [
        ...jobUses(kind, object),
        ...workloadSpecsOf(kind, object).map(({ spec, path }) => useIn(spec, path)),
      ];
  }
}

function jobUses(kind: string, object: AnyObject): ClassUse[] {
  const status = kind === kindId(names.Job) ? (object as Partial<Job>).status : undefined;
  const { stableTemplate: stable, released } = status ?? {};
  return jobSpecsOf(kind, object).flatMap(({ spec, path }) =>
    [
      ...templatesOf(spec).map((one) => ({ ...one, path: one.path.replace('spec', path) })),
      ...(stable ? [{ template: stable, path: 'status.stableTemplate' }] : []),
      ...(released ? [{ template: released.template, path: 'status.released.template' }] : []),
    ].map(({ template, path: at }) => ({
      ...(template.spec.priorityClassName === undefined
        ? { className: spec.priorityClassName, path }
        : useIn(template.spec, `${at}.spec`)),
      content: () => codeOf(spec, template),
    })),
  );
}

function useIn(spec: { priorityClassName?: unknown }, path: string): ClassUse {
  const { priorityClassName: name } = spec;
  return { className: typeof name === 'string' && name !== '' ? name : undefined, path, content: () => spec };
}

function forbiddenError(
  { user, served: { kind } }: Call,
  { metadata: { name, namespace } }: AnyObject,
  { className, path, exists }: ClassUse & { exists: boolean },
): ApiError {
  const field = `${path}.priorityClassName`;
  const priorityClass = `PriorityClass ${JSON.stringify(className)}`;
  const message = exists
    ? `user ${JSON.stringify(user.name)} may not use ${priorityClass} in namespace ${JSON.stringify(namespace)}; choose a lower-priority class, or ask an administrator to grant the RBAC verb "use" on this class`
    : `${priorityClass} not found; check the name, or ask an administrator to create the class first`;
  return forbiddenWrite(kind, name, {
    why: `${field}: ${message}`,
    causes: [{ field, message, reason: 'FieldValueForbidden' }],
  });
}
