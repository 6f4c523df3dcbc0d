/**
 * Queue: what jobs that name it in `spec.queue` may use together. What is guaranteed to a queue is always there for it:
 * others may borrow it while it is idle, and give it back when it is wanted. The limit holds whatever is idle.
 *
 * A queue that is deleted lets nobody in any more, and goes when none of its jobs has tasks.
 */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { keepFinalizer } from '../../meta/object-meta.ts';
import { type ResourceList, resourceAmounts } from '../../meta/quantity.ts';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { names, queueFinalizer } from '../names.ts';
import { closedObject, count, objectShape, optional, quantities, withDefault } from '../shapes.ts';

const queueSpecShape = closedObject(
  {
    guaranteed: withDefault(
      quantities(
        'What its jobs can always have, such as cpu: "8". Together with that of all other queues, it is what there is to share.',
      ),
      {},
    ),
    limit: withDefault(quantities('The most its jobs can have. Default: no limit.'), {}),
    weight: withDefault(
      count('Its share, beside other queues, of what is guaranteed and idle.', { minimum: 1, maximum: 1000 }),
      1,
    ),
  },
  { description: 'What its jobs may use.' },
);

const queueStatusShape = closedObject(
  {
    used: withDefault(quantities('What its jobs have, or are allowed to take.'), {}),
    admitted: withDefault(count('Tasks its jobs may have.'), 0),
    waiting: withDefault(count('Tasks its jobs want beside them.'), 0),
    turn: optional(
      count('Counts what was decided about its jobs: who decides on an older state than the last one fails.'),
    ),
  },
  { description: 'What its jobs use, as last decided by the queue controller.' },
);

const description = 'What jobs that name it may use together.';

const queueShape = objectShape(
  names.Queue,
  { spec: withDefault(queueSpecShape, {}), status: withDefault(queueStatusShape, {}) },
  description,
);

export type Queue = Static<typeof queueShape>;

export const queueKind = defineKind<Queue>({
  ...names.Queue,
  description,
  schema: queueShape,
  statusSubresource: true,
  columns: [
    nameColumn,
    {
      name: 'Used',
      type: 'string',
      description: 'What its jobs have.',
      cell: (queue) => textOf(queue.status.used),
    },
    {
      name: 'Guaranteed',
      type: 'string',
      description: 'What they can always have.',
      cell: ({ spec }) => textOf(spec.guaranteed),
    },
    {
      name: 'Limit',
      type: 'string',
      description: 'The most they can have.',
      cell: ({ spec }) => textOf(spec.limit),
    },
    {
      name: 'Tasks',
      type: 'integer',
      description: 'Tasks its jobs may have.',
      cell: ({ status }) => status.admitted,
    },
    {
      name: 'Waiting',
      type: 'integer',
      description: 'Tasks they want beside them.',
      cell: ({ status }) => status.waiting,
    },
    ageColumn,
    {
      name: 'Weight',
      type: 'integer',
      priority: 1,
      description: 'Its share of what is idle.',
      cell: ({ spec }) => spec.weight,
    },
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name),
    applyDefaults: ({ metadata }) => keepFinalizer(metadata, queueFinalizer),
    validate: queueCauses,
  },
});

function textOf(resources: ResourceList): string {
  return Object.entries(resources)
    .map(([name, amount]) => `${name} ${amount}`)
    .join(', ');
}

function queueCauses({ spec }: Queue): Cause[] {
  const [guaranteed, limit] = [resourceAmounts(spec.guaranteed), resourceAmounts(spec.limit)];
  const negative = (field: 'guaranteed' | 'limit', amounts: typeof limit): Cause[] =>
    Object.entries(amounts)
      .filter(([, amount]) => amount < 0)
      .map(([name]) => ({ field: `spec.${field}.${name}`, message: 'must not be negative' }));
  const above = Object.entries(guaranteed)
    .filter(([name, amount]) => amount > (limit[name] ?? Number.POSITIVE_INFINITY))
    .map(([name]) => ({ field: `spec.guaranteed.${name}`, message: 'must not be more than the limit' }));
  return [...negative('guaranteed', guaranteed), ...negative('limit', limit), ...above];
}
