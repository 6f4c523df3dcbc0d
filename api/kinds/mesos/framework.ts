/**
 * A Framework represents a Mesos-style scheduler that makes its own placement decisions. The scheduler
 * receives resource offers from Gantry's Mesos master, and launches tasks on the offered resources. The
 * master records the scheduler's connection state in the Framework object. The Framework owns the launched
 * tasks, so deleting the Framework terminates them.
 */
import type { Static } from 'typebox';
import Type from 'typebox';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { defaultMesosRole } from '../jobs/job-labels.ts';
import { names } from '../names.ts';
import {
  count,
  describedObject,
  flag,
  list,
  objectShape,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';

const frameworkSpecShape = describedObject(
  'The framework information that the scheduler provided when it subscribed.',
  {
    roles: withDefault(
      list(
        Type.String(),
        'The roles for which the framework receives offers. A role is the name of a Queue, or a path below one, such as research/crawl.',
      ),
      [defaultMesosRole],
    ),
    failoverTimeoutSeconds: withDefault(
      count(
        "The number of seconds for which the framework's tasks keep running after its scheduler disconnects. Defaults to 0, which terminates them immediately.",
      ),
      0,
    ),
    capabilities: withDefault(
      list(Type.String(), 'The Mesos framework capabilities that the scheduler supports.'),
      [],
    ),
    user: optional(text("The user that the framework's tasks run as, as declared by its scheduler.")),
    principal: optional(text("The principal that the framework's scheduler authenticated as.")),
    hostname: optional(text("The host on which the framework's scheduler runs.")),
    webUrl: optional(text("The URL of the framework's web UI.")),
  },
);

const frameworkStatusShape = describedObject('The most recently observed state of the framework.', {
  connected: withDefault(flag("Whether the framework's scheduler is currently connected."), false),
  suppressedRoles: optional(list(Type.String(), 'The roles for which the framework has suppressed offers.')),
  registeredTime: optional(time("The time at which the framework's scheduler first subscribed.")),
  reregisteredTime: optional(time("The time at which the framework's scheduler last resubscribed.")),
  disconnectedTime: optional(time("The time at which the framework's scheduler disconnected.")),
  tasks: withDefault(count("The number of the framework's tasks that have not terminated."), 0),
});

const description = 'A Mesos-style scheduler that receives resource offers and launches tasks on them.';

const frameworkShape = objectShape(names.Framework, description, {
  spec: withDefault(frameworkSpecShape, {}),
  status: withDefault(frameworkStatusShape, {}),
});

export type Framework = Static<typeof frameworkShape>;

export const frameworkKind = defineKind<Framework>({
  ...names.Framework,
  schema: frameworkShape,
  columns: [
    nameColumn,
    textColumn('Status', "Whether the framework's scheduler is connected.", ({ status }) =>
      status.connected ? 'Connected' : 'Disconnected',
    ),
    textColumn('Roles', 'The roles for which the framework receives offers.', ({ spec }) =>
      spec.roles.join(','),
    ),
    integerColumn('Tasks', 'The number of tasks that have not terminated.', ({ status }) => status.tasks),
    ageColumn,
    wideOnly(
      textColumn(
        'Host',
        "The host on which the framework's scheduler runs.",
        ({ spec }) => spec.hostname ?? '<none>',
      ),
    ),
  ],
  strategy: {},
});
