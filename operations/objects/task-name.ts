/** The tasks that a word of the command line means, and the one of them for commands that take one. */
import { frameworkLabel, jobNameLabel } from '../../api/kinds/jobs/job-labels.ts';
import { names } from '../../api/kinds/names.ts';
import {
  DaemonSet,
  Deployment,
  Framework,
  Job,
  ReplicaSet,
  ReplicationController,
  type Resource,
  Service,
  StatefulSet,
  Task,
} from '../../api/kinds/resources.ts';
import { isServing, type TaskPhase } from '../../api/kinds/tasks/task-phase.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { formatLabelSelector } from '../../api/meta/label-selector.ts';
import type { Session } from '../../cli/session.ts';
import { byName } from '../../cli/tasks/task-arrivals.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { checkName } from './target.ts';

/** A Pod is a task in another form: people who come from kubectl write `pod/web-0-0`. */
export function isTaskKind(kind: string): boolean {
  return kind === Task.kind || kind === names.Pod.kind;
}

type Selecting = Deployment | ReplicaSet | StatefulSet | DaemonSet;
const selectingKinds: readonly Resource<Selecting>[] = [Deployment, ReplicaSet, StatefulSet, DaemonSet];

/**
 * Label selector of all tasks of a job, a framework or a Deployment, or behind a service. Undefined for other kinds. Throws ApiError NotFound when a
 * service names its endpoints itself.
 */
export async function tasksSelector(
  kind: string,
  name: string,
  { client, namespace }: Session,
): Promise<string | undefined> {
  if (kind === Job.kind) return `${jobNameLabel}=${name}`;
  if (kind === Framework.kind) return `${frameworkLabel}=${name}`;
  if (kind === ReplicationController.kind) {
    const { spec } = await client.get(ReplicationController, { namespace, name });
    return formatLabelSelector({ matchLabels: spec.selector ?? {} });
  }
  const selecting = selectingKinds.find((each) => each.kind === kind);
  if (selecting) {
    const { spec } = await client.get(selecting, { namespace, name });
    return formatLabelSelector(spec.selector);
  }
  if (kind !== Service.kind) return undefined;
  const { spec } = await client.get(Service, { namespace, name });
  const selector = Object.entries(spec.selector ?? {});
  if (selector.length > 0) return selector.map(([key, value]) => `${key}=${value}`).join(',');
  throw new ApiError('NotFound', `service ${name} selects no tasks`);
}

/**
 * `web-0-0`, `task/web-0-0`, or `web`, `job/web` and `svc/web`: then the first of their tasks in the first of `phases` that has
 * one, rather one that is ready, but none that is told to end.
 * Throws UsageError on other kinds, ApiError NotFound when there is no such task.
 */
export async function taskNamed(
  word: string,
  session: Session,
  phases: readonly TaskPhase[] = ['Running'],
): Promise<string> {
  const [first = '', second, ...more] = word.split('/');
  checkName(second ?? first);
  if (second === undefined) {
    // Whoever names what is no task is told of the task, if it is no job either.
    if (await isTask(first, session)) return first;
    return (await firstTask(`${jobNameLabel}=${first}`, session, phases)) ?? first;
  }
  const { kind } = await session.discovery.one(first);
  if (more.length === 0 && isTaskKind(kind)) return second;
  const labelSelector = more.length > 0 ? undefined : await tasksSelector(kind, second, session);
  if (labelSelector === undefined)
    throw new UsageError('name a task, task/NAME, job/NAME, deploy/NAME or svc/NAME');
  const found = await firstTask(labelSelector, session, phases);
  if (found !== undefined) return found;
  const wanted = phases.length > 1 ? '' : ` that is ${phases}`;
  throw new ApiError('NotFound', `${word} has no task${wanted} in namespace ${session.namespace}`);
}

function isTask(name: string, { client, namespace }: Session): Promise<boolean> {
  return client.get(Task, { namespace, name }).then(
    () => true,
    (error: unknown) => {
      if (hasReason(error, 'NotFound')) return false;
      throw error;
    },
  );
}

async function firstTask(
  labelSelector: string,
  { client, namespace }: Session,
  phases: readonly TaskPhase[],
): Promise<string | undefined> {
  const { items } = await client.list(Task, { namespace, labelSelector });
  const tasks = items.filter(({ metadata }) => metadata.deletionTimestamp === undefined).sort(byName);
  for (const phase of phases) {
    const found = tasks.filter(({ status }) => status.phase === phase);
    const [first] = found;
    if (first) return (found.find(isServing) ?? first).metadata.name;
  }
  return undefined;
}
