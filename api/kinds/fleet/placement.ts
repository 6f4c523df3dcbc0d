/** The schema of a placement: the constraints on the member clusters that may run a workload. */
import Type, { type Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { dnsLabelError, labelValueError } from '../../meta/names.ts';
import { validateSelector } from '../selector-rules.ts';
import { describedObject, labelSelectorShape, list, optional, text } from '../shapes.ts';

export const placementShape = describedObject(
  'Runs the workload in member clusters instead of this cluster. A member must satisfy all constraints, and the selector applies to its labels. An empty placement allows every member that the namespace may use.',
  {
    clusters: optional(
      list(text('The name of a MemberCluster.'), 'Allows only these members.', { minItems: 1 }),
    ),
    regions: optional(
      list(text('The name of a region.'), 'Allows only members in these regions.', { minItems: 1 }),
    ),
    selector: optional(labelSelectorShape),
    maxCost: optional(
      Type.Number({ minimum: 0, description: 'Allows only members with at most this cost.' }),
    ),
  },
);

export type Placement = Static<typeof placementShape>;

export function placementCauses({ clusters = [], regions = [], selector }: Placement, path: string): Cause[] {
  return [
    ...clusters.flatMap((name, index) => causeIf(`${path}.clusters[${index}]`, dnsLabelError(name))),
    ...regions.flatMap((name, index) => causeIf(`${path}.regions[${index}]`, labelValueError(name))),
    ...validateSelector(selector, `${path}.selector`),
  ];
}
