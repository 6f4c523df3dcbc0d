/**
 * Checks the disruption budgets of jobs (`spec.disruption.maxUnavailable`) against the watch cache. A
 * concurrent disruption could invalidate the result of a check; disruption-guard.ts prevents that.
 */
import { addToGroup } from '../../../lib/group-by.ts';
import { anyKind } from '../../kinds/define-kind.ts';
import { tasksWithReadyReplacement } from '../../kinds/disruptions/surge-replacement.ts';
import { disruptionBudget } from '../../kinds/jobs/job-state.ts';
import { names } from '../../kinds/names.ts';
import type { Job, Task } from '../../kinds/resources.ts';
import { taskKind } from '../../kinds/tasks/task.ts';
import { isServing } from '../../kinds/tasks/task-phase.ts';
import { ApiError } from '../../meta/api-error.ts';
import { keyOf, splitKey } from '../../meta/object-meta.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import type { WatchCache } from '../watch/watch-cache.ts';
import type { Disruption, DisruptionBudget } from './disruption.ts';

const selectableTask = anyKind(taskKind);

export function jobBudgetsOver(cache: WatchCache, disruptions: readonly Disruption[]): DisruptionBudget[] {
  const ofJobs = new Map<string, Disruption[]>();
  for (const disruption of disruptions) {
    const job = jobOf(cache, disruption.key);
    if (job === undefined || !setsBudget(cache.kind(names.Job).get(job))) continue;
    addToGroup(ofJobs, job, disruption);
  }
  return [...ofJobs].map(([job, members]) => ({
    name: `${names.Job.plural}/${job}`,
    refusal: () => jobRefusal(cache, job, members),
  }));
}

/** Returns the `namespace/name` of the job that a task belongs to. `key` identifies the task. */
function jobOf(cache: WatchCache, key: string): string | undefined {
  const { namespace = '' } = splitKey(key);
  const job = cache.kind(names.Task).get(key)?.field(selectableTask, 'spec.job');
  return job === undefined ? undefined : `${namespace}/${job}`;
}

/**
 * Returns whether the job may have a disruption budget. Searches the serialized JSON for the field name, to
 * rule out most jobs without parsing them.
 */
function setsBudget(job: CachedObject | undefined): boolean {
  return job?.bytes.includes('"disruption"') ?? false;
}

function jobRefusal(
  cache: WatchCache,
  jobKey: string,
  disruptions: readonly Disruption[],
): ApiError | undefined {
  const job = cache.kind(names.Job).get(jobKey)?.parse() as Job | undefined;
  const budget = job && disruptionBudget(job);
  if (!budget) return undefined;
  const { namespace = '', name } = splitKey(jobKey);
  const tasks = [...cache.kind(names.Task).list({ namespace })]
    .filter((object) => object.field(selectableTask, 'spec.job') === name)
    .map((object) => object.parse<Task>())
    .filter(isServing);
  const relieved = tasksWithReadyReplacement(tasks, isServing);
  const serving = new Set(tasks.filter((task) => !relieved.has(task)).map(keyOf));
  // Tasks that are already unavailable do not count as new disruptions.
  const leaving = disruptions.filter(({ key }) => serving.has(key));
  const first = leaving.find(({ overrides }) => !overrides);
  const unavailable = Math.max(0, budget.wanted - serving.size);
  if (!first || unavailable + leaving.length <= budget.maxUnavailable) return undefined;
  const counts = `${serving.size} of ${budget.wanted} tasks are available, and at most ${budget.maxUnavailable} may be unavailable`;
  return new ApiError(
    'TooManyRequests',
    `Cannot evict ${splitKey(first.key).name} as it would violate the disruption budget of job ${name}: ${counts}`,
    {
      name,
      group: names.Job.group,
      kind: names.Job.plural,
      causes: [{ field: 'spec.disruption.maxUnavailable', message: counts, reason: 'DisruptionBudget' }],
    },
  );
}
