/** Event (core/v1): something that happened to an object, for people. Kept for an hour. */
import type { Static } from 'typebox';
import Type from 'typebox';
import type { FieldRequirement } from '../../meta/field-selector.ts';
import { defineKind, nameColumn } from '../define-kind.ts';
import { names, nodeComponent, storedReference } from '../names.ts';
import {
  closedObject,
  count,
  objectReferenceShape,
  objectShape,
  optional,
  text,
  withDefault,
} from '../shapes.ts';

const nullableTime = (description: string) =>
  Type.Unsafe<string>({ anyOf: [{ type: 'string' }, { type: 'null' }], description });

/** In the words of core/v1. */
export const eventFields = {
  involvedObject: withDefault(objectReferenceShape, {}),
  related: optional(objectReferenceShape),
  reason: optional(text('One CamelCase word.')),
  message: optional(text('For people.', { maxLength: 65_536 })),
  type: optional(text('Normal or Warning.')),
  source: optional(closedObject({ component: optional(Type.String()), host: optional(Type.String()) })),
  count: optional(count('How often it happened.')),
  firstTimestamp: optional(nullableTime('When first.')),
  lastTimestamp: optional(nullableTime('When last.')),
  eventTime: optional(nullableTime('When; microseconds.')),
  reportingComponent: optional(Type.String()),
  reportingInstance: optional(Type.String()),
  action: optional(Type.String()),
  series: optional(
    closedObject({
      count: optional(Type.Integer()),
      lastObservedTime: optional(nullableTime('When last.')),
    }),
  ),
};

const eventShape = objectShape(names.Event, eventFields, 'Something that happened to an object.');

export type Event = Static<typeof eventShape>;
export type ObjectReference = Static<typeof objectReferenceShape>;

const sourceFields = ['source', 'reportingComponent', 'reportingController'];

export const eventKind = defineKind<Event>({
  ...names.Event,
  description: 'Something that happened to an object.',
  schema: eventShape,
  statusSubresource: false,
  selectableFields: {
    'involvedObject.kind': ({ involvedObject }) => involvedObject.kind,
    'involvedObject.namespace': ({ involvedObject }) => involvedObject.namespace,
    'involvedObject.name': ({ involvedObject }) => involvedObject.name,
    'involvedObject.uid': ({ involvedObject }) => involvedObject.uid,
    'involvedObject.apiVersion': ({ involvedObject }) => involvedObject.apiVersion,
    'involvedObject.resourceVersion': ({ involvedObject }) => involvedObject.resourceVersion,
    'involvedObject.fieldPath': ({ involvedObject }) => involvedObject.fieldPath,
    reason: ({ reason }) => reason,
    type: ({ type }) => type,
    // Those of events.k8s.io have no source.
    source: ({ source, reportingComponent }) => source?.component || reportingComponent,
    reportingComponent: ({ reportingComponent }) => reportingComponent,
  },
  columns: [
    {
      name: 'Last Seen',
      type: 'date',
      description: 'When last.',
      cell: ({ lastTimestamp, metadata }) => lastTimestamp ?? metadata.creationTimestamp,
    },
    { name: 'Type', type: 'string', description: 'Normal or Warning.', cell: ({ type }) => type },
    { name: 'Reason', type: 'string', description: 'One word.', cell: ({ reason }) => reason },
    {
      name: 'Object',
      type: 'string',
      description: 'What it happened to.',
      cell: ({ involvedObject: { kind = '', name = '' } }) => `${kind.toLowerCase()}/${name}`,
    },
    {
      name: 'Message',
      type: 'string',
      description: 'What happened.',
      cell: ({ message }) => message?.trim(),
    },
    {
      name: 'Source',
      type: 'string',
      priority: 1,
      description: 'Who says so.',
      cell: ({ source }) => [source?.component, source?.host].filter(Boolean).join(', '),
    },
    {
      name: 'First Seen',
      type: 'date',
      priority: 1,
      description: 'When first.',
      cell: ({ firstTimestamp }) => firstTimestamp,
    },
    {
      name: 'Count',
      type: 'integer',
      priority: 1,
      description: 'How often.',
      cell: (event) => event.count ?? 1,
    },
    { ...nameColumn, priority: 1 },
  ],
  readSelector: (requirements) => aboutStored(requirements, 'involvedObject'),
  strategy: {
    ttlSeconds: 3600,
    // Nobody follows an event from one state to the next.
    fieldsOutsideGeneration: Object.keys(eventFields),
    applyDefaults: (event) => {
      event.involvedObject = storedReference(event.involvedObject);
    },
  },
});

/**
 * Whoever asks for the events of a Pod means those of the task, and by `kubelet` the agent of a node. `reference`: the field
 * that says what an event is about.
 */
export function aboutStored(
  requirements: readonly FieldRequirement[],
  reference: string,
): readonly FieldRequirement[] {
  const asked = (name: string) =>
    requirements.find(({ field, equal }) => equal && field === `${reference}.${name}`);
  const [kind, apiVersion] = [asked('kind'), asked('apiVersion')];
  const stored =
    kind && storedReference({ kind: kind.value, ...(apiVersion ? { apiVersion: apiVersion.value } : {}) });
  return requirements.map((requirement) => {
    const { field, value } = requirement;
    if (stored && requirement === kind) return { ...kind, value: stored.kind };
    if (stored && requirement === apiVersion) return { ...apiVersion, value: stored.apiVersion ?? '' };
    const isAgent = sourceFields.includes(field) && value === 'kubelet';
    return isAgent ? { ...requirement, value: nodeComponent } : requirement;
  });
}
