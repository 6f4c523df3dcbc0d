/**
 * Formats a Probe object for `gantry describe`. Shows what the Probe checks, the results so far, and how much
 * of the error budget remains under its availability objective.
 */
import {
  availabilityIn,
  budgetLeft,
  countChecks,
  dayMs,
  hourMs,
  percent,
} from '../../api/kinds/probes/availability.ts';
import { currentProbeState } from '../../api/kinds/probes/probe-state.ts';
import type { Probe } from '../../api/kinds/resources.ts';
import { metadataEntries, valueEntries } from './generic.ts';
import { notificationEntries } from './notifications.ts';
import { type Entry, line, section, timestampWithAge } from './outline.ts';

const windows = [
  ['1h', hourMs],
  ['1d', dayMs],
  ['30d', 30 * dayMs],
] as const;

export function describeProbe(probe: Probe, nowMs: number): Entry[] {
  const { metadata: _metadata, spec, status } = probe;
  const { notify: _notify, ...asked } = spec;
  const { history = {}, latencyMilliseconds: latency } = status;
  const left = budgetLeft(history, spec, nowMs);
  const rows = windows.map(([name, windowMs]) => {
    const { good, bad } = countChecks(history, windowMs, nowMs);
    return [name, percent(availabilityIn(history, windowMs, nowMs)) ?? '', String(good), String(bad)];
  });
  return [
    ...metadataEntries(probe, nowMs),
    ...section('Check', valueEntries(asked)),
    ...line('State', currentProbeState(probe, nowMs)),
    ...line('Since', timestampWithAge(status.since, nowMs)),
    ...line('As of', asOf(probe, nowMs)),
    ...line('Why', status.message),
    ...line('Latency', latency === undefined ? undefined : `${latency}ms`),
    ...line('Certificate', status.certificateEndTime && `expires at ${status.certificateEndTime}`),
    ...line(
      'Objective',
      left === undefined
        ? undefined
        : `target of ${spec.objective} availability over 30 days; ${percent(left)} of the error budget remains`,
    ),
    { key: 'Availability', rows: [['WINDOW', 'SHARE', 'GOOD', 'BAD'], ...rows] },
    ...notificationEntries(status.notifications, nowMs),
  ];
}

/**
 * Formats the time of a Probe's last check, as recorded in its status. Later checks may have run, because a
 * check that leaves the Probe's state unchanged is not always recorded.
 */
function asOf({ spec, status }: Probe, nowMs: number): string | undefined {
  const written = timestampWithAge(status.lastProbeTime, nowMs);
  return (
    written &&
    `${written}; the probe runs every ${spec.periodSeconds}s, but its status is written only once a minute or when the state changes`
  );
}
