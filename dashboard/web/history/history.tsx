/**
 * Shows the last day's history of an object or of the whole cluster. The view has charts of resource usage
 * and requests, and a timeline for the same time range.
 */
import type { ComponentChildren } from 'preact';
import { useCallback, useMemo, useState } from 'preact/hooks';
import type { TimelineEntry } from '../../../api/kinds/history/journal-entry.ts';
import type { MeasurementScope, Measurements } from '../../../api/kinds/history/measurements.ts';
import { systemClock } from '../../../lib/clock.ts';
import { Loaded } from '../components.tsx';
import { usePolled } from '../polled.ts';
import { Chart } from './chart.tsx';
import { chartsOf, marksOf } from './measured-lines.ts';
import type { Range } from './range.ts';
import { Timeline } from './timeline.tsx';

const hourMs = 3_600_000;
const spans = [1, 6, 24];
const everyMs = 60_000;

interface HistoryProps {
  of: MeasurementScope;
  namespace?: string;
  name?: string;
  /** The object whose timeline is shown, such as `job/web`. */
  target?: string;
  /** Content to show between the charts and the timeline. */
  children?: ComponentChildren;
}

export function HistoryView({ of, namespace, name, target, children }: HistoryProps) {
  const query = new URLSearchParams({ of, ...(namespace ? { namespace } : {}), ...(name ? { name } : {}) });
  const measured = usePolled<Measurements>(`/measurements?${query}`, { everyMs });
  const about = new URLSearchParams({ ...(namespace ? { namespace } : {}), ...(target ? { target } : {}) });
  const happened = usePolled<TimelineEntry[]>(`/timeline?${about}`, { everyMs });
  const [chosen, setChosen] = useState<Range | number>(6);
  const choose = useCallback((range: Range) => setChosen(range), []);
  const data = measured.data;
  const charts = useMemo(() => (data ? chartsOf(data) : []), [data]);
  const marks = useMemo(() => marksOf(happened.data ?? [], of), [happened.data, of]);
  const { range, whole } = useMemo(() => rangesOf(chosen, data?.times ?? []), [chosen, data]);
  return (
    <section aria-label="The last day">
      <h2>
        The last{' '}
        {spans.map((hours) => (
          <button key={hours} type="button" aria-pressed={chosen === hours} onClick={() => setChosen(hours)}>
            {hours === 1 ? 'hour' : `${hours} hours`}
          </button>
        ))}
      </h2>
      <Loaded of={measured}>
        {({ times }) =>
          times.length < 2 ? (
            <p class="quiet">Metrics are sampled every minute. The chart appears after the second sample.</p>
          ) : (
            <div class="charts">
              {charts.map((chart) => (
                <Chart key={chart.title} {...{ ...chart, times, marks, range, whole, choose }} />
              ))}
            </div>
          )
        }
      </Loaded>
      {children}
      <Loaded of={happened}>{(items) => <Timeline items={items} range={range} />}</Loaded>
    </section>
  );
}

/**
 * Returns the selected time range and the full time range of the charts. Neither starts before the first
 * sample. `chosen` is either a time range or a number of hours. A number selects that many hours, ending now.
 */
function rangesOf(chosen: Range | number, times: readonly number[]): { range: Range; whole: Range } {
  const toMs = Math.max(systemClock.now(), times.at(-1) ?? 0);
  const firstMs = Math.min(times[0] ?? 0, toMs - 5 * 60_000);
  const whole = { fromMs: Math.max(firstMs, toMs - 24 * hourMs), toMs };
  if (typeof chosen !== 'number') return { range: chosen, whole };
  return { range: { fromMs: Math.max(whole.fromMs, toMs - chosen * hourMs), toMs }, whole };
}
