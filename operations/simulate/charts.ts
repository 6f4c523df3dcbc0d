/** Renders a simulation's samples as CSV or as an SVG chart. */
import { basename } from 'node:path';
import { samplesAsCsv, samplesAsSvg } from '../../scheduler/sim/chart.ts';
import type { SimOptions, Simulation } from './simulate.ts';

export function simulationCsv({ samples }: Simulation): string {
  return samplesAsCsv(samples);
}

export function simulationSvg(
  { samples, summary }: Simulation,
  { nodesFile = 'live nodes', traceFile = 'live tasks' }: Pick<SimOptions, 'nodesFile' | 'traceFile'>,
): string {
  const title = `${basename(traceFile)} on ${basename(nodesFile)} (decision hash ${summary.decisionHash})`;
  return samplesAsSvg(samples, title);
}
