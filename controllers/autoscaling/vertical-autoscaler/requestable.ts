/**
 * Computes the minimum and maximum resource requests that the vertical autoscaler may set for a job's
 * containers. Requests must satisfy the namespace's LimitRanges and must not exceed the largest node.
 * Otherwise new tasks could not start.
 */
import { type Job, LimitRange } from '../../../api/kinds/resources.ts';
import {
  largerAmounts,
  type ResourceAmounts,
  resourceAmounts,
  smallerAmounts,
} from '../../../api/meta/quantity.ts';
import type { ReconcileContext } from '../../../client/controller.ts';

/**
 * Returns the minimum and maximum resource requests that a container may have in the job's namespace.
 * `largest` holds, for each resource, the largest allocatable amount on any node.
 */
export function requestableIn(
  { metadata, spec: { template } }: Job,
  largest: ResourceAmounts,
  { cache }: Pick<ReconcileContext, 'cache'>,
): { least: ResourceAmounts; most: ResourceAmounts } {
  const items = cache(LimitRange)
    .list(metadata.namespace)
    .flatMap(({ spec }) => spec?.limits ?? [])
    .filter(({ type }) => type === 'Container');
  // A container without its own limit gets the default limit, and may not request more than that.
  const defaults = items.map((item) =>
    Object.fromEntries(
      Object.entries(item.default ?? {}).filter(([name]) =>
        template.spec.containers.some(({ resources }) => resources.limits?.[name] === undefined),
      ),
    ),
  );
  return {
    least: items.map(({ min }) => resourceAmounts(min)).reduce(largerAmounts, {}),
    most: [...items.map(({ max }) => max), ...defaults]
      .map((most) => resourceAmounts(most))
      .reduce(smallerAmounts, largest),
  };
}
