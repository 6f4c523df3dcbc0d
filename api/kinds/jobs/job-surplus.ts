/** The schema and validation of `spec.surplus`, which runs some of a service's replicas at a lower priority. */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { count, describedObject, text } from '../shapes.ts';

export const surplusShape = describedObject(
  'For a Service job, gives the replicas beyond a core another priority, so that other work can preempt them.',
  {
    coreReplicas: count('The number of replicas that keep the priority of the job.', { minimum: 1 }),
    priorityClassName: text('The PriorityClass of all other replicas.', {
      pattern: '^[a-z0-9]([-.a-z0-9]{0,61}[a-z0-9])?$',
      expected: 'the name of a PriorityClass with at most 63 characters, such as best-effort',
    }),
  },
);

export type Surplus = Static<typeof surplusShape>;

export function surplusCauses({
  type,
  surplus,
  gang,
}: {
  type: string;
  surplus?: Surplus;
  gang?: object;
}): Cause[] {
  return surplus && (type !== 'Service' || gang)
    ? [{ field: 'spec.surplus', message: 'may be set only in a Service job without spec.gang' }]
    : [];
}
