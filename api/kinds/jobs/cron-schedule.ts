/**
 * When a cron job is due: five fields as Kubernetes reads them, `@daily` and the like, or `@every 90m`, in a time zone. A
 * time of day that a change of the clocks skips comes right after it, and one that it repeats comes once. What comes every
 * so many minutes or hours goes on as before.
 */
import { Cron } from 'croner';
import { sumDurationMs } from '../../../lib/duration.ts';
import { Memo } from '../../../lib/memo.ts';

export interface Schedule {
  schedule: string;
  /** Of the IANA database; UTC when absent. */
  timeZone?: string;
  /** From when `@every` counts, in milliseconds since the epoch; default: the epoch. */
  sinceMs?: number;
}

const fields = 'minute, hour, day of the month, month and day of the week';
const parsed = new Memo<string, Cron>(1000);

/** The first time after `afterMs`, in milliseconds since the epoch; undefined: there is none. Throws on what is no schedule. */
export function nextTime(schedule: Schedule, afterMs: number): number | undefined {
  const everyMs = intervalOf(schedule);
  if (everyMs !== undefined) return lastTick(schedule, everyMs, afterMs) + everyMs;
  return cronOf(schedule).nextRun(new Date(afterMs))?.getTime();
}

/** The last time after `afterMs`, and not after `untilMs`. */
export function lastTime(
  schedule: Schedule,
  { afterMs, untilMs }: { afterMs: number; untilMs: number },
): number | undefined {
  const everyMs = intervalOf(schedule);
  if (everyMs !== undefined) {
    const lastMs = lastTick(schedule, everyMs, untilMs);
    return lastMs > afterMs ? lastMs : undefined;
  }
  const [last] = cronOf(schedule).previousRuns(1, new Date(untilMs + 1));
  return last && last.getTime() > afterMs ? last.getTime() : undefined;
}

export function scheduleProblem(schedule: string): string | undefined {
  if (intervalOf({ schedule }) !== undefined) return undefined;
  if (/^(?:CRON_)?TZ=/.test(schedule)) return 'must not name a time zone: timeZone does';
  if (schedule.startsWith('@') ? schedule.startsWith('@every') : schedule.trim().split(/\s+/).length !== 5)
    return `wants five fields (${fields}), or @hourly, @daily, @weekly, @monthly, @yearly or @every 1h30m`;
  try {
    cronOf({ schedule });
  } catch (error) {
    return (error as Error).message.replace('CronPattern: ', '');
  }
  return nextTime({ schedule }, Date.UTC(2000, 0)) === undefined ? 'never comes' : undefined;
}

export function timeZoneProblem(timeZone: string): string | undefined {
  try {
    new Intl.DateTimeFormat('en', { timeZone });
    return undefined;
  } catch {
    return 'is no time zone of the IANA database, such as Europe/Berlin';
  }
}

/** Of `@every`, a minute at least: jobs are named after theirs. */
function intervalOf({ schedule }: Schedule): number | undefined {
  const [, written] = /^@every\s+((?:\d+(?:\.\d*)?(?:ms|[hms]))+)$/.exec(schedule) ?? [];
  if (written === undefined) return undefined;
  return Math.max(60_000, Math.round(sumDurationMs(written) / 1000) * 1000);
}

/** The last moment up to `untilMs` that is a whole number of intervals after the beginning. */
function lastTick({ sinceMs = 0 }: Schedule, everyMs: number, untilMs: number): number {
  return sinceMs + Math.floor((untilMs - sinceMs) / everyMs) * everyMs;
}

const lastOfField = [59, 23, 31, 12, 6];

/** `5/15` is every 15th from 5 on. */
function withWholeRanges(schedule: string): string {
  const written = schedule.trim().split(/\s+/);
  return written
    .map((field, at) =>
      field.replaceAll(/(^|,)(\w+)\//g, (_all, before, first) => `${before}${first}-${lastOfField[at]}/`),
    )
    .join(' ');
}

function cronOf({ schedule, timeZone = 'UTC' }: Schedule): Cron {
  const text = schedule.startsWith('@') ? schedule : withWholeRanges(schedule.replaceAll('?', '*'));
  return parsed.get(JSON.stringify([text, timeZone]), () => {
    return new Cron(text, { timezone: timeZone, mode: '5-part', fixedTimeRule: 'no-wildcard' });
  });
}
