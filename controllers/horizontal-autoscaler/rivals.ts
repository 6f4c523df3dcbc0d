/**
 * Who else scales the same workload. Two that each bring it to their own number would do so for ever: all of them stop,
 * and say why. The selectors of the others are known once each has looked at its target.
 */
import type { HorizontalPodAutoscaler, Job, Task } from '../../api/kinds/resources.ts';
import { matchesLabels, parseLabelSelector } from '../../api/meta/label-selector.ts';
import { type KubeObject, keyOf } from '../../api/meta/object-meta.ts';
import type { ObjectReader } from '../../client/object-cache.ts';
import type { Failure } from './recommend.ts';
import type { Scale } from './target.ts';

export interface RivalQuestion {
  autoscaler: HorizontalPodAutoscaler;
  scale: Scale;
  /** Whether the target is a job. */
  isJob: boolean;
  autoscalers: ObjectReader<HorizontalPodAutoscaler>;
  jobs: ObjectReader<Job>;
  tasks: ObjectReader<Task>;
}

export class Rivals {
  readonly #selectors = new Map<string, string>();

  /** Why the autoscaler must leave its target alone; undefined: it is the only one. */
  of({ autoscaler, scale, isJob, autoscalers, jobs, tasks }: RivalQuestion): Failure | undefined {
    const { namespace = '' } = autoscaler.metadata;
    const { selector = '' } = scale.status;
    this.#selectors.set(keyOf(autoscaler), selector);
    if (isJob && jobs.get({ namespace, name: scale.metadata.name })?.spec.scale)
      return {
        reason: 'TargetScalesItself',
        message: `job ${scale.metadata.name} scales by itself (spec.scale): this autoscaler does nothing`,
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

/** Versions of a group are the same kind. */
function isSameTarget(one: HorizontalPodAutoscaler, other: HorizontalPodAutoscaler): boolean {
  const [left, right] = [one, other].map(({ spec: { scaleTargetRef: target } }) =>
    [target.apiVersion?.replace(/\/.*/, ''), target.kind, target.name].join(' '),
  );
  return left === right;
}
