/** The response header with which the API servers of a large cluster lengthen the nodes' leases (design 0091). */
export const leaseHeader = 'gantry-lease-seconds';
export const defaultLeaseSeconds = 20;

/** With four renewals per lease duration, all nodes together send at most 250 per second. */
const nodesPerSecond = 62.5;
const maxLeaseSeconds = 160;

/** Returns the header's value, or undefined if a cluster of this size needs none. */
export function formatLeaseSeconds(nodes: number): string | undefined {
  const seconds = Math.ceil(nodes / nodesPerSecond);
  return seconds > defaultLeaseSeconds ? String(seconds) : undefined;
}

/** Returns the default if the value is missing or invalid. */
export function parseLeaseSeconds(value: unknown): number {
  const seconds = Math.ceil(Number(value));
  return seconds > defaultLeaseSeconds ? Math.min(seconds, maxLeaseSeconds) : defaultLeaseSeconds;
}
