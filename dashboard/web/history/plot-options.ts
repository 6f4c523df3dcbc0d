/**
 * Builds the uPlot options for a chart. The options set the page's colors, the data lines, and a shaded band
 * behind the first line. They also draw markers for timeline events, in a strip above the lines.
 */
import type uPlot from 'uplot';
import { timeText } from '../ui/time-text.ts';
import type { Line, Mark } from './measured-lines.ts';

interface Drawn {
  lines: readonly Line[];
  marks: readonly Mark[];
  hasBand: boolean;
  element: HTMLElement;
}

const stripHeight = 20;
/** Markers that are closer than this, in CSS pixels, are drawn as one. */
export const markerWidth = 10;
/** Room for half of a time label at the right edge. */
const rightPadding = 22;

const tickStepsMs = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map((minutes) => minutes * 60_000);

export function plotOptions({
  lines,
  marks,
  hasBand,
  element,
}: Drawn): Omit<uPlot.Options, 'width' | 'height'> {
  const style = getComputedStyle(element);
  const colorOf = (name: string): string => style.getPropertyValue(name).trim();
  const quiet = colorOf('--quiet');
  const grid = { stroke: colorOf('--line'), width: 1 };
  const axis = { stroke: quiet, grid, ticks: { show: false }, font: `12px ${style.fontFamily}` };
  // Hide fractional axis labels if all values are integers, such as task counts.
  const isWhole = lines.every(({ values }) =>
    values.every((value) => value === null || Number.isInteger(value)),
  );
  const amountText = (value: number): string => (isWhole && !Number.isInteger(value) ? '' : String(value));
  const bandSeries = { stroke: 'transparent', width: 0, points: { show: false } };
  return {
    ms: 1,
    legend: { show: false },
    padding: [stripHeight, rightPadding, 0, 0],
    cursor: { drag: { x: true, y: false, setScale: false }, sync: { key: 'past' }, points: { size: 6 } },
    scales: { y: { range: (_self, _least, most) => [0, (most || 1) * 1.05] } },
    axes: [
      { ...axis, size: 26, space: 70, incrs: tickStepsMs, values: (_self, splits) => splits.map(tickText) },
      { ...axis, size: 50, values: (_self, splits) => splits.map(amountText) },
    ],
    series: [
      {},
      ...lines.map(({ label, color, isDashed }) => ({
        label,
        stroke: colorOf(color),
        width: isDashed ? 1 : 2,
        points: { show: false },
        ...(isDashed ? { dash: [5, 4] } : {}),
      })),
      ...(hasBand ? [bandSeries, bandSeries] : []),
    ],
    ...(hasBand
      ? { bands: [{ series: [lines.length + 2, lines.length + 1], fill: `${colorOf(lines[0]!.color)}40` }] }
      : {}),
    hooks: { draw: [(self) => drawMarks(self, marks, colorOf('--marker'))] },
  };
}

/** Formats a tick on the time axis. A tick at midnight shows the date, and all others show the time of day. */
function tickText(epochMs: number): string {
  const text = timeText(epochMs, 'minute');
  return text === '00:00' ? timeText(epochMs, 'day') : text;
}

/** Draws a triangle for each warning and a dot for each change. Where they overlap, warnings take precedence. */
function drawMarks(self: uPlot, marks: readonly Mark[], color: string): void {
  const { ctx, bbox } = self;
  const radius = 4 * devicePixelRatio;
  const y = bbox.top - (stripHeight / 2 + 2) * devicePixelRatio;
  const drawn: number[] = [];
  ctx.save();
  ctx.fillStyle = color;
  for (const { timeMs, isWarning } of marks.toSorted(
    (left, right) => Number(right.isWarning) - Number(left.isWarning),
  )) {
    const x = self.valToPos(timeMs, 'x', true);
    if (x < bbox.left || x > bbox.left + bbox.width) continue;
    if (drawn.some((other) => Math.abs(other - x) < markerWidth * devicePixelRatio)) continue;
    drawn.push(x);
    ctx.beginPath();
    if (isWarning) {
      ctx.moveTo(x, y - radius);
      ctx.lineTo(x + radius, y + radius);
      ctx.lineTo(x - radius, y + radius);
    } else ctx.arc(x, y, 0.8 * radius, 0, 2 * Math.PI);
    ctx.fill();
  }
  ctx.restore();
}
