/** Formats the Conditions and Events tables that all `gantry describe` output shares. */
import type { Event } from '../../api/kinds/resources.ts';
import type { Condition } from '../../api/meta/conditions.ts';
import { age } from '../../lib/terminal/age.ts';
import type { Entry } from './outline.ts';

export function conditionEntries(conditions: readonly Condition[] = [], nowMs: number): Entry[] {
  if (conditions.length === 0) return [];
  const rows = conditions.map(({ type, status, lastTransitionTime, reason = '', message = '' }) => [
    type,
    status,
    lastTransitionTime ? age(lastTransitionTime, nowMs) : '',
    reason,
    message,
  ]);
  return [{ key: 'Conditions', rows: [['TYPE', 'STATUS', 'SINCE', 'REASON', 'MESSAGE'], ...rows] }];
}

/** Returns the Events table, oldest first, so that the latest event is at the bottom of the screen. */
export function eventEntries(events: readonly Event[], nowMs: number): Entry[] {
  if (events.length === 0) return [{ key: 'Events', value: '<none>' }];
  const sorted = [...events].sort(byTime);
  const rows = sorted.map((event) => [
    event.type ?? '',
    event.reason ?? '',
    ageText(event, nowMs),
    event.source?.component ?? event.reportingComponent ?? '',
    event.message?.trim().replace(/\s*\n\s*/g, ' ') ?? '',
  ]);
  return [{ key: 'Events', rows: [['TYPE', 'REASON', 'AGE', 'FROM', 'MESSAGE'], ...rows] }];
}

/**
 * Orders events by time. Timestamps have one-second resolution, so ties are broken by resourceVersion (write
 * order).
 */
function byTime(left: Event, right: Event): number {
  const byVersion = (left.metadata.resourceVersion ?? '').localeCompare(
    right.metadata.resourceVersion ?? '',
    'en',
    { numeric: true },
  );
  return lastSeen(left).localeCompare(lastSeen(right)) || byVersion;
}

function lastSeen({ series, lastTimestamp, eventTime, metadata }: Event): string {
  return series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? metadata.creationTimestamp ?? '';
}

function ageText(event: Event, nowMs: number): string {
  const count = event.series?.count ?? event.count ?? 1;
  const last = age(lastSeen(event), nowMs);
  return count > 1 && event.firstTimestamp
    ? `${last} (x${count} over ${age(event.firstTimestamp, nowMs)})`
    : last;
}
