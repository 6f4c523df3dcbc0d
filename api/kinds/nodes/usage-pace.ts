/**
 * The response header with which the API servers of a large cluster limit the agents' usage reports (design 0091). Its
 * value is the mean time in milliseconds between two status writes of one agent that only update a task's usage.
 */
import { smallClusterNodes } from './agent-spread.ts';

export const usageHeader = 'gantry-usage-ms';

/** All agents together send at most 25 reports per second. */
const msPerNode = 40;
const maxGapMs = 600_000;

/** Returns the header's value, or undefined if a cluster of this size needs none. */
export function formatUsageGap(nodes: number): string | undefined {
  return nodes > smallClusterNodes ? String(nodes * msPerNode) : undefined;
}

/** Returns 0 if the value is missing or invalid. */
export function parseUsageGap(value: unknown): number {
  return Number(value) > 0 ? Math.min(Number(value), maxGapMs) : 0;
}
