/**
 * The disruption controller keeps the status of every PodDisruptionBudget up to date. The status is
 * informational: components that evict tasks do not read it, and instead recompute the budget for each
 * eviction.
 */
import { coversLabels } from '../../../api/kinds/disruptions/pod-budget-counts.ts';
import { desiredConcurrency } from '../../../api/kinds/jobs/job-state.ts';
import { Job, PodDisruptionBudget, Task } from '../../../api/kinds/resources.ts';
import { isServing, isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { keyOf } from '../../../api/meta/object-meta.ts';
import {
  type Caches,
  controller,
  type Predicate,
  type ReconcileContext,
} from '../../../client/controller.ts';
import { sameJson } from '../../../lib/json.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import {
  labelIndex,
  labelKeysOf,
  possiblySelected,
  possiblySelecting,
  selectorIndex,
  selectorKeysOf,
} from '../../toolkit/label-index.ts';
import { decideStatus } from './decide.ts';

const whenFactsChange: Predicate<Task> = (change) =>
  change.type !== 'updated' || !sameJson(factsOf(change.old), factsOf(change.object));

const whenDesiredCountChanges: Predicate<Job> = (change) =>
  change.type !== 'updated' || desiredConcurrency(change.old) !== desiredConcurrency(change.object);

export const disruptionController = controller(PodDisruptionBudget)
  .index(Task, labelIndex, labelKeysOf)
  .index(PodDisruptionBudget, selectorIndex, (budget) =>
    selectorKeysOf(budget, budget.spec.selector?.matchLabels),
  )
  .watches(Task, budgetsOver, whenFactsChange)
  .watches(Job, budgetsOfNamespace, whenDesiredCountChanges)
  .options({ name: 'disruption' })
  .reconcile(reconcileBudget);

/** Returns the properties of a task that affect a disruption budget. */
function factsOf(task: Task): unknown {
  return [task.metadata.labels, isServing(task), isTerminal(task.status.phase)];
}

function budgetsOver(task: Task, caches: Caches): string[] {
  const budgets = possiblySelecting(caches.cache(PodDisruptionBudget), task);
  return budgets.filter((budget) => coversLabels(budget, task.metadata.labels)).map(keyOf);
}

function budgetsOfNamespace({ metadata: { namespace } }: Job, caches: Caches): string[] {
  return caches.cache(PodDisruptionBudget).list(namespace).map(keyOf);
}

async function reconcileBudget(
  budget: PodDisruptionBudget,
  { cache, client, clock }: Pick<ReconcileContext, 'cache' | 'client' | 'clock'>,
): Promise<undefined> {
  const { namespace } = budget.metadata;
  const tasks = possiblySelected(cache(Task), namespace, budget.spec.selector?.matchLabels).filter(
    ({ metadata }) => coversLabels(budget, metadata.labels),
  );
  const jobOf = ({ spec }: Task): Job | undefined => cache(Job).get(`${namespace}/${spec.job}`);
  const status = decideStatus(budget, { tasks, jobOf, nowMs: clock.now() });
  if (sameJson(status, budget.status)) return;
  await ignoringChanges(() => client.updateStatus(PodDisruptionBudget, { ...budget, status }));
}
