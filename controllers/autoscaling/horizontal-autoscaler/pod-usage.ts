/**
 * Computes a workload's desired replica count from per-pod usage, following the Kubernetes algorithm. Pure
 * functions.
 *
 * - Pods that have terminated or are being deleted are ignored.
 * - Pods that are pending, or recently started and unready, count as idle when scaling up and are otherwise
 *   ignored.
 * - Pods without a sample dampen the change: they count as idle when scaling up and as busy when scaling
 *   down.
 */
import type { Task } from '../../../api/kinds/resources.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { sum } from '../../../lib/sum.ts';

export interface Sample {
  value: number;
  timestampMs: number;
  windowMs: number;
}

export interface MeasuredPod {
  task: Task;
  sample?: Sample | undefined;
  /** The pod's resource request. Set only when the target is a utilization percentage. */
  request?: number;
}

/**
 * The autoscaler's target for a metric: either a percentage of the pods' requests, or an average value per
 * pod.
 */
export type Goal = { utilization: number } | { average: number };

export interface Tolerance {
  up: number;
  down: number;
}

export interface UsageInput {
  pods: readonly MeasuredPod[];
  goal: Goal;
  current: number;
  tolerance: Tolerance;
  nowMs: number;
  /**
   * Whether the metric is CPU. CPU samples from starting pods are ignored, because startup usage is not
   * representative.
   */
  isCpu: boolean;
}

export interface UsageResult {
  replicas: number;
  /** The metric's current value, such as CPU usage, averaged over the ready pods. */
  average: number;
  utilization?: number;
}

const initialisationMs = 5 * 60_000;
const initialReadinessMs = 30_000;

/** Returns the desired replica count and the current usage, or undefined if no pod has a usable sample. */
export function replicasByUsage(question: UsageInput): UsageResult | undefined {
  const { goal, current, tolerance } = question;
  const { ready, unready, missing } = grouped(question);
  if (ready.length === 0) return undefined;
  const used = ready.map(({ sample, request = 0 }) => ({ value: sample?.value ?? 0, request }));
  const ratio = ratioOf(used, goal);
  const answer = {
    average: averageOf(used),
    ...('utilization' in goal ? { utilization: utilizationOf(used) } : {}),
  };
  const isMore = ratio > 1;
  if (missing.length === 0 && !(isMore && unready.length > 0))
    return { ...answer, replicas: isTolerated(ratio, tolerance) ? current : Math.ceil(ratio * ready.length) };
  const busy = ({ request = 0 }: MeasuredPod): number =>
    'average' in goal ? goal.average : (request * Math.max(100, goal.utilization)) / 100;
  const guessed = [
    ...missing.map((pod) => ({ value: isMore ? 0 : busy(pod), request: pod.request ?? 0 })),
    ...(isMore ? unready.map(({ request = 0 }) => ({ value: 0, request })) : []),
  ];
  const all = [...used, ...guessed];
  const likely = ratioOf(all, goal);
  const replicas = Math.ceil(likely * all.length);
  const isTurned = isMore ? likely < 1 || replicas < current : likely > 1 || replicas > current;
  return { ...answer, replicas: isTurned || isTolerated(likely, tolerance) ? current : replicas };
}

export function isTolerated(ratio: number, { up, down }: Tolerance): boolean {
  return ratio >= 1 - down && ratio <= 1 + up;
}

function grouped({ pods, isCpu, nowMs }: UsageInput): Record<'ready' | 'unready' | 'missing', MeasuredPod[]> {
  const groups = { ready: [] as MeasuredPod[], unready: [] as MeasuredPod[], missing: [] as MeasuredPod[] };
  for (const pod of pods) {
    const { metadata, status } = pod.task;
    if (metadata.deletionTimestamp !== undefined || isTerminal(status.phase)) continue;
    if (status.phase === 'Pending') groups.unready.push(pod);
    else if (!pod.sample) groups.missing.push(pod);
    else if (isCpu && isStarting(pod.task, pod.sample, nowMs)) groups.unready.push(pod);
    else groups.ready.push(pod);
  }
  return groups;
}

function isStarting({ status }: Task, { timestampMs, windowMs }: Sample, nowMs: number): boolean {
  const ready = conditionOf(status.conditions, 'Ready');
  if (!ready || status.startTime === undefined) return true;
  const startMs = Date.parse(status.startTime);
  const changedMs = Date.parse(ready.lastTransitionTime ?? status.startTime);
  if (nowMs < startMs + initialisationMs)
    return ready.status === 'False' || timestampMs < changedMs + windowMs;
  return ready.status === 'False' && changedMs < startMs + initialReadinessMs;
}

interface Used {
  value: number;
  request: number;
}

const averageOf = (used: readonly Used[]): number => sum(used.map(({ value }) => value)) / used.length;
const utilizationOf = (used: readonly Used[]): number =>
  Math.floor((100 * sum(used.map(({ value }) => value))) / sum(used.map(({ request }) => request)));

function ratioOf(used: readonly Used[], goal: Goal): number {
  return 'average' in goal ? averageOf(used) / goal.average : utilizationOf(used) / goal.utilization;
}
