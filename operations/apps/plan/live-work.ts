/** Finds the tasks and unfinished runs of a namespace, and what they use. */

import { isKind } from '../../../api/kinds/health/related.ts';
import { isFinished } from '../../../api/kinds/jobs/job-state.ts';
import { names, traitsOf } from '../../../api/kinds/names.ts';
import { BatchJob, Job, ServiceAccount, Task, Workflow } from '../../../api/kinds/resources.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { taskReferences } from '../../../api/kinds/tasks/task-references.ts';
import type { TemplateSpec } from '../../../api/kinds/tasks/task-spec.ts';
import { isWorkflowFinished, jobSpecsIn } from '../../../api/kinds/workflows/workflow-state.ts';
import { undefinedIf } from '../../../api/meta/api-error.ts';
import { valueAt } from '../../../api/meta/field-path.ts';
import { type AnyObject, controllerOf, type KubeObject } from '../../../api/meta/object-meta.ts';
import type { RemovalContext } from '../../../controllers/applications/remove-objects.ts';
import { isJsonObject } from '../../../lib/json.ts';
import { isRun } from './object-roles.ts';

/** Owner references are input, and can form a cycle. */
const maxOwnerDepth = 8;

/** The API server treats null as unset, and a template leaves null behind for a key such as `initContainers:` without items. */
export function withoutNullFields<T>(value: T): T {
  if (Array.isArray(value)) return value.filter((item) => item !== null).map(withoutNullFields) as T;
  if (!isJsonObject(value)) return value;
  const entries = Object.entries(value).filter(([, item]) => item !== null);
  return Object.fromEntries(entries.map(([key, item]) => [key, withoutNullFields(item)])) as T;
}

/** Returns the specs of the tasks that an object stands for or creates. */
export function taskSpecsIn(object: AnyObject): TemplateSpec[] {
  const { template } = traitsOf(object);
  const spec = template && withoutNullFields(valueAt(object, template.path));
  if (!template || !spec) return [];
  if (template.type === 'Task') return [spec as TemplateSpec];
  const jobs = template.type === 'Workflow' ? jobSpecsIn(spec, '').map((job) => job.spec) : [spec];
  return jobs.flatMap(
    (job) => (valueAt(job as AnyObject, 'template.spec') as TemplateSpec | undefined) ?? [],
  );
}

/** Lists what runs or may still start a task. Leaves out the kinds that the user may not list. */
export async function listLiveWork(
  { client }: RemovalContext,
  namespace: string | undefined,
): Promise<AnyObject[]> {
  const unreadable = undefinedIf('Forbidden', 'NotFound');
  const [batchJobs, workflows, jobs, tasks] = await Promise.all([
    client.list(BatchJob, { namespace }).catch(unreadable),
    client.list(Workflow, { namespace }).catch(unreadable),
    client.list(Job, { namespace }).catch(unreadable),
    client.list(Task, { namespace }).catch(unreadable),
  ]);
  return [
    ...(batchJobs?.items.filter((job) => !isFinished(job)) ?? []),
    ...(workflows?.items.filter((workflow) => !isWorkflowFinished(workflow)) ?? []),
    ...(jobs?.items.filter((job) => !isFinished(job) && job.spec.replicas !== 0) ?? []),
    ...(tasks?.items.filter(({ status }) => !isTerminal(status.phase)) ?? []),
  ] as AnyObject[];
}

/** Returns whether the object or one of its owners is gone, is being deleted, or has one of the `deleted` UIDs. */
export async function isLeaving(
  { client, resourceOf }: RemovalContext,
  object: KubeObject,
  deleted: ReadonlySet<string | undefined> = new Set(),
): Promise<boolean> {
  let current = object;
  for (let depth = 0; depth < maxOwnerDepth; depth++) {
    const { namespace, uid, deletionTimestamp } = current.metadata;
    if (deletionTimestamp !== undefined || deleted.has(uid)) return true;
    const reference = controllerOf(current);
    const resource = reference && (await resourceOf(reference));
    if (!reference || !resource) return false;
    const owner = await client
      .get(resource, { namespace, name: reference.name })
      .catch(
        (error: unknown) =>
          undefinedIf('NotFound', 'Forbidden')(error) ?? (error as { reason: string }).reason,
      );
    if (typeof owner === 'string') return owner === 'NotFound';
    if (owner.metadata.uid !== reference.uid) return true;
    current = owner;
  }
  return false;
}

/** Returns a function that names something that still needs an object. It lists each namespace at most once. */
export function userFinder(context: RemovalContext): NonNullable<RemovalContext['findUser']> {
  const lists = new Map<string | undefined, AnyObject[]>();
  return async (object, deleted) => {
    const { namespace } = object.metadata;
    if (!traitsOf(object).usedByTasks && !isKind(object, ServiceAccount)) return undefined;
    if (!lists.has(namespace)) lists.set(namespace, await listLiveWork(context, namespace));
    for (const user of lists.get(namespace)!)
      if (needs(user, object) && !(await isLeaving(context, user, deleted)))
        return `${user.kind.toLowerCase()}/${user.metadata.name}`;
    return undefined;
  };
}

/** A run finishes with the settings that it began with. A service can do without those that it calls optional. */
function needs(user: AnyObject, { kind, metadata: { name } }: AnyObject): boolean {
  const countsOptional = isRun({ object: user }) && traitsOf(user).template?.type !== 'Task';
  return taskSpecsIn(user).some((spec) => {
    if (kind === ServiceAccount.kind) return spec.serviceAccountName === name;
    const { configMaps, secrets } = taskReferences(countsOptional ? spec : withoutOptional(spec));
    return (
      (kind === names.ConfigMap.kind && configMaps.has(name)) ||
      (kind === names.Secret.kind && secrets.has(name))
    );
  });
}

function withoutOptional(spec: TemplateSpec): TemplateSpec {
  return JSON.parse(JSON.stringify(spec, (_key, value) => (value?.optional === true ? undefined : value)));
}
