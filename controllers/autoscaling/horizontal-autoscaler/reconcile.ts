/**
 * The HorizontalPodAutoscaler controller. Every 15 seconds it evaluates each autoscaler's metrics and scales
 * the target. Recent recommendations are held only in memory, so a new leader waits a full stabilization
 * window before it scales down.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  CustomResourceDefinition,
  HorizontalPodAutoscaler,
  Job,
  type Resource,
  Task,
} from '../../../api/kinds/resources.ts';
import { withCondition } from '../../../api/meta/conditions.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import {
  type ControllerDefinition,
  controller,
  generationChanged,
  type ReconcileContext,
  type Result,
} from '../../../client/controller.ts';
import { messageOf } from '../../../lib/errors.ts';
import { ignoringChanges } from '../../toolkit/ignoring-changes.ts';
import { labelIndex, labelKeysOf } from '../../toolkit/label-index.ts';
import { autoscalerStatus, withConditions } from './autoscaler-status.ts';
import { ConflictDetector } from './conflicts.ts';
import { Histories } from './histories.ts';
import { evaluateMetrics } from './metrics.ts';
import { condition, isFailure, type MetricFailure, recommend } from './recommend.ts';
import { kindOf, readScale, type Scale } from './target.ts';

export const intervalMs = 15_000;
/**
 * The minimum interval between status writes when only metric values have changed. Any other change is
 * written immediately.
 */
export const metricsWriteIntervalMs = 60_000;

type Status = HorizontalPodAutoscaler['status'];

export function autoscalerController(): ControllerDefinition {
  const [histories, conflictDetector] = [new Histories(), new ConflictDetector()];
  return controller(HorizontalPodAutoscaler)
    .when(generationChanged)
    .index(Task, labelIndex, labelKeysOf)
    .reads(Job)
    .reads(CustomResourceDefinition)
    .options({ name: 'autoscaler' })
    .reconcileKey(async (key, context) => {
      const autoscaler = context.cache(HorizontalPodAutoscaler).get(key);
      if (autoscaler && autoscaler.metadata.deletionTimestamp === undefined)
        return reconcileAutoscaler(autoscaler, { context, histories, conflictDetector });
      histories.forget(key);
      conflictDetector.forget(key);
      return undefined;
    });
}

async function reconcileAutoscaler(
  autoscaler: HorizontalPodAutoscaler,
  surroundings: AutoscalerContext,
): Promise<Result> {
  const { context } = surroundings;
  const target = await findTarget(autoscaler, context);
  if ('failure' in target)
    context.events.record(autoscaler, { type: 'Warning', reason: 'FailedGetScale', message: target.failure });
  const status =
    'failure' in target
      ? unableToScale(autoscaler, target.failure, context.clock.now())
      : await scaleTarget(autoscaler, target, surroundings);
  await writeStatus({ ...autoscaler, status }, autoscaler.status, surroundings);
  return { requeueAfterMs: intervalMs };
}

interface Target {
  resource: Resource<KubeObject>;
  scale: Scale;
}

async function findTarget(
  { metadata, spec: { scaleTargetRef } }: HorizontalPodAutoscaler,
  context: ReconcileContext,
): Promise<Target | { failure: string }> {
  try {
    const resource = kindOf(scaleTargetRef, context);
    const key = { namespace: metadata.namespace ?? '', name: scaleTargetRef.name };
    return { resource, scale: await readScale(resource, key, context) };
  } catch (error) {
    context.signal.throwIfAborted();
    return { failure: messageOf(error) };
  }
}

function unableToScale({ status }: HorizontalPodAutoscaler, failure: string, nowMs: number): Status {
  const message = `the HPA controller was unable to get the target's current scale: ${failure}`;
  const condition = { type: 'AbleToScale', status: 'False', reason: 'FailedGetScale', message } as const;
  return { ...status, conditions: withCondition(status.conditions, condition, nowMs) };
}

interface AutoscalerContext {
  context: ReconcileContext;
  histories: Histories;
  conflictDetector: ConflictDetector;
}

/**
 * Scales the target and returns the new status. Throws ApiError Conflict if another client changed the target
 * in the meantime; the reconcile is then retried.
 */
async function scaleTarget(
  autoscaler: HorizontalPodAutoscaler,
  { resource, scale }: Target,
  { context, histories, conflictDetector }: AutoscalerContext,
): Promise<Status> {
  const { key, clock, client, events, cache } = context;
  const conflict = conflictDetector.of({
    autoscaler,
    scale,
    isJob: resource === (Job as unknown),
    autoscalers: cache(HorizontalPodAutoscaler),
    jobs: cache(Job),
    tasks: cache(Task),
  });
  if (conflict) {
    events.record(autoscaler, { type: 'Warning', ...conflict });
    return conflictStatus(autoscaler, conflict, clock.now());
  }
  const wanted = scale.spec.replicas ?? 0;
  const { namespace: home = '' } = autoscaler.metadata;
  const { metrics, behavior } = autoscaler.spec;
  const metricResults =
    wanted === 0 ? [] : await evaluateMetrics({ namespace: home, metrics, behavior, scale }, context);
  for (const answer of metricResults)
    if (isFailure(answer)) events.record(autoscaler, { type: 'Warning', ...answer });
  const atMs = clock.monotonicMs();
  const history = histories.of(key, wanted, atMs);
  const decision = recommend({ limits: autoscaler.spec, current: wanted, metricResults, history, atMs });
  const { replicas, recommended, why } = decision;
  if (why !== undefined) {
    const { name, namespace, resourceVersion } = scale.metadata;
    const body = { metadata: { resourceVersion }, spec: { replicas } };
    await client.patch(resource, { namespace, name }, { type: 'merge', body }, { subresource: 'scale' });
    const message = `New size: ${replicas}; reason: ${why}`;
    events.record(autoscaler, { type: 'Normal', reason: 'SuccessfulRescale', message });
  }
  histories.add(key, { recommended, change: replicas - wanted, atMs });
  const running = scale.status.replicas;
  return autoscalerStatus(autoscaler, { decision, wanted, running, metricResults, nowMs: clock.now() });
}

function conflictStatus({ status }: HorizontalPodAutoscaler, conflict: MetricFailure, nowMs: number): Status {
  const ScalingActive = condition('False', conflict.reason, conflict.message);
  return { ...status, conditions: withConditions(status.conditions, { ScalingActive }, nowMs) };
}

async function writeStatus(
  autoscaler: HorizontalPodAutoscaler,
  before: Status,
  { context: { key, client, clock }, histories }: AutoscalerContext,
): Promise<void> {
  const { status } = autoscaler;
  if (isDeepStrictEqual(status, before)) return;
  const nowMs = clock.monotonicMs();
  const isSignificant = !isDeepStrictEqual({ ...status, currentMetrics: before.currentMetrics }, before);
  if (!isSignificant && nowMs < histories.writtenMs(key) + metricsWriteIntervalMs) return;
  await ignoringChanges(() => client.updateStatus(HorizontalPodAutoscaler, autoscaler));
  histories.wrote(key, nowMs);
}
