/** Pure functions that turn metrics history into chart lines, and timeline entries into chart markers. */

import type { TimelineEntry } from '../../../api/kinds/history/journal-entry.ts';
import type { Measure, MeasurementScope, Measurements } from '../../../api/kinds/history/measurements.ts';
import { latencyText, requestRateText } from '../../../api/kinds/history/traffic-summary.ts';
import { bytesText, coresText } from '../ui/units.ts';

export interface Line {
  label: string;
  /** The line's color, as the name of a CSS custom property in styles/theme.css. */
  color: string;
  values: readonly (number | null)[];
  isDashed?: boolean;
}

export interface Mark {
  timeMs: number;
  text: string;
  isWarning: boolean;
}

export interface ChartData {
  title: string;
  lines: Line[];
  /** The minimum and maximum of the first line in each sampling interval, if that is longer than a minute. */
  band?: { least: (number | null)[]; most: (number | null)[] };
  /** Formats a value with its unit. */
  format: (value: number) => string;
}

type Column = (number | null)[];

/** Returns the CPU, memory, task count and traffic charts for the first series in a metrics history response. */
export function chartsOf({ series: [first], times }: Measurements): ChartData[] {
  if (!first) return [];
  const { values } = first;
  const columnOf = (measure: Measure): Column | undefined => {
    const column = values[measure];
    return column?.some((value) => value !== null) ? column : undefined;
  };
  const most = Math.max(
    0,
    ...(['memory', 'memoryRequests', 'memoryRoom'] as const).flatMap((measure) =>
      (columnOf(measure) ?? []).map((value) => value ?? 0),
    ),
  );
  const [unit, bytes] =
    most < 2 ** 30 ? ['MiB', 2 ** 20] : most < 2 ** 40 ? ['GiB', 2 ** 30] : ['TiB', 2 ** 40];
  return [
    resourceChart('CPU, cores', 'cpu', { columnOf, size: 1000 }),
    resourceChart(`Memory, ${unit}`, 'memory', { columnOf, size: bytes }),
    taskChart(columnOf, times.length),
    ...trafficCharts(columnOf),
  ].filter(({ lines }) => lines.length > 0);
}

function resourceChart(
  title: string,
  resource: 'cpu' | 'memory',
  { columnOf, size }: { columnOf: (measure: Measure) => Column | undefined; size: number },
): ChartData {
  const scaled = (measure: Measure): Column | undefined =>
    columnOf(measure)?.map((value) => value && value / size);
  const line = (label: string, color: string, values: Column | undefined, isDashed = false): Line[] =>
    values ? [{ label, color, values, isDashed }] : [];
  const [used, capacity] = [scaled(resource), scaled(`${resource}Room`)];
  const [least, most] = [scaled(`${resource}Least`), scaled(`${resource}Most`)];
  return {
    title,
    lines: [
      ...line('used', '--accent', used),
      ...line('requested', '--good', scaled(`${resource}Requests`)),
      // Draw one line as the ceiling. For a node or the cluster, that is the capacity. The sum of the tasks'
      // limits is no ceiling there, because it may exceed the capacity. Charts without a capacity, such as a
      // job's, show the sum of the limits.
      ...(capacity ? [] : line('limit', '--warning', scaled(`${resource}Limits`), true)),
      ...line('capacity', '--quiet', capacity, true),
    ],
    ...(used && least && most ? { band: { least, most } } : {}),
    format: (value) => (resource === 'cpu' ? coresText(value) : bytesText(value * size)),
  };
}

function trafficCharts(columnOf: (measure: Measure) => Column | undefined): ChartData[] {
  if (!columnOf('requestRate')) return [];
  const rates = (measure: Measure): Column => (columnOf(measure) ?? []).map((value) => value ?? 0);
  return [
    {
      title: 'Requests per second',
      lines: [
        { label: 'all', color: '--accent', values: rates('requestRate') },
        { label: 'errors', color: '--bad', values: rates('errorRate') },
      ],
      format: requestRateText,
    },
    {
      title: 'Latency, ms',
      lines: [
        { label: 'mean', color: '--accent', values: columnOf('latency') ?? [] },
        { label: '95th percentile', color: '--warning', values: columnOf('latencyP95') ?? [] },
      ],
      format: latencyText,
    },
  ];
}

const states = [
  ['running', '--accent'],
  ['ready', '--good'],
  ['pending', '--warning'],
  ['failed', '--bad'],
  ['unknown', '--quiet'],
] as const;

/**
 * Returns the chart of task counts by state. When the page shows the metrics of a single task, there are no
 * such counts and the chart is empty.
 */
function taskChart(columnOf: (measure: Measure) => Column | undefined, length: number): ChartData {
  const known = states.flatMap(([state, color]): Line[] => {
    const column = columnOf(state);
    return column
      ? [{ label: state, color, values: column.slice(0, length).map((value) => value ?? 0) }]
      : [];
  });
  return { title: 'Tasks', lines: known, format: (value) => String(Math.round(value * 10) / 10) };
}

const maxMarks = 200;

/**
 * Returns the markers to draw on a chart. Every chart marks the changes that users made and the warnings
 * about nodes. A chart of a job, task, node or namespace also marks its other warnings.
 */
export function marksOf(entries: readonly TimelineEntry[], of: MeasurementScope): Mark[] {
  const showsAllWarnings = of !== 'cluster' && of !== 'queue';
  const isMarked = (each: TimelineEntry): boolean =>
    isByPerson(each)
      ? !(each.kind === 'Node' && each.what === 'Created')
      : isRelevantWarning(each, showsAllWarnings);
  return entries
    .filter(isMarked)
    .slice(-maxMarks)
    .map((each) => ({
      timeMs: Date.parse(each.time),
      text: markText(each, of),
      isWarning: each.isWarning === true,
    }));
}

function isByPerson({ user }: TimelineEntry): boolean {
  return user !== undefined && !user.startsWith('system:');
}

function isRelevantWarning({ isWarning, kind }: TimelineEntry, showsAllWarnings: boolean): boolean {
  return isWarning === true && (showsAllWarnings || kind === 'Node');
}

/**
 * Returns the label for an event that is marked on a chart. The label starts with the name of the object that
 * the event is about, as in `n2 not ready`. The name is left out for a job's event on a job's chart, a node's
 * event on a node's chart, and so on. An example is `image web:1.8 → web:1.9`.
 */
function markText({ kind, name, what, details, user }: TimelineEntry, of: MeasurementScope): string {
  const [, field, change] =
    /^(?:\S*\.)?([\w-]+)(?:\[\d+\])?: ([^,]+? → [^,]+?)(?:,| {2}by |$)/.exec(details) ?? [];
  const eventText = what
    .replace(kind, '')
    .replace(/\B[A-Z]/g, ' $&')
    .trim()
    .toLowerCase();
  const words = user !== undefined && field ? `${field} ${change}` : eventText;
  return kind.toLowerCase() === of ? words : `${name} ${words}`;
}
