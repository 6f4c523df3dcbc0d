/** Validates Events. Both API groups check the core/v1 form, and name its fields in errors as Kubernetes does. */
import type { Cause } from '../../meta/api-error.ts';
import { anyValue, changedFields, type Rule, rules } from '../field-rules.ts';
import { defaultNamespace, systemNamespace } from '../names.ts';
import { among, atLeast, maxLength, qualifiedName } from '../value-rules.ts';

interface EventFacts {
  metadata: { namespace?: string };
  involvedObject: { namespace?: string };
  eventTime?: string;
  series?: { count?: number; lastObservedTime?: string };
}

type Report = Record<'reportingInstance' | 'action' | 'reason' | 'message' | 'eventTime' | 'type', string>;

const shortText = maxLength(128);
const seriesRules: Rule<EventFacts['series']> = { 'count!': atLeast(2), 'lastObservedTime!': anyValue };

/** An event with an `eventTime` comes from a client of the newer kind, and must say who reported what. */
const reportCauses = (reporterField: string) =>
  rules<Report>([
    { 'reportingInstance!': shortText, 'action!': shortText, 'reason!': shortText, message: maxLength(1024) },
    ({ reportingComponent: name }: { reportingComponent?: string }) => ({
      [reporterField]: name ? qualifiedName(name) : 'Required value',
    }),
  ]);
const [coreReportCauses, newerReportCauses] = ['reportingComponent', 'reportingController'].map(reportCauses);

function namespaceCauses({ metadata: { namespace }, involvedObject, eventTime }: EventFacts): Cause[] {
  const isRight = involvedObject.namespace
    ? eventTime || involvedObject.namespace === namespace
    : namespace === defaultNamespace || (eventTime && namespace === systemNamespace);
  return isRight ? [] : [{ field: 'involvedObject.namespace', message: 'does not match event.namespace' }];
}

export function coreEventCauses(event: EventFacts): Cause[] {
  return [...namespaceCauses(event), ...(event.eventTime ? coreReportCauses!(event) : [])];
}

const deprecated = (value: unknown) =>
  (typeof value === 'object' ? Object.keys(value ?? {}).length > 0 : Boolean(value)) && 'needs to be unset';

const newEventCauses = rules<Report>({
  'eventTime!': anyValue,
  'type!': among('Normal', 'Warning'),
  ...{ firstTimestamp: deprecated, lastTimestamp: deprecated, count: deprecated, source: deprecated },
});
const seriesCauses = rules<EventFacts>({ series: seriesRules });

const fixedFields =
  `involvedObject related reason message source firstTimestamp lastTimestamp count type eventTime
  action reportingComponent reportingInstance`.split(/\s+/);

/** Validates a write through events.k8s.io, in which an update can change only the series. */
export function newerEventCauses(event: EventFacts, old: EventFacts | undefined): Cause[] {
  return [
    ...seriesCauses(event),
    ...(old
      ? changedFields(event, old, fixedFields).map((cause) => ({
          ...cause,
          field: cause.field.replace('reportingComponent', 'reportingController'),
        }))
      : [...newEventCauses(event), ...namespaceCauses(event), ...newerReportCauses!(event)]),
  ];
}
