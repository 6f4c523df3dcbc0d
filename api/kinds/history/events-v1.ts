/**
 * Event (events.k8s.io/v1): core/v1 events, served with the newer field names. Events are stored once, so an
 * event written through either API is visible through both.
 */

import type { AnyObject, KubeObject } from '../../meta/object-meta.ts';
import { defineKind } from '../define-kind.ts';
import { apiVersionOf, names } from '../names.ts';
import { objectShape } from '../shapes.ts';
import { type Event, eventFields, eventKind, type ObjectReference, translateEventSelector } from './event.ts';
import { newerEventCauses } from './event-rules.ts';

/** Maps core/v1 field names to events.k8s.io names. Other fields have the same name in both. */
const eventsV1FieldNames: Readonly<Record<string, string>> = {
  involvedObject: 'regarding',
  message: 'note',
  reportingComponent: 'reportingController',
  source: 'deprecatedSource',
  firstTimestamp: 'deprecatedFirstTimestamp',
  lastTimestamp: 'deprecatedLastTimestamp',
  count: 'deprecatedCount',
};
const coreFieldNames = Object.fromEntries(
  Object.entries(eventsV1FieldNames).map(([older, newer]) => [newer, older]),
);

type NewerEvent = KubeObject & {
  regarding: ObjectReference;
};

function renameFields<T extends object>(object: T, words: Readonly<Record<string, string>>): T {
  return Object.fromEntries(Object.entries(object).map(([name, value]) => [words[name] ?? name, value])) as T;
}

function shown(stored: AnyObject): AnyObject {
  const event = { ...renameFields(stored, eventsV1FieldNames), apiVersion: apiVersionOf(names.NewerEvent) };
  return { ...event, eventTime: timeOf(stored) } as AnyObject;
}

/**
 * Returns the Event's eventTime. Clients require this field, but core/v1 Events often lack it. In that case,
 * returns firstTimestamp or the creation time instead.
 */
function timeOf(stored: AnyObject): unknown {
  const { eventTime, firstTimestamp, metadata } = stored as Event;
  return eventTime ?? (firstTimestamp ?? metadata.creationTimestamp)?.replace(/Z$/, '.000000Z') ?? null;
}

function stored(event: AnyObject, before?: AnyObject): Event {
  const { eventTime, ...older } = renameFields(event, coreFieldNames) as AnyObject & { eventTime?: unknown };
  const own = before as { eventTime?: unknown } | undefined;
  const time = own && own.eventTime === undefined && eventTime === timeOf(before!) ? undefined : eventTime;
  return {
    ...older,
    apiVersion: apiVersionOf(names.Event),
    ...(time === undefined ? {} : { eventTime: time }),
  } as Event;
}

export const newerEventKind = defineKind<NewerEvent>({
  ...names.NewerEvent,
  description: 'An event about an object, in the events.k8s.io format.',
  schema: objectShape(
    names.NewerEvent,
    'An Event reports something that happened to an object in the cluster.',
    renameFields(eventFields, eventsV1FieldNames),
  ),
  view: { show: shown, store: stored },
  selectableFields: Object.fromEntries(
    Object.entries(eventKind.selectableFields ?? {}).map(([field, read]) => {
      const [first = '', ...rest] = field.split('.');
      return [[eventsV1FieldNames[first] ?? first, ...rest].join('.'), read as never];
    }),
  ),
  columns: eventKind.columns.map((column) => ({
    ...column,
    cell: (event, nowMs) => column.cell(stored(event), nowMs),
  })),
  readSelector: (requirements) => translateEventSelector(requirements, 'regarding'),
  strategy: {
    validate: (event, old) => newerEventCauses(stored(event), old && stored(old)),
    fieldsOutsideGeneration: Object.keys(renameFields(eventFields, eventsV1FieldNames)),
    ...(eventKind.strategy.ttlSeconds === undefined ? {} : { ttlSeconds: eventKind.strategy.ttlSeconds }),
  },
});
