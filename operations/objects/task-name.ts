/** Resolves a name such as `web`, `job/web` or `svc/web` to the tasks that it refers to. */

import { frameworkLabel, jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { names } from '../../api/kinds/names.ts';
import { Framework, Job, Service, Task } from '../../api/kinds/resources.ts';
import { jobOwnerKinds } from '../../api/kinds/resources-by-trait.ts';
import { isServing, type TaskPhase } from '../../api/kinds/tasks/task-phase.ts';
import { taskSelectorOf } from '../../api/kinds/workloads/task-selector.ts';
import { ApiError, hasReason, undefinedIf } from '../../api/meta/api-error.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import type { Client } from '../../client/client.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { Discovery } from './discovery.ts';
import { checkName } from './target.ts';

export interface NamespaceScope {
  client: Client;
  namespace: string;
  /** The flag that selects the namespace in a suggested command: ` -n NAME`, or unset for the user's default. */
  namespaceFlag?: string | undefined;
}

export interface ObjectReference {
  group?: string;
  /** The object's kind. If unset, the name refers to a task or a job. */
  kind?: string;
  name: string;
  /** The reference as the user wrote it, for error messages. */
  text: string;
}

const expectedForms = 'specify a task as NAME, task/NAME, job/NAME, deploy/NAME or svc/NAME';

/**
 * Returns whether the kind is Task or Pod. The API server also serves every Task as a Pod, so kubectl users
 * can write `pod/web-0-0`.
 */
export function isTaskKind(kind: string): boolean {
  return kind === Task.kind || kind === names.Pod.kind;
}

/**
 * Returns the label selector for the tasks of a job, Mesos framework, Kubernetes workload or Service, or
 * undefined for other kinds. Throws ApiError NotFound for a Service without a selector.
 */
export async function tasksSelector(
  kind: string,
  name: string,
  { client, namespace }: NamespaceScope,
): Promise<string | undefined> {
  if (kind === Job.kind) return `${jobNameLabel}=${name}`;
  if (kind === Framework.kind) return `${frameworkLabel}=${name}`;
  const workload = jobOwnerKinds.find((each) => each.kind === kind);
  if (workload) return taskSelectorOf((await client.get(workload, { namespace, name })) as AnyObject);
  if (kind !== Service.kind) return undefined;
  const { spec } = await client.get(Service, { namespace, name });
  const selector = Object.entries(spec.selector ?? {});
  if (selector.length > 0) return selector.map(([key, value]) => `${key}=${value}`).join(',');
  throw new ApiError('NotFound', `service ${name} selects no tasks`);
}

/** Parses `NAME` or `TYPE/NAME`. Throws UsageError if the text has more than one slash. */
export async function parseReference(text: string, discovery: Discovery): Promise<ObjectReference> {
  const [first = '', second, ...more] = text.split('/');
  checkName(second ?? first);
  if (second === undefined) return { name: first, text };
  const { group, kind } = await discovery.one(first);
  if (more.length > 0) throw new UsageError(`specify one object, as NAME or TYPE/NAME, not ${text}`);
  return { group, kind, name: second, text };
}

/** Parses a reference such as `job/web`, and resolves it to a task name with `findTask`. */
export async function taskNamed(
  text: string,
  scope: NamespaceScope & { discovery: Discovery },
  phases: readonly TaskPhase[] = ['Running'],
): Promise<string> {
  return findTask(await parseReference(text, scope.discovery), scope, phases);
}

/**
 * Resolves a reference such as `job/web` to a task name. For a workload or a Service, it picks one of the
 * tasks, preferring ready tasks and skipping terminating ones. `phases` lists the acceptable task phases in
 * order of preference.
 *
 * Throws UsageError for a kind that has no tasks, and ApiError NotFound if the object does not exist or no
 * task matches.
 */
async function findTask(
  { group, kind, name, text }: ObjectReference,
  scope: NamespaceScope,
  phases: readonly TaskPhase[],
): Promise<string> {
  if (kind === undefined) {
    // If the name matches neither a task nor a job, return it unchanged. The caller then reports that no task
    // has this name.
    if (await isTask(name, scope)) return name;
    return firstTask(await listTasks(`${jobNameLabel}=${name}`, scope), phases) ?? name;
  }
  if (isTaskKind(kind)) return name;
  const labelSelector = await tasksSelector(kind, name, scope);
  if (labelSelector === undefined) throw new UsageError(expectedForms);
  const tasks = await listTasks(labelSelector, scope);
  const found = firstTask(tasks, phases);
  if (found !== undefined) return found;
  if (tasks.length === 0 && group === Job.group && kind === Job.kind) await checkJobExists(name, scope);
  const wanted = phases.length > 1 ? '' : ` that is ${phases}`;
  throw new ApiError('NotFound', `${text} has no task${wanted} in namespace ${scope.namespace}`);
}

function isTask(name: string, { client, namespace }: NamespaceScope): Promise<boolean> {
  return client.get(Task, { namespace, name }).then(
    () => true,
    (error: unknown) => {
      if (hasReason(error, 'NotFound')) return false;
      throw error;
    },
  );
}

/** Throws ApiError NotFound if the job does not exist. Skips the check if the user may not read jobs. */
async function checkJobExists(name: string, { client, namespace }: NamespaceScope): Promise<void> {
  await client.get(Job, { namespace, name }).catch(undefinedIf('Forbidden'));
}

async function listTasks(labelSelector: string, { client, namespace }: NamespaceScope): Promise<Task[]> {
  return (await client.list(Task, { namespace, labelSelector })).items;
}

function firstTask(candidates: readonly Task[], phases: readonly TaskPhase[]): string | undefined {
  const tasks = candidates.filter(({ metadata }) => metadata.deletionTimestamp === undefined).sort(byName);
  for (const phase of phases) {
    const found = tasks.filter(({ status }) => status.phase === phase);
    const [first] = found;
    if (first) return (found.find(isServing) ?? first).metadata.name;
  }
  return undefined;
}

/** Compares task names with numeric ordering, so that web-2-0 sorts before web-10-0. */
export function byName(left: Task, right: Task): number {
  return left.metadata.name.localeCompare(right.metadata.name, 'en', { numeric: true });
}
