/**
 * Decides which running tasks of a job get new resources, and how. This applies to jobs whose vertical
 * autoscaling mode is Auto. Pure functions.
 *
 * - A task is resized in place where possible.
 * - If resizing would restart a task's containers, the task is not resized. It is moved to another node if it
 *   needs more resources, and is otherwise left alone.
 * - If a resize has waited too long for node capacity, the task is moved.
 *
 * A moved task is deleted after a correctly sized replacement is ready on another node.
 *
 * Invariant: a task's requests are never lowered below its own usage.
 */

import {
  isAutoSized,
  requestOverrides,
  sizedResources,
  withSizes,
} from '../../../api/kinds/autoscaling/apply-recommendation.ts';
import type { Recommendation } from '../../../api/kinds/autoscaling/job-sizing.ts';
import { whyCannotSurge } from '../../../api/kinds/disruptions/surge-replacement.ts';
import type { Job, Task } from '../../../api/kinds/resources.ts';
import type { Container } from '../../../api/kinds/tasks/task-container.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { qosClass } from '../../../api/kinds/tasks/task-qos.ts';
import { resizePending } from '../../../api/kinds/tasks/task-resize.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { type ResourceAmounts, resourceAmounts } from '../../../api/meta/quantity.ts';
import { reportedUsageOf } from './measured.ts';
import { rounded } from './recommend.ts';

export interface Resize {
  task: Task;
  spec: Task['spec'];
}

export interface SizingPlan {
  resizes: Resize[];
  /** The task to move to another node. Only one task is moved at a time. */
  move?: Task;
  /** Tasks whose resize is pending because their nodes lack capacity. */
  waiting: Task[];
}

/** How long a pending resize waits for capacity on its node before the task is moved. */
const resizeTimeoutMs = 5 * 60_000;
const ownMargin = 1.15;
/**
 * The autoscaler lowers a resource request only if the recommended value is at most this fraction of the
 * current request.
 */
const worthwhile = 0.9;

/**
 * Maps each task to the last resource recommendation that did not require resizing it. While the task and the
 * recommendation stay the same, the resize check is skipped. This saves work, because in most reconciles most
 * tasks need no change.
 */
const fitting = new WeakMap<Task, Recommendation>();

export function decideSizes(job: Job, tasks: readonly Task[], nowMs: number): SizingPlan {
  const plan: SizingPlan = { resizes: [], waiting: [] };
  if (!job.status.recommendation || !isAutoSized(job)) return plan;
  const stuck: Task[] = [];
  for (const task of tasks) {
    if (task.metadata.deletionTimestamp !== undefined || isTerminal(task.status.phase)) continue;
    const pending = conditionOf(task.status.conditions, resizePending);
    if (pending?.status === 'True') {
      plan.waiting.push(task);
      if (nowMs - Date.parse(pending.lastTransitionTime ?? '') >= resizeTimeoutMs) stuck.push(task);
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

/**
 * Returns the new requests for one container of a task. If the task uses more than the job-wide
 * recommendation, the requests stay high enough to cover the task's own usage.
 */
function ownSizes(job: Job, task: Task, container: Container): ResourceAmounts {
  const sizes = requestOverrides(job, container);
  if (Object.keys(sizes).length === 0) return sizes;
  const has = resourceAmounts(container.resources.requests);
  const reported = reportedUsageOf(task, container.name);
  const used: ResourceAmounts = {
    cpu: reported?.p95['cpu'] ?? Number.POSITIVE_INFINITY,
    memory: reported?.peak['memory'] ?? Number.POSITIVE_INFINITY,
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

/**
 * Returns whether the autoscaler may move any of this job's tasks to another node right now. All replicas
 * must be ready and up to date, with no other move in progress. The job must also be able to start a
 * replacement before it stops the old task. If no other node has room for the replacement, the old task then
 * simply keeps running.
 */
function mayMove(job: Job): boolean {
  const { replicas = 0, readyReplicas = 0, updatedReplicas = 0, leavingReplicas = 0 } = job.status;
  const isWhole = readyReplicas === replicas && updatedReplicas === replicas && leavingReplicas === 0;
  return isWhole && whyCannotSurge(job) === undefined;
}
