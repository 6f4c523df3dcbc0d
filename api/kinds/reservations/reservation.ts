/**
 * A Reservation holds capacity for tasks, immediately or at a future time, like alloc sets in Borg and
 * reservations in YARN. It holds the capacity through placeholder tasks, called units. A unit has
 * `spec.reservation` set, runs nothing, and is scheduled like any other task. A real task opts in with the
 * `gantry.dev/reservation` label. It is then bound to a unit's node, and uses the capacity that the unit
 * holds.
 */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { conditionOf } from '../../meta/conditions.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { resourceAmounts } from '../../meta/quantity.ts';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  conditionsShape,
  count,
  describedObject,
  objectShape,
  optional,
  quantities,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { gpuMilli } from '../tasks/devices.ts';
import { templateSpecFields } from '../tasks/task-spec.ts';
import { acceptedCondition } from './reservation-units.ts';
import { expectedTime, windowCauses } from './reservation-window.ts';

/**
 * The maximum number of placeholder tasks, which hold a Reservation's capacity. The number is limited because
 * all placeholder tasks of a Reservation are bound in a single store transaction.
 */
const maxUnits = 500;

const { nodeSelector, affinity, topologySpreadConstraints, tolerations } = templateSpecFields;

const reservationSpecShape = describedObject('The capacity to reserve, and when and where to reserve it.', {
  count: withDefault(
    count(
      'The number of placeholder tasks to create. A placeholder task only holds capacity: each one reserves the amount in spec.resources on one node.',
      {
        minimum: 1,
        maximum: maxUnits,
      },
    ),
    1,
  ),
  resources: quantities(
    'The resources to reserve, such as {cpu: 4, memory: 16Gi}. The Reservation creates spec.count placeholder tasks, each of which holds this amount. The amount must fit on one node.',
  ),
  from: optional(
    text(
      'The time from which the capacity must be available: a timestamp such as 2027-01-31T02:00:00Z, or a time of day such as 02:00 for a daily reservation. Defaults to now.',
      { expected: expectedTime },
    ),
  ),
  until: optional(
    text(
      'The time at which the reservation ends, in the same format as `from`. If unset, it lasts until it is deleted.',
      { expected: expectedTime },
    ),
  ),
  timeZone: optional(
    text('The IANA time zone for a daily reservation, such as Europe/Berlin. Defaults to UTC.'),
  ),
  priorityClassName: withDefault(
    text(
      'The PriorityClass of the placeholder tasks that hold the reserved capacity. When the Reservation starts, the placeholders preempt tasks of lower priority if necessary.',
    ),
    'production',
  ),
  nodeSelector,
  affinity,
  topologySpreadConstraints,
  tolerations,
});

const reservationStatusShape = describedObject('The most recently observed state of the reservation.', {
  placed: withDefault(
    count(
      'The number of placeholder tasks that are bound to a node. A placeholder task runs nothing; it only holds capacity for the Reservation.',
    ),
    0,
  ),
  tasks: withDefault(count('The number of tasks that use the reserved capacity.'), 0),
  from: optional(time("The start of the reservation's current or next active period.")),
  until: optional(time("The end of the reservation's current or next active period.")),
  earliest: optional(
    time(
      'The earliest time at which the cluster is expected to have enough free capacity for the reservation, if it does not have enough yet.',
    ),
  ),
  conditions: optional(conditionsShape),
  observedGeneration: optional(count('The generation of the spec that this status describes.')),
});

const description =
  'A Reservation sets aside capacity on nodes. A task uses that capacity by setting the label gantry.dev/reservation to the name of the Reservation.';

const reservationShape = objectShape(names.Reservation, description, {
  spec: reservationSpecShape,
  status: withDefault(reservationStatusShape, {}),
});

export type Reservation = Static<typeof reservationShape>;

export const reservationKind = defineKind<Reservation>({
  ...names.Reservation,
  schema: reservationShape,
  columns: [
    nameColumn,
    textColumn(
      'Status',
      'The state of the reservation: New (not evaluated yet), Planned (accepted, starts later), Waiting (capacity is not held yet), Kept (all capacity is held), Over (ended), or rejected as TooLarge, NoRoom or NotAllowed. The Accepted condition has the details.',
      statusCell,
    ),
    textColumn(
      'Units',
      'The number of placeholder tasks that are bound to a node, out of spec.count. A placeholder task runs nothing; it only holds capacity for the Reservation.',
      ({ spec, status }) => `${status.placed}/${spec.count}`,
    ),
    textColumn(
      'Each',
      'The resources in one unit of the Reservation. The Reservation holds spec.count units, and each unit must fit on a single node.',
      ({ spec }) =>
        Object.entries(spec.resources)
          .map(([name, amount]) => `${name} ${amount}`)
          .join(', '),
    ),
    integerColumn('Tasks', 'The number of tasks that use the reservation.', ({ status }) => status.tasks),
    textColumn('From', 'The start time of the reservation.', ({ spec }) => spec.from ?? ''),
    textColumn('Until', 'The end time of the reservation.', ({ spec }) => spec.until ?? ''),
    ageColumn,
    wideOnly(
      textColumn(
        'Why',
        'A human-readable explanation of the status of the reservation.',
        ({ status }) => conditionOf(status.conditions, acceptedCondition)?.message ?? '',
      ),
    ),
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name),
    validate: reservationCauses,
  },
});

/**
 * Returns the STATUS column of a Reservation, which is the reason of its Accepted condition:
 * - New: the condition is not set yet.
 * - Waiting: some of the requested capacity is not held yet.
 * - Planned: the reservation is accepted, and starts in the future.
 * - Kept: the reservation has started, and all of its capacity is held.
 * - NoRoom: too little capacity will be free at the start time.
 * - TooLarge: the reservation would not fit even in an empty cluster.
 * - NotAllowed: the API server rejected the placeholder tasks that would hold the capacity.
 * - Over: the reservation has expired.
 */
function statusCell({ status }: Reservation): string {
  return conditionOf(status.conditions, acceptedCondition)?.reason ?? 'New';
}

function reservationCauses({ spec }: Reservation): Cause[] {
  const amounts = Object.entries(resourceAmounts(spec.resources));
  const sizes = amounts
    .filter(([, amount]) => !(amount > 0))
    .map(([name]) => ({ field: `spec.resources.${name}`, message: 'must be greater than 0' }));
  const gpus = amounts
    .filter(([name]) => name === gpuMilli)
    .map(([name]) => ({
      field: `spec.resources.${name}`,
      message: `the resource ${gpuMilli} (fractional GPUs) cannot be reserved`,
    }));
  const none =
    amounts.length > 0
      ? []
      : [{ field: 'spec.resources', message: 'must specify at least one resource to reserve' }];
  return [...none, ...sizes, ...gpus, ...windowCauses(spec)];
}
