/** Waits until the workloads of a release are ready, and ends the wait early if their new tasks keep failing. */

import { healthOf as objectHealth } from '../../api/kinds/health/health.ts';
import { routeBackendsHealth } from '../../api/kinds/health/networking.ts';
import { releasingCondition } from '../../api/kinds/jobs/release-state.ts';
import { traitsOf } from '../../api/kinds/names.ts';
import { type HTTPRoute, Task } from '../../api/kinds/resources.ts';
import { containerStatusesOf } from '../../api/kinds/tasks/container-health.ts';
import { taskHealth } from '../../api/kinds/tasks/task-health.ts';
import { isRoute } from '../../api/kinds/traits.ts';
import { releaseAnnotation } from '../../api/kinds/workloads/deployment-annotations.ts';
import { taskSelectorOf } from '../../api/kinds/workloads/task-selector.ts';
import { ApiError, hasReason } from '../../api/meta/api-error.ts';
import { type Condition, conditionOf } from '../../api/meta/conditions.ts';
import { valueAt } from '../../api/meta/field-path.ts';
import type { AnyObject } from '../../api/meta/object-meta.ts';
import { NextDeadline } from '../../lib/next-deadline.ts';
import { poll, repeat } from '../../lib/poll.ts';
import type { AppliedObject } from '../apply/decide-rollback.ts';
import { healthReader } from '../objects/health-reader.ts';
import type { Fetched } from '../objects/object-source.ts';
import { followTogether } from '../progress/follow-together.ts';
import { lastExitAmong } from '../progress/job-failure.ts';
import { withoutProgramText } from '../why/redaction.ts';
import type { AppAccess } from './app-access.ts';
import { handOverHostNames } from './plan/hand-over.ts';
import { isRun } from './plan/object-roles.ts';
import { replaceStuckPods } from './plan/stuck-pods.ts';

const checkMs = 2000;
const routingTimeoutMs = 30_000;

export interface FollowRequest {
  timeoutMs: number;
  /**
   * If set, a task that was created since this time and keeps failing ends the wait. Leave it unset for a first release,
   * in which a service may crash until its database runs, and which has nothing to return to.
   */
  failFastSince?: string | undefined;
  /** Set for a rollback, and for a release that follows a failed one. See plan/stuck-pods.ts. */
  replacesStuckPods?: boolean | undefined;
  /** All objects of the release. If set, its Ingresses take their host names over from those that it no longer has. */
  objects?: readonly AnyObject[] | undefined;
}

/** Throws ApiError Conflict if a workload fails, and Timeout if the time runs out or the signal aborts. */
export async function followRelease(
  access: AppAccess,
  applied: readonly AppliedObject[],
  request: FollowRequest,
): Promise<void> {
  await followWorkloads(access, applied, request);
  if (request.objects) await handOverHostNames(access, request.objects);
  await waitForBackends(access, applied);
}

export async function followWorkloads(
  access: AppAccess,
  applied: readonly AppliedObject[],
  { timeoutMs, failFastSince, replacesStuckPods }: FollowRequest,
): Promise<void> {
  const { clock, onProgress: onUpdate } = access;
  const ended = new AbortController();
  const context = { ...access, signal: AbortSignal.any([access.signal, ended.signal]) };
  const services = applied.filter((one) => traitsOf(one.object).workload && !isRun(one));
  let wasStaged = false;
  const check = async (): Promise<void> => {
    try {
      if (replacesStuckPods)
        await replaceStuckPods(
          context,
          services.map(({ object }) => object),
          0,
        );
      wasStaged ||= await hasStagedRelease(context, services);
      if (failFastSince !== undefined) await requireNoFailingTask(context, services, failFastSince);
    } catch (error) {
      // These checks only shorten or lengthen the wait, so an error in reading does not fail the release.
      if (hasReason(error, 'Conflict')) throw error;
    }
  };
  const follow = (): Promise<void> =>
    followTogether(context, applied, {
      timeoutMs,
      onUpdate: (text) => context.signal.aborted || onUpdate(text),
    }).catch((error: unknown) => {
      if (!wasStaged || context.signal.aborted || !hasReason(error, 'Timeout')) throw error;
      wasStaged = false;
      return follow();
    });
  const following = follow();
  const checking = repeat(check, { clock, intervalMs: checkMs, signal: context.signal }).then(
    () => following,
  );
  await Promise.race([following, checking]).finally(() => ended.abort());
}

