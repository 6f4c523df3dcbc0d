/**
 * Reservation: room that is kept for tasks, now or at a time, as Borg's alloc sets and YARN's reservations do. Each of its
 * units is a task that runs nothing (`spec.reservation`), placed like others; tasks with its label are bound into units.
 */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { conditionOf } from '../../meta/conditions.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { resourceAmounts } from '../../meta/quantity.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import {
  closedObject,
  conditionsShape,
  count,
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
import { windowCauses } from './reservation-window.ts';

/** Bound in one transaction of the store, as a gang's tasks are. */
const maxUnits = 500;

const { nodeSelector, affinity, topologySpreadConstraints, tolerations } = templateSpecFields;

const reservationSpecShape = closedObject(
  {
    count: withDefault(count('How many units of room to keep.', { minimum: 1, maximum: maxUnits }), 1),
    resources: quantities('What each unit has, on one node, such as {cpu: 4, memory: 16Gi}.'),
    from: optional(
      text(
        'From when the room is to be there: a time such as 2027-01-31T02:00:00Z, or one of each day, such as 02:00. Default: now.',
      ),
    ),
    until: optional(text('Until when: written like `from`. Default: as long as the reservation exists.')),
    timeZone: optional(
      text('Of times of the day, by its name in the IANA database, such as Europe/Berlin. Default: UTC.'),
    ),
    priorityClassName: withDefault(
      text('PriorityClass of the units: they displace what is lower when their time has come.'),
      'production',
    ),
    nodeSelector,
    affinity,
    topologySpreadConstraints,
    tolerations,
  },
  { description: 'The room to keep.' },
);

const reservationStatusShape = closedObject(
  {
    placed: withDefault(count('Units that have their room.'), 0),
    tasks: withDefault(count('Tasks that use them.'), 0),
    from: optional(time('When its time begins, or began.')),
    until: optional(time('When its time ends.')),
    earliest: optional(time('Of one that was refused: when it would fit, as far as is known.')),
    conditions: optional(conditionsShape),
    observedGeneration: optional(count('The generation of the spec that this status describes.')),
  },
  { description: 'What has become of it.' },
);

const description = 'Room that is kept for tasks with its label.';

const reservationShape = objectShape(
  names.Reservation,
  { spec: reservationSpecShape, status: withDefault(reservationStatusShape, {}) },
  description,
);

export type Reservation = Static<typeof reservationShape>;
export type ReservationSpec = Reservation['spec'];

export const reservationKind = defineKind<Reservation>({
  ...names.Reservation,
  description,
  schema: reservationShape,
  statusSubresource: true,
  columns: [
    nameColumn,
    { name: 'Status', type: 'string', description: 'What has become of it.', cell: statusCell },
    {
      name: 'Units',
      type: 'string',
      description: 'Units that have their room, of all.',
      cell: ({ spec, status }) => `${status.placed}/${spec.count}`,
    },
    {
      name: 'Each',
      type: 'string',
      description: 'What each unit has.',
      cell: ({ spec }) =>
        Object.entries(spec.resources)
          .map(([name, amount]) => `${name} ${amount}`)
          .join(', '),
    },
    { name: 'Tasks', type: 'integer', description: 'Tasks that use it.', cell: ({ status }) => status.tasks },
    {
      name: 'From',
      type: 'string',
      description: 'When its time begins.',
      cell: ({ spec }) => spec.from ?? '',
    },
    { name: 'Until', type: 'string', description: 'When it ends.', cell: ({ spec }) => spec.until ?? '' },
    ageColumn,
    {
      name: 'Why',
      type: 'string',
      priority: 1,
      description: 'Why it is so.',
      cell: ({ status }) => conditionOf(status.conditions, acceptedCondition)?.message ?? '',
    },
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name),
    validate: reservationCauses,
  },
});

/** The reason of the condition is the word for people: Waiting, Planned, Kept, NoRoom, TooLarge, NotAllowed, Over. */
function statusCell({ status }: Reservation): string {
  return conditionOf(status.conditions, acceptedCondition)?.reason ?? 'New';
}

function reservationCauses({ spec }: Reservation): Cause[] {
  const amounts = Object.entries(resourceAmounts(spec.resources));
  const sizes = amounts
    .filter(([, amount]) => !(amount > 0))
    .map(([name]) => ({ field: `spec.resources.${name}`, message: 'must be more than 0' }));
  const gpus = amounts
    .filter(([name]) => name === gpuMilli)
    .map(([name]) => ({ field: `spec.resources.${name}`, message: 'cannot be reserved in parts' }));
  const none = amounts.length > 0 ? [] : [{ field: 'spec.resources', message: 'must name what to keep' }];
  return [...none, ...sizes, ...gpus, ...windowCauses(spec)];
}
