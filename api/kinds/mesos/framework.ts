/**
 * Framework: a scheduler that places for itself. It is offered room, and launches tasks on it; who speaks for it is
 * written by whoever makes the offers. Its tasks belong to it: they end with the object.
 */
import type { Static } from 'typebox';
import Type from 'typebox';
import { ageColumn, defineKind, nameColumn } from '../define-kind.ts';
import { everybodysRole } from '../jobs/job-labels.ts';
import { names } from '../names.ts';
import {
  closedObject,
  count,
  flag,
  list,
  objectShape,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';

const frameworkSpecShape = closedObject(
  {
    roles: withDefault(
      list(
        Type.String(),
        'On whose behalf it is offered room: names of queues, or of parts of one, such as research/crawl.',
      ),
      [everybodysRole],
    ),
    failoverTimeoutSeconds: withDefault(
      count('How long its tasks go on when nobody speaks for it. Default: they end at once.'),
      0,
    ),
    capabilities: withDefault(list(Type.String(), 'What it is prepared for, in the words of Mesos.'), []),
    user: optional(text('As whom it says that its tasks run.')),
    principal: optional(text('As whom its scheduler has logged in.')),
    hostname: optional(text('Where its scheduler runs.')),
    webUrl: optional(text('Its own pages.')),
  },
  { description: 'What its scheduler said of it.' },
);

const frameworkStatusShape = closedObject(
  {
    connected: withDefault(flag('Whether its scheduler listens.'), false),
    suppressedRoles: optional(list(Type.String(), 'For which of its roles it wants no offers.')),
    registeredTime: optional(time('When its scheduler first subscribed.')),
    reregisteredTime: optional(time('When it last did.')),
    disconnectedTime: optional(time('Since when nobody has listened.')),
    tasks: withDefault(count('Tasks that have not ended.'), 0),
  },
  { description: 'How it is.' },
);

const description = 'A scheduler that is offered room, and launches tasks on it.';

const frameworkShape = objectShape(
  names.Framework,
  { spec: withDefault(frameworkSpecShape, {}), status: withDefault(frameworkStatusShape, {}) },
  description,
);

export type Framework = Static<typeof frameworkShape>;

export const frameworkKind = defineKind<Framework>({
  ...names.Framework,
  description,
  schema: frameworkShape,
  statusSubresource: true,
  columns: [
    nameColumn,
    {
      name: 'Status',
      type: 'string',
      description: 'Whether its scheduler listens.',
      cell: ({ status }) => (status.connected ? 'Connected' : 'Disconnected'),
    },
    {
      name: 'Roles',
      type: 'string',
      description: 'On whose behalf it is offered room.',
      cell: ({ spec }) => spec.roles.join(','),
    },
    {
      name: 'Tasks',
      type: 'integer',
      description: 'Tasks that have not ended.',
      cell: ({ status }) => status.tasks,
    },
    ageColumn,
    {
      name: 'Host',
      type: 'string',
      priority: 1,
      description: 'Where its scheduler runs.',
      cell: ({ spec }) => spec.hostname ?? '<none>',
    },
  ],
  strategy: {},
});