/**
 * If the release has changed how requests reach its tasks, waits until its Ingresses and routes have backends.
 * Otherwise it does not, because an outage that the release did not cause must not block it.
 */
async function waitForBackends(
  { client, clock, signal }: AppAccess,
  applied: readonly AppliedObject[],
): Promise<void> {
  const routes = applied.filter(({ object }) => traitsOf(object).network?.forwards);
  const changesRouting = applied.some(({ object, verb }) => verb !== 'unchanged' && traitsOf(object).network);
  const haveBackends = async (isLast: boolean): Promise<boolean> => {
    // The Gateway of a route usually belongs to another team, so only the route's backends can fail a release.
    const readHealth = healthReader(client, clock.now(), (object, related) =>
      isRoute(traitsOf(object))
        ? routeBackendsHealth(object as HTTPRoute, related)
        : objectHealth(object, related),
    );
    for (const { resource, object } of routes) {
      const health = await readHealth(await client.get(resource, object.metadata));
      if (health?.state !== 'Unavailable') continue;
      if (isLast)
        throw new ApiError(
          'Conflict',
          `${object.kind.toLowerCase()}/${object.metadata.name}: ${health.message}`,
        );
      return false;
    }
    return true;
  };
  if (changesRouting)
    await poll(haveBackends, { clock, signal, intervalMs: 250, timeoutMs: routingTimeoutMs });
}

async function hasStagedRelease({ client }: AppAccess, services: readonly Fetched[]): Promise<boolean> {
  for (const { resource, object } of services) {
    if (!valueAt(object, 'spec.update.release') && !object.metadata.annotations?.[releaseAnnotation])
      continue;
    const { status } = await client.get(resource, object.metadata);
    if (conditionOf(status?.['conditions'] as Condition[] | undefined, releasingCondition)) return true;
  }
  return false;
}

/** Waits while another new task is still starting, because the failing one may depend on it. */
async function requireNoFailingTask(
  access: AppAccess,
  services: readonly Fetched[],
  since: string,
): Promise<void> {
  const { client, clock } = access;
  const tasks: Task[] = [];
  for (const { object } of services) {
    const scope = { namespace: object.metadata.namespace, labelSelector: taskSelectorOf(object) };
    const { items } = await client.list(Task, scope);
    tasks.push(
      ...items.filter(
        ({ metadata }) => (metadata.creationTimestamp ?? '') >= since && !metadata.deletionTimestamp,
      ),
    );
  }
  const healthOf = (task: Task) => taskHealth(task, new NextDeadline(clock.now()));
  const failing = tasks.filter(
    (task) => keepsCrashing(task) || healthOf(task).reason === 'StartupProbeFailed',
  );
  const [first] = failing;
  if (!first || tasks.some((task) => !failing.includes(task) && healthOf(task).state === 'Progressing'))
    return;
  const details = keepsCrashing(first) ? await lastExitAmong(access, [first]) : [];
  const cause = details.length > 0 ? details.join('\n  ') : withoutProgramText(healthOf(first).message);
  const name = `task/${first.metadata.name}`;
  throw new ApiError('Conflict', `${name} keeps failing: ${cause.replace(`${name}: `, '')}`);
}

/** Returns whether a container has exited three times. */
function keepsCrashing(task: Task): boolean {
  return containerStatusesOf(task).some(
    ({ restartCount = 0, state }) => restartCount >= 2 && state.waiting?.reason === 'CrashLoopBackOff',
  );
}
