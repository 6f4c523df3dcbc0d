/**
 * Which running tasks of a job in mode Auto get other resources now, and how. Pure.
 *
 *   in place                        ──▶ resize
 *   its containers would restart    ──▶ move, if it has too little
 *   has waited long for room        ──▶ move: it ends when a stand-in of the right size is ready elsewhere
 *
 * Invariant: no task gets less than it uses itself.
 */

import type { Recommendation } from '../../api/kinds/autoscaling/job-sizing.ts';
import { isSizedByUse, sizedResources, sizesOf, withSizes } from '../../api/kinds/autoscaling/sized-tasks.ts';
import { whyNoStandIn } from '../../api/kinds/disruptions/stand-in.ts';
import type { Job, Task } from '../../api/kinds/resources.ts';
import type { Container } from '../../api/kinds/tasks/task-container.ts';
import { isTerminal } from '../../api/kinds/tasks/task-phase.ts';
import { qosClass } from '../../api/kinds/tasks/task-qos.ts';
import { resizePending } from '../../api/kinds/tasks/task-resize.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { type ResourceAmounts, resourceAmounts } from '../../api/meta/quantity.ts';
import { toldOf } from './measured.ts';
import { rounded } from './recommend.ts';

export interface Resize {
  task: Task;
  spec: Task['spec'];
}

export interface SizingPlan {
  resizes: Resize[];
  /** One at a time. */
  move?: Task;
  /** Tasks whose nodes have no room for what they need. */
  waiting: Task[];
}

/** A node may get room soon: until then a task stays where it is. */
const patienceMs = 5 * 60_000;
const ownMargin = 1.15;
/** Less is not worth a change. */
const worthwhile = 0.9;

/** Tasks that need no change by this recommendation: most of them, at most looks. */
const fitting = new WeakMap<Task, Recommendation>();

export function decideSizes(job: Job, tasks: readonly Task[], nowMs: number): SizingPlan {
  const plan: SizingPlan = { resizes: [], waiting: [] };
  if (!job.status.recommendation || !isSizedByUse(job)) return plan;
  const stuck: Task[] = [];
  for (const task of tasks) {
    if (task.metadata.deletionTimestamp !== undefined || isTerminal(task.status.phase)) continue;
    const pending = conditionOf(task.status.conditions, resizePending);
    if (pending?.status === 'True') {
      plan.waiting.push(task);
      if (nowMs - Date.parse(pending.lastTransitionTime ?? '') >= patienceMs) stuck.push(task);
    }
    if (fitting.get(task) === job.status.recommendation) continue;
    const spec = withSizes(task.spec, (container) => ownSizes(job, task, container));
    if (spec === task.spec || qosClass(spec) !== qosClass(task.spec)) {
      fitting.set(task, job.status.recommendation);
      continue;
    }
    if (!wouldRestart(task.spec, spec)) plan.resizes.push({ task, spec });
    else if (grows(task.spec, spec)) stuck.push(task);
  }
  const move = mayMove(job) ? stuck[0] : undefined;
  return { ...plan, ...(move ? { move } : {}) };
}

/** One that works more than the others keeps what it needs for that. */
function ownSizes(job: Job, task: Task, container: Container): ResourceAmounts {
  const sizes = sizesOf(job, container);
  if (Object.keys(sizes).length === 0) return sizes;
  const has = resourceAmounts(container.resources.requests);
  const told = toldOf(task, container.name);
  const used: ResourceAmounts = {
    cpu: told?.p95['cpu'] ?? Number.POSITIVE_INFINITY,
    memory: told?.peak['memory'] ?? Number.POSITIVE_INFINITY,
  };
  for (const name of sizedResources) {
    const [wanted, now = 0] = [sizes[name], has[name]];
    if (wanted === undefined || wanted >= now) continue;
    const needed = Math.max(wanted, rounded(name, used[name]! * ownMargin));
    if (needed > now * worthwhile) delete sizes[name];
    else sizes[name] = needed;
  }
  return sizes;
}

function wouldRestart(before: Task['spec'], next: Task['spec']): boolean {
  return pairs(before, next).some(([old, container]) => {
    const changed = sizedResources.filter(
      (name) =>
        old.resources.requests?.[name] !== container.resources.requests?.[name] ||
        old.resources.limits?.[name] !== container.resources.limits?.[name],
    );
    return (container.resizePolicy ?? []).some(
      ({ resourceName, restartPolicy }) =>
        restartPolicy === 'RestartContainer' && changed.some((name) => name === resourceName),
    );
  });
}

function grows(before: Task['spec'], next: Task['spec']): boolean {
  return pairs(before, next).some(([old, container]) => {
    const [had, has] = [
      resourceAmounts(old.resources.requests),
      resourceAmounts(container.resources.requests),
    ];
    return sizedResources.some((name) => (has[name] ?? 0) > (had[name] ?? 0));
  });
}

function pairs(before: Task['spec'], next: Task['spec']): [Container, Container][] {
  const all = ({ containers, initContainers = [] }: Task['spec']): Container[] => [
    ...containers,
    ...initContainers,
  ];
  const others = all(next);
  return all(before).map((container, at) => [container, others[at]!]);
}

/** Only where a stand-in comes first: so a service loses nothing when there is no room elsewhere. */
function mayMove(job: Job): boolean {
  const { replicas = 0, readyReplicas = 0, updatedReplicas = 0, leavingReplicas = 0 } = job.status;
  const isWhole = readyReplicas === replicas && updatedReplicas === replicas && leavingReplicas === 0;
  return isWhole && whyNoStandIn(job) === undefined;
}
