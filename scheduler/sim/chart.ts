/**
 * Renders simulation samples as an SVG chart or a CSV table: utilization, fragmentation, and the numbers of
 * running and pending tasks.
 */

import { csvText } from '../../lib/csv-text.ts';
import type { Sample } from './cluster-meter.ts';

const width = 900;
const panelHeight = 240;
const margin = { left: 60, right: 150, top: 40, gap: 50 };
const colours = ['#1f77b4', '#2ca02c', '#9467bd', '#8c564b', '#17becf'];

/** The number of grid intervals on the vertical axis. */
const parts = 4;
const scales = [0.01, 0.02, 0.05, 0.1, 0.2, 0.5];
const units: readonly [name: string, seconds: number][] = [
  ['days', 86_400],
  ['hours', 3600],
  ['minutes', 60],
];

interface Line {
  name: string;
  colour: string;
  values: number[];
}

interface Panel {
  top: number;
  /** The value at the top of the vertical axis of this chart panel. */
  most: number;
  /** Formats a value as an axis label. */
  unit: (value: number) => string;
  lines: Line[];
}

export function samplesAsCsv(samples: readonly Sample[]): string {
  const resources = resourcesOf(samples);
  const head = [
    'at',
    'running',
    'waiting',
    ...resources.map((resource) => `used ${resource}`),
    'fragmentation',
  ];
  const rows = samples.map(({ at, running, waiting, used, fragmentation }) => [
    at,
    running,
    waiting,
    ...resources.map((resource) => (used[resource] ?? 0).toFixed(4)),
    fragmentation.toFixed(4),
  ]);
  return csvText([head, ...rows]);
}

export function samplesAsSvg(samples: readonly Sample[], title: string): string {
  const times = samples.map(({ at }) => at);
  const shares: Line[] = resourcesOf(samples).map((resource, index) => ({
    name: resource,
    colour: colours[index % colours.length]!,
    values: samples.map(({ used }) => used[resource] ?? 0),
  }));
  shares.push({ name: 'fragmentation', colour: '#d62728', values: samples.map((one) => one.fragmentation) });
  const counts: Line[] = [
    { name: 'running', colour: '#7f7f7f', values: samples.map(({ running }) => running) },
    { name: 'waiting', colour: '#ff7f0e', values: samples.map(({ waiting }) => waiting) },
  ];
  const panels: Panel[] = [
    {
      top: margin.top,
      most: scaleOf(shares),
      unit: (share) => `${+(share * 100).toFixed(2)} %`,
      lines: shares,
    },
    {
      top: margin.top + panelHeight + margin.gap,
      most: parts * Math.ceil(Math.max(1, ...counts.flatMap(({ values }) => values)) / parts),
      unit: (count) => `${Math.round(count)}`,
      lines: counts,
    },
  ];
  const height = margin.top + 2 * panelHeight + 2 * margin.gap;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" font-family="sans-serif" font-size="12">`,
    '<rect width="100%" height="100%" fill="white"/>',
    `<text x="${margin.left}" y="22" font-size="15">${escaped(title)}</text>`,
    ...panels.flatMap((panel) => panelSvg(panel, times)),
    '</svg>\n',
  ].join('\n');
}

function panelSvg({ top, most, unit, lines }: Panel, times: readonly number[]): string[] {
  const [from = 0, until = 0] = [times[0], times.at(-1)];
  const right = width - margin.right;
  const bottom = top + panelHeight;
  const x = (at: number): number =>
    margin.left + ((right - margin.left) * (at - from)) / Math.max(until - from, Number.MIN_VALUE);
  const y = (value: number): number => bottom - (panelHeight * value) / most;
  const grid = Array.from({ length: parts + 1 }, (_, at) => at / parts).flatMap((part) => [
    `<line x1="${margin.left}" x2="${right}" y1="${y(part * most)}" y2="${y(part * most)}" stroke="#ddd"/>`,
    `<text x="${margin.left - 8}" y="${y(part * most) + 4}" text-anchor="end">${unit(part * most)}</text>`,
  ]);
  const curves = lines.flatMap(({ name, colour, values }, index) => [
    `<polyline fill="none" stroke="${colour}" stroke-width="1.5" points="${values
      .map((value, at) => `${x(times[at] ?? 0).toFixed(1)},${y(value).toFixed(1)}`)
      .join(' ')}"/>`,
    `<text x="${right + 10}" y="${top + 14 + index * 16}" fill="${colour}">${escaped(name)}</text>`,
  ]);
  const span = `<text x="${right}" y="${bottom + 18}" text-anchor="end">${spanText(until - from)}</text>`;
  return [...grid, ...curves, span];
}

/** Picks the maximum of the vertical axis, so that the lines of a nearly empty cluster remain visible. */
function scaleOf(shares: readonly Line[]): number {
  const highest = Math.max(0, ...shares.flatMap(({ values }) => values));
  return scales.find((scale) => highest <= scale) ?? 1;
}

/**
 * Formats a duration in the largest unit of which it has at least 2. For example, 90 minutes stay "90
 * minutes", but 120 minutes become "2 hours".
 */
function spanText(seconds: number): string {
  const [name, size] = units.find(([, one]) => seconds >= 2 * one) ?? ['seconds', 1];
  return `${Math.round(seconds / size)} ${name}`;
}

function resourcesOf(samples: readonly Sample[]): string[] {
  return [...new Set(samples.flatMap(({ used }) => Object.keys(used)))];
}

function escaped(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
}
