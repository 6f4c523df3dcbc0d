/** What a container of a job can request at all: a size that no LimitRange lets in, or no node has, would keep new tasks away. */
import { type Job, LimitRange } from '../../api/kinds/resources.ts';
import {
  largerAmounts,
  type ResourceAmounts,
  resourceAmounts,
  smallerAmounts,
} from '../../api/meta/quantity.ts';
import type { ReconcileContext } from '../../client/controller.ts';

/** `largest`: the most that any node can give. */
export function requestableIn(
  { metadata }: Job,
  largest: ResourceAmounts,
  { cache }: Pick<ReconcileContext, 'cache'>,
): { least: ResourceAmounts; most: ResourceAmounts } {
  const items = cache(LimitRange)
    .list(metadata.namespace)
    .flatMap(({ spec }) => spec?.limits ?? [])
    .filter(({ type }) => type === 'Container');
  return {
    least: items.map(({ min }) => resourceAmounts(min)).reduce(largerAmounts, {}),
    most: items.map(({ max }) => resourceAmounts(max)).reduce(smallerAmounts, largest),
  };
}
