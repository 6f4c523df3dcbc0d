/**
 * The record of the scheduled times for which a CronWorkflow has started a workflow. Consecutive times are
 * stored as one range, so the record stays small and outlives the workflows. Pure functions.
 */
import { timestamp } from '../../meta/object-meta.ts';
import { nextTime, type Schedule } from '../jobs/cron-schedule.ts';

/** Both ends are inclusive. A list of ranges is sorted, and its ranges do not overlap. */
export interface StartedRange {
  from: string;
  to: string;
}

export const maxStartedRanges = 200;

export function hasStarted(ranges: readonly StartedRange[] | undefined, scheduledMs: number): boolean {
  const time = timestamp(scheduledMs);
  return (ranges ?? []).some(({ from, to }) => from <= time && time <= to);
}

/** Adds a scheduled time, and joins it to the ranges next to it. */
export function withStarted(
  ranges: readonly StartedRange[] | undefined = [],
  scheduledMs: number,
  schedule: Schedule,
): StartedRange[] {
  if (hasStarted(ranges, scheduledMs)) return [...ranges];
  const time = timestamp(scheduledMs);
  const earlier = ranges.filter(({ to }) => to < time);
  const later = ranges.filter(({ from }) => from > time);
  const touch = (left: string | undefined, right: string | undefined): boolean =>
    left !== undefined && right !== undefined && nextTime(schedule, Date.parse(left)) === Date.parse(right);
  const added = {
    from: (touch(earlier.at(-1)?.to, time) && earlier.pop()?.from) || time,
    to: (touch(time, later[0]?.from) && later.shift()?.to) || time,
  };
  const others = [...earlier, ...later];
  // A schedule that often misses times has many short ranges. Forgetting one of those loses the least.
  const forgotten =
    others.length < maxStartedRanges
      ? undefined
      : others.reduce((shortest, range) => (lengthMs(range) < lengthMs(shortest) ? range : shortest));
  return [...earlier, added, ...later].filter((range) => range !== forgotten);
}

function lengthMs({ from, to }: StartedRange): number {
  return Date.parse(to) - Date.parse(from);
}
