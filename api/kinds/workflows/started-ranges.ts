/**
 * The record of the scheduled times for which a CronWorkflow has started a workflow. Consecutive times are
 * stored as one range, so the record stays small and outlives the workflows. Pure functions.
 *
 * Invariant: for every time after `prunedUntil`, the record says exactly whether it has had a run.
 */
import { timestamp } from '../../meta/object-meta.ts';
import { nextTime, type Schedule } from '../jobs/cron-schedule.ts';

/** The times of a schedule between two ends, both inclusive. Ranges of different schedules can overlap. */
export interface StartedRange {
  from: string;
  to: string;
  schedule: string;
  timeZone?: string;
}

/** The part of a CronWorkflow's status that holds the record. The ranges are sorted by their ends. */
export interface StartedRecord {
  startedRanges?: StartedRange[];
  prunedUntil?: string;
}

export const maxStartedRanges = 500;

/** Returns whether the scheduled time is recorded as started. If not, check `isPruned` before assuming no run. */
export function hasStarted(record: StartedRecord, scheduledMs: number, { sinceMs = 0 }: Schedule): boolean {
  const time = timestamp(scheduledMs);
  return (record.startedRanges ?? []).some(
    (range) =>
      range.from <= time &&
      time <= range.to &&
      nextTime({ ...range, sinceMs }, scheduledMs - 1) === scheduledMs,
  );
}

/** Returns whether the time is so old that the record may have lost it. */
export function isPruned({ prunedUntil = '' }: StartedRecord, scheduledMs: number): boolean {
  return timestamp(scheduledMs) <= prunedUntil;
}

export function prunedMessage({ prunedUntil }: StartedRecord): string {
  return `the cron workflow no longer records which times up to ${prunedUntil} had a run; start the backfill after that time, or use --rerun to run every time in its range`;
}

/** Records a time of the schedule `current`, merging adjacent ranges. A full record drops its oldest range. */
export function withStarted(record: StartedRecord, scheduledMs: number, current: Schedule): StartedRecord {
  const { startedRanges: ranges = [], prunedUntil } = record;
  const pruned = prunedUntil === undefined ? {} : { prunedUntil };
  if (isPruned(record, scheduledMs) || hasStarted(record, scheduledMs, current))
    return { startedRanges: ranges, ...pruned };
  const time = timestamp(scheduledMs);
  const { schedule, timeZone } = current;
  const own = ranges.filter((range) => range.schedule === schedule && range.timeZone === timeZone);
  const earlier = own.findLast(({ to }) => to < time);
  const before = earlier && nextTime(current, Date.parse(earlier.to)) === scheduledMs ? earlier : undefined;
  const nextMs = nextTime(current, scheduledMs);
  const after = own.find(({ from }) => Date.parse(from) === nextMs);
  const added = {
    from: before?.from ?? time,
    to: after?.to ?? time,
    schedule,
    ...(timeZone === undefined ? {} : { timeZone }),
  };
  const startedRanges = [...ranges.filter((range) => range !== before && range !== after), added].sort(
    (left, right) => Date.parse(left.to) - Date.parse(right.to),
  );
  const oldest = startedRanges.length > maxStartedRanges ? startedRanges.shift() : undefined;
  return { startedRanges, ...(oldest ? { prunedUntil: oldest.to } : pruned) };
}
