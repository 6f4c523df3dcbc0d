/** Times that keep up with the clock. */
import { distinctUntilChanged, interval, map, share } from 'rxjs';
import { systemClock } from '../../../lib/clock.ts';
import { humanDuration } from '../../../lib/duration.ts';
import { useObserved } from '../data/observed.ts';
import { timeText } from './time-text.ts';

const seconds = interval(1000).pipe(share());

/** Renders the component again only when the text changes. */
function useClockText(textAt: (nowMs: number) => string, key: string): string {
  useObserved(
    () =>
      seconds.pipe(
        map(() => textAt(systemClock.now())),
        distinctUntilChanged(),
      ),
    key,
  );
  return textAt(systemClock.now());
}

/** Shows `5m ago` or `in 3h`, and the exact time as a tooltip. */
export function RelativeTime({ time = '' }: { time: string | undefined }) {
  const ms = Date.parse(time);
  const text = useClockText(
    (nowMs) => (ms > nowMs + 1000 ? `in ${humanDuration(ms - nowMs)}` : `${humanDuration(nowMs - ms)} ago`),
    time,
  );
  return Number.isNaN(ms) ? null : (
    <time dateTime={time} title={timeText(ms, 'full')}>
      {text}
    </time>
  );
}

/** Shows the time from `from` until `to`, or until now. */
export function Duration({ from = '', to }: { from: string | undefined; to?: string | undefined }) {
  const text = useClockText(
    (nowMs) => humanDuration(Math.max(0, (to ? Date.parse(to) : nowMs) - Date.parse(from))),
    `${from} ${to}`,
  );
  return from === '' ? null : text;
}
