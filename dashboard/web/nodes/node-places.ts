/** Pure functions that group nodes by zone and rack, and compute their utilization. */
import type { Measure, MeasuredSeries } from '../../../api/kinds/history/measurements.ts';
import type { NodeSummary } from '../../protocol/live.ts';

export const fills = {
  cpuRequests: 'CPU requested',
  memoryRequests: 'Memory requested',
  cpu: 'CPU used',
  memory: 'Memory used',
} as const satisfies Partial<Record<Measure, string>>;
export type Fill = keyof typeof fills;

/**
 * Returns a node's utilization as a fraction of its allocatable resources. `fill` selects CPU or memory, and
 * either usage or requests. Returns undefined if the node has no metrics sample.
 */
export function partOf(series: MeasuredSeries | undefined, fill: Fill): number | undefined {
  const capacity = series?.values[fill.startsWith('cpu') ? 'cpuRoom' : 'memoryRoom']?.at(-1);
  if (!series || !capacity) return undefined;
  const amount = series.values[fill]?.at(-1);
  // A node that has no tasks reports no metric sample for resource requests. Treat a missing sample as zero
  // requests.
  if (typeof amount !== 'number') return fill.endsWith('Requests') ? 0 : undefined;
  return amount / capacity;
}

interface Zone {
  zone: string;
  racks: { rack: string; nodes: NodeSummary[] }[];
}

/** Groups nodes by zone and rack, in natural order (n2 before n10). Nodes without the label come last. */
export function racksOf(nodes: readonly NodeSummary[]): Zone[] {
  const collator = new Intl.Collator('en', { numeric: true });
  const zones = new Map<string, Map<string, NodeSummary[]>>();
  const sorted = [...nodes].sort((left, right) => collator.compare(left.name, right.name));
  for (const node of sorted) {
    const { zone = '', rack = '' } = node;
    const racks = zones.get(zone) ?? new Map<string, NodeSummary[]>();
    zones.set(zone, racks);
    racks.set(rack, [...(racks.get(rack) ?? []), node]);
  }
  const inOrder = <T>(map: Map<string, T>): [string, T][] =>
    [...map].sort(
      ([left], [right]) => Number(left === '') - Number(right === '') || collator.compare(left, right),
    );
  return inOrder(zones).map(([zone, racks]) => ({
    zone: zone || 'no zone',
    racks: inOrder(racks).map(([rack, within]) => ({
      rack: (rack.startsWith(`${zone}-`) ? rack.slice(zone.length + 1) : rack) || 'no rack',
      nodes: within,
    })),
  }));
}
