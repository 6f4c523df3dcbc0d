/**
 * Builds the uPlot options for a chart. The options set the page's colors, the data lines, and a shaded band
 * behind the first line. They also draw markers for timeline events, with a label wherever one fits.
 */
import type uPlot from 'uplot';
import { timeText } from '../time-text.ts';
import type { Line, Mark } from './measured-lines.ts';

interface Drawn {
  lines: readonly Line[];
  marks: readonly Mark[];
  hasBand: boolean;
  element: HTMLElement;
}

const labelHeight = 18;

export function plotOptions({
  lines,
  marks,
  hasBand,
  element,
}: Drawn): Omit<uPlot.Options, 'width' | 'height'> {
  const style = getComputedStyle(element);
  const colourOf = (name: string): string => style.getPropertyValue(name).trim();
  const quiet = colourOf('--quiet');
  const grid = { stroke: colourOf('--grid'), width: 1 };
  const axis = { stroke: quiet, grid, ticks: { show: false }, font: '12px system-ui, sans-serif' };
  // Hide fractional axis labels if all values are integers, such as task counts.
  const isWhole = lines.every(({ values }) =>
    values.every((value) => value === null || Number.isInteger(value)),
  );
  const amountText = (value: number): string => (isWhole && !Number.isInteger(value) ? '' : String(value));
  const bandSeries = { stroke: 'transparent', width: 0, points: { show: false } };
  return {
    ms: 1,
    legend: { show: false },
    padding: [labelHeight, 8, 0, 0],
    cursor: { drag: { x: true, y: false, setScale: false }, sync: { key: 'past' }, points: { size: 6 } },
    scales: { y: { range: (_self, _least, most) => [0, (most || 1) * 1.05] } },
    axes: [
      { ...axis, size: 26, values: (_self, splits) => splits.map(tickText) },
      { ...axis, size: 50, values: (_self, splits) => splits.map(amountText) },
    ],
    series: [
      {},
      ...lines.map(({ label, colour, isDashed }) => ({
        label,
        stroke: colourOf(colour),
        width: isDashed ? 1 : 2,
        points: { show: false },
        ...(isDashed ? { dash: [5, 4] } : {}),
      })),
      ...(hasBand ? [bandSeries, bandSeries] : []),
    ],
    ...(hasBand
      ? { bands: [{ series: [lines.length + 2, lines.length + 1], fill: `${colourOf(lines[0]!.colour)}40` }] }
      : {}),
    hooks: { draw: [(self) => drawMarks(self, marks, { quiet, warning: colourOf('--unknown') })] },
  };
}

/**
 * Formats a tick on the time axis. A tick at midnight shows the date, and all other ticks show the time of
 * day.
 */
function tickText(epochMs: number): string {
  const text = timeText(epochMs, 'minute');
  return text === '00:00' ? timeText(epochMs, 'day') : text;
}

/**
 * Draws a vertical line and a label for each timeline event on the chart. A label is omitted if it would
 * overlap another label. The labels of warnings take precedence.
 */
function drawMarks(self: uPlot, marks: readonly Mark[], colours: { quiet: string; warning: string }): void {
  const { ctx, bbox, scales } = self;
  const scale = devicePixelRatio;
  const { min = 0, max = 0 } = scales['x'] ?? {};
  const shown = marks
    .filter(({ timeMs }) => timeMs >= min && timeMs <= max)
    .map((mark) => ({ ...mark, x: Math.round(self.valToPos(mark.timeMs, 'x', true)) }))
    .sort((left, right) => Number(right.isWarning) - Number(left.isWarning) || left.x - right.x);
  const taken: { from: number; to: number }[] = [];
  ctx.save();
  ctx.font = `${12 * scale}px system-ui, sans-serif`;
  // Reset the text alignment, which drawing the axes has changed.
  ctx.textAlign = 'left';
  ctx.textBaseline = 'alphabetic';
  for (const { text, isWarning, x } of shown) {
    ctx.fillStyle = isWarning ? colours.warning : colours.quiet;
    ctx.fillRect(x, bbox.top - 4 * scale, scale, bbox.height + 4 * scale);
    const { width } = ctx.measureText(text);
    const from = Math.max(bbox.left, Math.min(x, bbox.left + bbox.width - width));
    const to = from + width + 10 * scale;
    if (taken.some((other) => from < other.to && to > other.from)) continue;
    taken.push({ from, to });
    ctx.fillText(text, from, bbox.top - 7 * scale);
  }
  ctx.restore();
}
