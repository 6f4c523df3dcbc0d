/**
 * Checks PodDisruptionBudgets against the watch cache. The errors match those of the Kubernetes API server,
 * because `kubectl drain` relies on them. disruption-guard.ts ensures that concurrent disruptions cannot
 * invalidate a check. Unlike in Kubernetes, a task may be covered by several budgets, and all of them are
 * checked.
 */
import { anyKind } from '../../kinds/define-kind.ts';
import { coversLabels, podBudgetCounts } from '../../kinds/disruptions/pod-budget-counts.ts';
import { tasksWithReadyReplacement } from '../../kinds/disruptions/surge-replacement.ts';
import { names } from '../../kinds/names.ts';
import type { PodDisruptionBudget, Task } from '../../kinds/resources.ts';
import { taskKind } from '../../kinds/tasks/task.ts';
import { isServing } from '../../kinds/tasks/task-phase.ts';
import { ApiError } from '../../meta/api-error.ts';
import { splitKey } from '../../meta/object-meta.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import type { Disruption, DisruptionBudget } from './disruption.ts';
import { owningWorkloadOf } from './task-owners.ts';

const selectableTask = anyKind(taskKind);

export function podBudgetsOver(cache: WatchCache, disruptions: readonly Disruption[]): DisruptionBudget[] {
  const namespaces = new Set(disruptions.map(({ key }) => splitKey(key).namespace ?? ''));
  return [...namespaces].flatMap((namespace) =>
    [...cache.kind(names.PodDisruptionBudget).list({ namespace })].flatMap((object): DisruptionBudget[] => {
      const budget = object.parse<PodDisruptionBudget>();
      const covered = disruptions.filter(
        ({ key }) =>
          splitKey(key).namespace === namespace &&
          coversLabels(budget, cache.kind(names.Task).get(key)?.labels(selectableTask)),
      );
      if (covered.length === 0) return [];
      const name = `${names.PodDisruptionBudget.plural}/${object.key}`;
      return [{ name, refusal: () => podRefusal(cache, object.key, covered) }];
    }),
  );
}

function podRefusal(
  cache: WatchCache,
  budgetKey: string,
  disruptions: readonly Disruption[],
): ApiError | undefined {
  const budget = cache.kind(names.PodDisruptionBudget).get(budgetKey)?.parse() as
    | PodDisruptionBudget
    | undefined;
  if (!budget) return undefined;
  const { namespace = '' } = splitKey(budgetKey);
  const tasks = [...cache.kind(names.Task).list({ namespace })]
    .filter((object) => coversLabels(budget, object.labels(selectableTask)))
    .map((object) => ({ key: object.key, task: object.parse<Task>() }));
  const counts = podBudgetCounts(
    budget,
    tasks.map(({ task }) => task),
    (task) => owningWorkloadOf(cache, task),
  );
  const { currentHealthy = 0, desiredHealthy = 0, disruptionsAllowed = 0 } = counts ?? {};
  const keysOf = (members: typeof tasks): Set<string> => new Set(members.map(({ key }) => key));
  const relieved = tasksWithReadyReplacement(
    tasks.map(({ task }) => task),
    isServing,
  );
  const serving = keysOf(tasks.filter(({ task }) => isServing(task) && !relieved.has(task)));
  const unready = keysOf(tasks.filter(({ task }) => isUnready(task)));
  const mayUnreadyGo =
    budget.spec.unhealthyPodEvictionPolicy === 'AlwaysAllow' ||
    (desiredHealthy > 0 && currentHealthy >= desiredHealthy);
  const counted = disruptions.filter(({ key }) => serving.has(key) || (unready.has(key) && !mayUnreadyGo));
  const isForced = counted.every(({ overrides }) => overrides);
  if (isForced || counted.length <= disruptionsAllowed) return undefined;
  const what = `The disruption budget ${budget.metadata.name}`;
  return tooMany(
    counts
      ? `${what} needs ${desiredHealthy} healthy pods and has ${currentHealthy} currently`
      : `${what} depends on the expected number of pods, which is unknown because some of the pods that it selects do not belong to a job or workload`,
  );
}

/**
 * Returns whether the task is running but not ready, which Kubernetes calls an unhealthy Pod. Returns false
 * for a task that is not running. Such a task can always be evicted, whatever the disruption budget says.
 */
function isUnready({ metadata, status }: Task): boolean {
  return (
    metadata.deletionTimestamp === undefined && status.phase === 'Running' && !isServing({ metadata, status })
  );
}

function tooMany(message: string): ApiError {
  return new ApiError(
    'TooManyRequests',
    "Cannot evict pod as it would violate the pod's disruption budget.",
    { causes: [{ field: '', message, reason: 'DisruptionBudget' }] },
  );
}
