/**
 * Event (core/v1): a human-readable report of something that happened to an object. Retained for up to an hour.
 */

import type { Static } from 'typebox';
import Type from 'typebox';
import type { FieldRequirement } from '../../meta/field-selector.ts';
import { pathSegmentError } from '../../meta/names.ts';
import { dateColumn, defineKind, integerColumn, nameColumn, textColumn, wideOnly } from '../define-kind.ts';
import { integer } from '../kubernetes-shapes.ts';
import { apiVersionOf, names, nodeComponent, podReference } from '../names.ts';
import {
  closedObject,
  objectReferenceShape,
  objectShape,
  optional,
  text,
  time,
  withDefault,
} from '../shapes.ts';
import { coreEventCauses } from './event-rules.ts';

/**
 * The schemas of an Event's fields. The field names are those of the core/v1 Event, not of events.k8s.io/v1.
 */
export const eventFields = {
  involvedObject: withDefault(objectReferenceShape, {}),
  related: optional(objectReferenceShape),
  reason: optional(text('The reason for the event, as one CamelCase word.')),
  message: optional(text('A human-readable description of the event.', { maxLength: 65_536 })),
  type: optional(text('Normal or Warning.')),
  source: optional(closedObject({ component: optional(Type.String()), host: optional(Type.String()) })),
  count: optional(integer('The number of times that the event has occurred.')),
  firstTimestamp: optional(time('When the event first occurred.')),
  lastTimestamp: optional(time('When the event last occurred.')),
  eventTime: optional(time('When the event occurred, with microsecond precision.')),
  reportingComponent: optional(Type.String()),
  reportingInstance: optional(Type.String()),
  action: optional(Type.String()),
  series: optional(
    closedObject({
      count: optional(integer('The number of events in the series.')),
      lastObservedTime: optional(time('When the last event of the series occurred.')),
    }),
  ),
};

const eventShape = objectShape(
  names.Event,
  'An Event reports something that happened to an object in the cluster.',
  eventFields,
);

export type Event = Static<typeof eventShape>;
export type ObjectReference = Static<typeof objectReferenceShape>;

const sourceFields = ['source', 'reportingComponent', 'reportingController'];

export const eventKind = defineKind<Event>({
  ...names.Event,
  schema: eventShape,
  selectableFields: {
    'involvedObject.kind': ({ involvedObject }) => podReference(involvedObject).kind,
    'involvedObject.namespace': ({ involvedObject }) => involvedObject.namespace,
    'involvedObject.name': ({ involvedObject }) => involvedObject.name,
    'involvedObject.uid': ({ involvedObject }) => involvedObject.uid,
    'involvedObject.apiVersion': ({ involvedObject }) => podReference(involvedObject).apiVersion,
    'involvedObject.resourceVersion': ({ involvedObject }) => involvedObject.resourceVersion,
    'involvedObject.fieldPath': ({ involvedObject }) => involvedObject.fieldPath,
    reason: ({ reason }) => reason,
    type: ({ type }) => type,
    // Fall back to `reportingComponent`, because Events created through events.k8s.io have no `source`.
    source: ({ source, reportingComponent }) => source?.component || reportingComponent,
    reportingComponent: ({ reportingComponent }) => reportingComponent,
  },
  columns: [
    dateColumn(
      'Last Seen',
      'When the event last occurred.',
      ({ lastTimestamp, metadata }) => lastTimestamp ?? metadata.creationTimestamp,
    ),
    textColumn('Type', 'Normal or Warning.', ({ type }) => type),
    textColumn('Reason', 'The reason for the event.', ({ reason }) => reason),
    textColumn(
      'Object',
      'The object that the event is about.',
      ({ involvedObject: { kind = '', name = '' } }) => `${kind.toLowerCase()}/${name}`,
    ),
    textColumn('Message', 'What happened.', ({ message }) => message?.trim()),
    wideOnly(
      textColumn('Source', 'The component that reported the event.', ({ source }) =>
        [source?.component, source?.host].filter(Boolean).join(', '),
      ),
    ),
    wideOnly(
      dateColumn('First Seen', 'When the event first occurred.', ({ firstTimestamp }) => firstTimestamp),
    ),
    wideOnly(
      integerColumn('Count', 'The number of times that the event has occurred.', (event) => event.count ?? 1),
    ),
    { ...nameColumn, priority: 1 },
  ],
  readSelector: (requirements) => translateEventSelector(requirements, 'involvedObject'),
  strategy: {
    nameError: pathSegmentError,
    validate: coreEventCauses,
    ttlSeconds: 3600,
    // Events do not need `generation`, because no controller reconciles their changes.
    fieldsOutsideGeneration: Object.keys(eventFields),
  },
});

/** The event source name of node agents in earlier versions of Gantry. */
const formerNodeComponent = 'gantry-node';

/**
 * Makes a field selector accept both names of a kind or a source: Pod and Task, `kubelet` and `gantry-node`.
 * `reference` is the name of the Event field that refers to the involved object, such as `involvedObject`.
 */
export function translateEventSelector(
  requirements: readonly FieldRequirement[],
  reference: string,
): readonly FieldRequirement[] {
  const asksForTasks = requirements.some(
    ({ field, value, equal }) => equal && field === `${reference}.kind` && value === names.Task.kind,
  );
  return requirements.map((requirement) => {
    const { field, value } = requirement;
    // Keep the value Task too, because a custom resource may have that kind.
    if (field === `${reference}.kind` && value === names.Task.kind)
      return { ...requirement, alias: names.Pod.kind };
    if (asksForTasks && field === `${reference}.apiVersion` && value === apiVersionOf(names.Task))
      return { ...requirement, value: apiVersionOf(names.Pod) };
    const isAgent = sourceFields.includes(field) && [nodeComponent, formerNodeComponent].includes(value);
    return isAgent ? { ...requirement, value: nodeComponent, alias: formerNodeComponent } : requirement;
  });
}
