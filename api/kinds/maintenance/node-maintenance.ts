/** NodeMaintenance drains, updates, reboots and checks nodes, a few at a time (design 0093). */
import type { Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { keepFinalizer } from '../../meta/object-meta.ts';
import { ageColumn, defineKind, integerColumn, nameColumn, textColumn } from '../define-kind.ts';
import { scheduleProblem, timeZoneProblem } from '../jobs/cron-schedule.ts';
import { names } from '../names.ts';
import { cordonFinalizer } from '../nodes/cordon-owner.ts';
import { validateSelector } from '../selector-rules.ts';
import {
  closedObject,
  conditionsShape,
  count,
  describedObject,
  durationText,
  flag,
  intOrPercent,
  list,
  objectShape,
  oneOf,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { durationCauses, hostCommand, nodeCountCauses, nodeSelectorShape } from './fields.ts';

const windowShape = describedObject(
  'When updates may start. An update that has started continues after the window closes.',
  {
    schedule: text('When the window opens, as a cron expression such as "0 2 * * sat".'),
    duration: durationText('How long the window stays open.'),
    timeZone: optional(text('The IANA time zone of the schedule, such as Europe/Berlin. Defaults to UTC.')),
  },
);

const drainShape = describedObject('How each node is drained.', {
  timeout: withDefault(durationText('How long the drain of one node may take.'), '30m'),
  force: optional(flag('If true, tasks that no controller would recreate are evicted too.')),
  allowDowntime: optional(
    flag(
      'If true, tasks that fit on no other node, such as those with local volumes, are evicted and stay pending until there is room. Disruption budgets still apply.',
    ),
  ),
});

const updateShape = describedObject('What to run on each drained node.', {
  command: hostCommand('The command that updates the node.'),
  timeout: withDefault(durationText('How long to wait for the command. It is not killed afterwards.'), '30m'),
});

const rebootShape = describedObject('Whether and how each node is rebooted after its update.', {
  policy: withDefault(
    oneOf(['Never', 'IfRequired', 'Always'], 'Whether to reboot. IfRequired reboots if requiredFile exists.'),
    'Never',
  ),
  command: optional(hostCommand('The command that reboots the node. Required unless the policy is Never.')),
  requiredFile: withDefault(
    text('The file on the node that indicates that a reboot is required.', {
      pattern: '^/',
      expected: 'an absolute path',
    }),
    '/var/run/reboot-required',
  ),
  timeout: withDefault(durationText('How long the node may take to reboot and become ready.'), '15m'),
});

const checkShape = describedObject(
  'The check before a node is uncordoned. The node and its per-node tasks in kube-system must always be ready.',
  {
    command: optional(hostCommand('A command that must succeed.')),
    timeout: withDefault(durationText('How long the check may take.'), '10m'),
  },
);

const specShape = describedObject('Which nodes to update, how, and when.', {
  nodeSelector: nodeSelectorShape,
  concurrency: withDefault(
    intOrPercent('The maximum number or percentage (rounded up) of selected nodes in progress at once.'),
    1,
  ),
  window: optional(windowShape),
  drain: withDefault(drainShape, {}),
  update: optional(updateShape),
  reboot: withDefault(rebootShape, {}),
  check: withDefault(checkShape, {}),
  round: withDefault(count('Increase this number to update all selected nodes again.'), 1),
  retry: withDefault(count('Increase this number to repeat the step that failed on each failed node.'), 0),
  suspend: optional(flag('If true, no more updates start.')),
});

const nodeName = text('The name of the node.');
const allNodes = { maxItems: 20_000 };

const activeNodeShape = closedObject({
  name: nodeName,
  step: oneOf(['Selected', 'Draining', 'Updating', 'Rebooting', 'Checking'], 'The current step.'),
  startTime: time('When the scheduler selected the node.'),
  stepTime: time('When the timeout of the current step started.'),
  stopFirst: optional(
    list(
      text('The UID of a task.'),
      'The tasks that fit on no other node, and so do not wait for a replacement.',
    ),
  ),
  cordoned: optional(flag('Whether this maintenance cordoned the node.')),
  task: optional(text('The task in kube-system that runs the command of the current step.')),
  bootID: optional(text("The node's boot ID when the command started.")),
  message: optional(text('What the step is waiting for, or why it failed.')),
  evictionProblem: optional(text('Why a task cannot leave the node yet.')),
  failure: optional(text('The reason for the failure of the step, as one CamelCase word.')),
});

const waitingNodeShape = closedObject({ name: nodeName, message: text('Why the node cannot start.') });

const statusShape = describedObject(
  'The progress of the current round. Set by the controller and the scheduler.',
  {
    observedGeneration: optional(count('The metadata.generation that the status is based on.')),
    phase: optional(oneOf(['Running', 'Paused', 'Complete', 'Failed'], 'A one-word summary of the round.')),
    round: optional(count('The round that the status describes.')),
    retry: optional(count('The last value of spec.retry that the controller acted on.')),
    total: optional(count('The number of nodes in the round.')),
    updated: optional(list(nodeName, 'The nodes that have finished this round, in order.', allNodes)),
    active: optional(list(activeNodeShape, 'The nodes that are in progress or have failed.', allNodes)),
    blocked: optional(list(waitingNodeShape, 'Up to ten nodes that the scheduler cannot drain now.')),
    deferred: optional(list(waitingNodeShape, 'The nodes that etcd or shared storage needs now.', allNodes)),
    secondsPerNode: optional(count('The mean time that a node took in the latest round.')),
    conditions: optional(conditionsShape),
  },
);

const description = 'Drains, updates, reboots and checks nodes, a few at a time.';

const nodeMaintenanceShape = objectShape(names.NodeMaintenance, description, {
  spec: specShape,
  status: withDefault(statusShape, {}),
});

export type NodeMaintenance = Static<typeof nodeMaintenanceShape>;
export type ActiveNode = Static<typeof activeNodeShape>;
export type WaitingNode = Static<typeof waitingNodeShape>;

export const nodeMaintenanceKind = defineKind<NodeMaintenance>({
  ...names.NodeMaintenance,
  schema: nodeMaintenanceShape,
  columns: [
    nameColumn,
    integerColumn('Round', 'The current round.', ({ spec, status }) => status.round ?? spec.round),
    textColumn(
      'Updated',
      'How many of the nodes have finished.',
      ({ status }) => `${status.updated?.length ?? 0}/${status.total ?? 0}`,
    ),
    textColumn('Active', 'The nodes in progress.', activeCell),
    textColumn('Status', 'The state of the round.', ({ status }) => status.phase ?? 'Pending'),
    ageColumn,
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name),
    applyDefaults: ({ metadata }) => keepFinalizer(metadata, cordonFinalizer),
    beginDeletion: ({ metadata }) => {
      // A foreground deletion would kill the running commands. The cordon finalizer waits for them instead.
      if (metadata.finalizers?.includes(cordonFinalizer))
        metadata.finalizers = metadata.finalizers.filter((name) => name !== 'foregroundDeletion');
    },
    validate: (object, old) => [...specCauses(object), ...windowCauses(object), ...roundCauses(object, old)],
    warnings: ({ spec: { reboot } }) =>
      reboot.command && reboot.policy === 'Never'
        ? ['spec.reboot.command has no effect, because spec.reboot.policy is Never']
        : [],
  },
});

function activeCell({ status: { active = [] } }: NodeMaintenance): string {
  if (active.length > 2) return `${active.length} nodes`;
  return active.map(({ name, step, failure }) => `${name}:${failure ?? step}`).join(',') || '<none>';
}

function specCauses({ spec }: NodeMaintenance): Cause[] {
  const { drain, update, reboot, check } = spec;
  const causes = [
    ...validateSelector(spec.nodeSelector, 'spec.nodeSelector'),
    ...nodeCountCauses('spec.concurrency', spec.concurrency),
    ...durationCauses({
      'spec.window.duration': spec.window?.duration,
      'spec.drain.timeout': drain.timeout,
      'spec.update.timeout': update?.timeout,
      'spec.reboot.timeout': reboot.timeout,
      'spec.check.timeout': check.timeout,
    }),
  ];
  if (reboot.policy === 'Never' && !update)
    causes.push({ field: 'spec.update', message: 'is required if spec.reboot.policy is Never' });
  if (reboot.policy !== 'Never' && !reboot.command)
    causes.push({
      field: 'spec.reboot.command',
      message: `is required if the policy is ${reboot.policy}, for example [systemctl, reboot]; there is no default, because the nodes of a local cluster would reboot your own machine`,
    });
  return causes;
}

function windowCauses({ spec: { window } }: NodeMaintenance): Cause[] {
  if (!window) return [];
  const problems = {
    'spec.window.schedule': scheduleProblem(window.schedule)?.replace(
      'spec.timeZone',
      'spec.window.timeZone',
    ),
    'spec.window.timeZone': timeZoneProblem(window.timeZone ?? 'UTC'),
  };
  return Object.entries(problems).flatMap(([field, message]) => (message ? [{ field, message }] : []));
}

/** Validates a change of the round, so that applying an outdated manifest cannot update all nodes again. */
function roundCauses({ spec }: NodeMaintenance, old?: NodeMaintenance): Cause[] {
  if (!old || spec.round >= old.spec.round) return [];
  return [{ field: 'spec.round', message: `must not decrease from ${old.spec.round}, got ${spec.round}` }];
}
