/**
 * Detects HorizontalPodAutoscalers that would override each other's replica counts, because they have the
 * same target or their targets select the same pods. All of them then stop scaling and report the conflict.
 *
 * Overlapping pod selectors are detected only after both autoscalers have been reconciled once, because that
 * is when their targets' selectors are read.
 */
import type { HorizontalPodAutoscaler, Job, Task } from '../../../api/kinds/resources.ts';
import { matchesLabels, parseLabelSelector } from '../../../api/meta/label-selector.ts';
import { type KubeObject, keyOf } from '../../../api/meta/object-meta.ts';
import type { ObjectReader } from '../../../client/object-cache.ts';
import type { MetricFailure } from './recommend.ts';
import type { Scale } from './target.ts';

export interface ConflictInput {
  autoscaler: HorizontalPodAutoscaler;
  scale: Scale;
  /** Whether the scale target is a Gantry Job. */
  isJob: boolean;
  autoscalers: ObjectReader<HorizontalPodAutoscaler>;
  jobs: ObjectReader<Job>;
  tasks: ObjectReader<Task>;
}

export class ConflictDetector {
  readonly #selectors = new Map<string, string>();

  /**
   * Returns the conflict that prevents the autoscaler from scaling its target, or undefined if there is none.
   */
  of({ autoscaler, scale, isJob, autoscalers, jobs, tasks }: ConflictInput): MetricFailure | undefined {
    const { namespace = '' } = autoscaler.metadata;
    const { selector = '' } = scale.status;
    this.#selectors.set(keyOf(autoscaler), selector);
    if (isJob && jobs.get({ namespace, name: scale.metadata.name })?.spec.scale)
      return {
        reason: 'TargetScalesItself',
        message: `job ${scale.metadata.name} has its own autoscaling (spec.scale), so this autoscaler is inactive; remove one of the two`,
      };
    const requirements = parseLabelSelector(selector);
    const pods = tasks.list(namespace).filter(({ metadata }) => matchesLabels(requirements, metadata.labels));
    const all = autoscalers
      .list(namespace)
      .filter((other) => isSameTarget(other, autoscaler) || this.#selectsAny(other, pods))
      .map(keyOf)
      .sort();
    if (all.length < 2) return undefined;
    const message = `pods by selector ${selector} are controlled by multiple HPAs: [${all.join(' ')}]`;
    return { reason: 'AmbiguousSelector', message };
  }

  forget(key: string): void {
    this.#selectors.delete(key);
  }

  #selectsAny(autoscaler: HorizontalPodAutoscaler, pods: readonly KubeObject[]): boolean {
    const selector = this.#selectors.get(keyOf(autoscaler));
    if (selector === undefined || selector === '') return false;
    const requirements = parseLabelSelector(selector);
    return pods.some(({ metadata }) => matchesLabels(requirements, metadata.labels));
  }
}

/** Returns whether two autoscalers reference the same object, ignoring the API version. */
function isSameTarget(one: HorizontalPodAutoscaler, other: HorizontalPodAutoscaler): boolean {
  const [left, right] = [one, other].map(({ spec: { scaleTargetRef: target } }) =>
    [target.apiVersion?.replace(/\/.*/, ''), target.kind, target.name].join(' '),
  );
  return left === right;
}
