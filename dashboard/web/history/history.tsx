/** The last day of an object or of the cluster: charts of its usage, and the timeline for the same range. */
import { useMemo, useState } from 'preact/hooks';
import type { TimelineEntry } from '../../../api/kinds/history/journal-entry.ts';
import {
  isTrafficScope,
  type MeasurementScope,
  type Measurements,
} from '../../../api/kinds/history/measurements.ts';
import { systemClock } from '../../../lib/clock.ts';
import { useFetched } from '../data/fetched.ts';
import { withQuery } from '../data/request.ts';
import { lazy } from '../ui/lazy.tsx';
import { Card, Empty, Loaded } from '../ui/panels.tsx';
import { counted } from '../ui/units.ts';
import { chartsOf, marksOf } from './measured-lines.ts';
import type { Range } from './range.ts';
import { Timeline } from './timeline.tsx';

const Chart = lazy(async () => (await import('./chart.tsx')).Chart);
const hourMs = 3_600_000;
const spans = [1, 6, 24];
/** How often to poll the metrics and the timeline, which have no watch. */
const everyMs = 30_000;

interface HistoryProps {
  /** Unset for an object without metrics. */
  of: MeasurementScope | undefined;
  namespace?: string | undefined;
  name?: string | undefined;
  /** The object whose timeline is shown, such as `job/web`. */
  target?: string;
  /** A change of this value, such as the object's resourceVersion, fetches the timeline again. */
  version?: string | undefined;
}

/** A time range, or a number of hours that ends now. */
type Chosen = Range | number;

export function HistoryView({ of, namespace, name, target, version }: HistoryProps) {
  const timeline = useFetched<TimelineEntry[]>(withQuery('/timeline', { namespace, target }), {
    everyMs,
    version,
    pauseMs: 2000,
  });
  const [chosen, choose] = useState<Chosen>(6);
  const range =
    typeof chosen === 'number'
      ? { fromMs: systemClock.now() - chosen * hourMs, toMs: Number.POSITIVE_INFINITY }
      : chosen;
  const picker = (
    <div class="row">
      {spans.map((hours) => (
        <button
          key={hours}
          type="button"
          class="small"
          aria-pressed={chosen === hours}
          onClick={() => choose(hours)}
        >
          {counted(hours, 'hour')}
        </button>
      ))}
    </div>
  );
  return (
    <>
      {of && (
        <Card title={isTrafficScope(of) ? 'Traffic' : 'Usage'} tools={picker}>
          <Charts
            of={of}
            path={withQuery('/measurements', {
              of,
              name,
              namespace: of === 'namespace' ? undefined : namespace,
            })}
            entries={timeline.data}
            chosen={chosen}
            choose={choose}
          />
        </Card>
      )}
      <Card title="Timeline" tools={!of && picker}>
        <Loaded of={timeline}>{(items) => <Timeline items={items} range={range} />}</Loaded>
      </Card>
    </>
  );
}

interface ChartsProps {
  of: MeasurementScope;
  path: string;
  entries: TimelineEntry[] | undefined;
  chosen: Chosen;
  choose: (range: Range) => void;
}

function Charts({ of, path, entries, chosen, choose }: ChartsProps) {
  const measured = useFetched<Measurements>(path, { everyMs });
  const { data } = measured;
  const charts = useMemo(() => (data ? chartsOf(data) : []), [data]);
  const marks = useMemo(() => marksOf(entries ?? [], of), [entries, of]);
  const ranges = useMemo(() => rangesOf(chosen, data?.times ?? []), [chosen, data, entries]);
  return (
    <Loaded of={measured}>
      {({ times }) =>
        times.length < 2 || charts.length === 0 ? (
          <Empty title="No metrics yet">
            Metrics are sampled every minute. The charts appear after the second sample.
            {isTrafficScope(of) && ' Only requests through an Ingress or Gateway are counted.'}
          </Empty>
        ) : (
          <>
            <div class="charts">
              {charts.map((chart) => (
                <Chart key={chart.title} {...{ ...chart, ...ranges, times, marks, choose }} />
              ))}
            </div>
            <small>
              Above each chart, ● marks a change and ▲ a warning. Point below a marker to read it, and drag to
              zoom.
            </small>
          </>
        )
      }
    </Loaded>
  );
}

/** Returns the selected and the full time range of the charts. Neither starts before the first sample. */
function rangesOf(chosen: Chosen, times: readonly number[]): { range: Range; whole: Range } {
  const toMs = Math.max(systemClock.now(), times.at(-1) ?? 0);
  const firstMs = Math.min(times[0] ?? 0, toMs - 5 * 60_000);
  const whole = { fromMs: Math.max(firstMs, toMs - 24 * hourMs), toMs };
  if (typeof chosen !== 'number') return { range: chosen, whole };
  return { range: { fromMs: Math.max(whole.fromMs, toMs - chosen * hourMs), toMs }, whole };
}
