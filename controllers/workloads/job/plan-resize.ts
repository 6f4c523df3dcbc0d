/**
 * Updates tasks in place if only the resources in their template have changed. Pure functions.
 *
 * The task's template hash label records each stage, so that a task never claims a template that it does not
 * match, even if the controller stops or the template changes midway:
 *
 *   old hash ─▶ resizing-BASE-SECONDS ─▶ the resize is written and applied ─▶ new hash
 *                                     └─▶ it is refused, does not fit or times out ─▶ the task is replaced
 *
 * BASE is the hash of the template without resources, and SECONDS the time at which the resize began.
 */
import { isAutoSized } from '../../../api/kinds/autoscaling/apply-recommendation.ts';
import { resizingPrefix, templateHashLabel } from '../../../api/kinds/jobs/job-labels.ts';
import { isOfWorkload } from '../../../api/kinds/pods/pod-owner.ts';
import type { Job, Task } from '../../../api/kinds/resources.ts';
import {
  isAdmitted,
  resizeCauses,
  resizeInProgress,
  withResources,
} from '../../../api/kinds/tasks/task-resize.ts';
import { isConditionTrue } from '../../../api/meta/conditions.ts';
import { sameJson } from '../../../lib/json.ts';
import { jobFor } from './held-back.ts';
import { needsRestart } from './needs-restart.ts';
import { earlier, type Plan, type ResizeTask } from './plan.ts';
import type { TaskFacts } from './task-facts.ts';
import { templateHash } from './task-template.ts';

type Containers = Pick<Task['spec'], 'containers' | 'initContainers'>;

const timeoutMs = 60_000;
const markPattern = new RegExp(`^${resizingPrefix}(\\w+)-(\\d+)$`);

export interface ResizePlan extends Plan {
  /** The facts for the rolling update, in which the tasks that can be resized count as up to date. */
  facts: readonly TaskFacts[];
}

interface Limits {
  indexes: ReadonlySet<number>;
  /** How many tasks may be in the middle of their update. */
  atOnce: number;
  nowMs: number;
}

export function planResizes(
  job: Job,
  facts: readonly TaskFacts[],
  { indexes, atOnce, nowMs }: Limits,
): ResizePlan {
  if (!resizesInPlace(job) || facts.every(({ updated }) => updated)) return { facts, actions: [] };
  const live = facts.filter((fact) => fact.live && indexes.has(fact.index));
  const alone = [...Map.groupBy(live, ({ index }) => index).values()]
    .filter(({ length }) => length === 1)
    .flat();
  const resizable = new Set(
    alone.filter(
      (fact) => !fact.updated && !fact.isLastStable && canResize(jobFor(job, fact.index), fact, nowMs),
    ),
  );
  // Count tasks that are being replaced, and unavailable new tasks, so that a bad size does not reach all tasks.
  // Unscheduled new tasks do not count, because they may be waiting for the capacity that the resizes free.
  const isBusy = (fact: TaskFacts): boolean =>
    resizable.has(fact)
      ? markOf(fact.task) !== undefined
      : !fact.updated || (fact.latest && !fact.available && fact.task.spec.nodeName !== undefined);
  let free = atOnce - live.filter(isBusy).length;
  const actions: ResizeTask[] = [];
  let wakeAtMs: number | undefined;
  for (const { task, index } of resizable) {
    if (!markOf(task) && free-- <= 0) continue;
    const next = nextStage(jobFor(job, index), task, nowMs);
    if (typeof next === 'number') wakeAtMs = earlier(wakeAtMs, next);
    else actions.push(next);
  }
  return {
    facts: facts.map((fact) => (resizable.has(fact) ? { ...fact, updated: true } : fact)),
    actions,
    ...(wakeAtMs === undefined ? {} : { wakeAtMs }),
  };
}

function resizesInPlace(job: Job): boolean {
  const { template, update } = job.spec;
  const { resize = isOfWorkload(template.metadata) ? 'Replace' : 'InPlace', onDelete, paused, keep } = update;
  return resize === 'InPlace' && !onDelete && !paused && !keep?.onDelete && !isAutoSized(job);
}

/** `job` has the template that the task should get. */
function canResize(job: Job, { task, ready, leaving }: TaskFacts, nowMs: number): boolean {
  if (!ready || leaving || !isAdmitted(task)) return false;
  const mark = markOf(task);
  if (
    mark
      ? mark.base !== baseHash(job)
      : hashWith(job, task.spec) !== task.metadata.labels?.[templateHashLabel]
  )
    return false;
  if (mark && isInProgress(task) && mark.sinceMs + timeoutMs <= nowMs) return false;
  const resized = withResources(task.spec, job.spec.template.spec);
  return !needsRestart(task.spec, resized) && resizeCauses(resized, task.spec).length === 0;
}

/** Returns the next write for a task, or the time until which to wait. */
function nextStage(job: Job, task: Task, nowMs: number): ResizeTask | number {
  const mark = markOf(task);
  if (!mark)
    return {
      type: 'resize',
      task,
      change: { hash: `${resizingPrefix}${baseHash(job)}-${Math.floor(nowMs / 1000)}` },
    };
  const spec = withResources(task.spec, job.spec.template.spec);
  if (!sameJson(spec, task.spec)) return { type: 'resize', task, change: { spec } };
  if (isInProgress(task)) return mark.sinceMs + timeoutMs;
  const provenAtMs = mark.sinceMs + job.spec.update.minReadySeconds * 1000;
  return provenAtMs > nowMs ? provenAtMs : { type: 'resize', task, change: { hash: templateHash(job) } };
}

const isInProgress = ({ status }: Task): boolean => isConditionTrue(status.conditions, resizeInProgress);

function markOf({ metadata }: Task): { base: string; sinceMs: number } | undefined {
  const [, base, seconds] = markPattern.exec(metadata.labels?.[templateHashLabel] ?? '') ?? [];
  return base === undefined ? undefined : { base, sinceMs: Number(seconds) * 1000 };
}

/** Returns the hash that the job's template would have with the resources of these containers. */
function hashWith(job: Job, containers: Containers): string {
  const { metadata, spec } = job.spec.template;
  return templateHash({
    ...job,
    spec: { ...job.spec, template: { metadata, spec: withResources(spec, containers) } },
  });
}

function baseHash(job: Job): string {
  const { containers, initContainers = [] } = job.spec.template.spec;
  const emptied = <C>(container: C): C => ({ ...container, resources: {} });
  return hashWith(job, { containers: containers.map(emptied), initContainers: initContainers.map(emptied) });
}
