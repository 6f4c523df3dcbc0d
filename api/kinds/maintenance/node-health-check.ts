/** NodeHealthCheck cordons unhealthy nodes, up to a limit, and uncordons them when they recover (design 0093). */
import type { Static } from 'typebox';
import { durationMs } from '../../../lib/duration.ts';
import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { keepFinalizer } from '../../meta/object-meta.ts';
import { ageColumn, defineKind, integerColumn, nameColumn } from '../define-kind.ts';
import { names } from '../names.ts';
import { cordonFinalizer } from '../nodes/cordon-owner.ts';
import { validateSelector } from '../selector-rules.ts';
import {
  closedObject,
  conditionsShape,
  count,
  describedObject,
  durationText,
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

const specShape = describedObject('Which nodes to check, and how.', {
  nodeSelector: nodeSelectorShape,
  unhealthyConditions: optional(
    list(
      closedObject({
        type: text('The type of a node condition, such as DiskPressure.', { minLength: 1 }),
        status: oneOf(['True', 'False', 'Unknown'], 'The status that is unhealthy.'),
      }),
      'A node fails the check while it has one of these conditions.',
    ),
  ),
  command: optional(hostCommand('A node fails the check while this command fails.')),
  period: withDefault(durationText('How often the command runs, and how long one run may take.'), '30s'),
  unhealthyAfter: withDefault(durationText('How long a node must fail before it is cordoned.'), '2m'),
  healthyAfter: withDefault(durationText('How long a node must pass before it is uncordoned.'), '5m'),
  maxCordoned: withDefault(
    intOrPercent('The maximum number or percentage (rounded up) of selected nodes that this check cordons.'),
    1,
  ),
});

const cordonedNodeShape = closedObject({
  name: text('The name of the node.'),
  message: text('Why the node was cordoned.'),
  healthySince: optional(time('Since when the node has passed the check.')),
});

const statusShape = describedObject('The latest results. Set by the controller.', {
  total: optional(count('The number of selected nodes.')),
  unhealthy: optional(count('The number of nodes that have failed for longer than unhealthyAfter.')),
  cordoned: optional(
    list(cordonedNodeShape, 'The nodes that this check has cordoned.', { maxItems: 20_000 }),
  ),
  conditions: optional(conditionsShape),
});

const description = 'Cordons unhealthy nodes, up to a limit, and uncordons them when they recover.';

const nodeHealthCheckShape = objectShape(names.NodeHealthCheck, description, {
  spec: specShape,
  status: withDefault(statusShape, {}),
});

export type NodeHealthCheck = Static<typeof nodeHealthCheckShape>;
export type CordonedNode = Static<typeof cordonedNodeShape>;

export const nodeHealthCheckKind = defineKind<NodeHealthCheck>({
  ...names.NodeHealthCheck,
  schema: nodeHealthCheckShape,
  columns: [
    nameColumn,
    integerColumn('Nodes', 'The number of selected nodes.', ({ status }) => status.total ?? 0),
    integerColumn('Unhealthy', 'The number of unhealthy nodes.', ({ status }) => status.unhealthy ?? 0),
    integerColumn(
      'Cordoned',
      'The number of nodes that this check has cordoned.',
      ({ status }) => status.cordoned?.length ?? 0,
    ),
    ageColumn,
  ],
  strategy: {
    nameError: (name) => dnsLabelError(name),
    applyDefaults: ({ metadata }) => keepFinalizer(metadata, cordonFinalizer),
    validate: specCauses,
  },
});

function specCauses({ spec }: NodeHealthCheck): Cause[] {
  const { command, period, unhealthyAfter, healthyAfter } = spec;
  const causes = durationCauses({
    'spec.period': period,
    'spec.unhealthyAfter': unhealthyAfter,
    'spec.healthyAfter': healthyAfter,
  });
  // A node counts as failing until the first run of the command has ended.
  if (causes.length === 0 && command && durationMs(unhealthyAfter)! < 2 * durationMs(period)!)
    causes.push({
      field: 'spec.unhealthyAfter',
      message: `must be at least twice spec.period (${period}), got ${unhealthyAfter}`,
    });
  if (!command && !spec.unhealthyConditions?.length)
    causes.push({ field: 'spec', message: 'must have unhealthyConditions, a command, or both' });
  return [
    ...causes,
    ...validateSelector(spec.nodeSelector, 'spec.nodeSelector'),
    ...nodeCountCauses('spec.maxCordoned', spec.maxCordoned),
  ];
}
