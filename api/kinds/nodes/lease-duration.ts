/** The response header with which the API servers of a large cluster lengthen the nodes' leases (design 0091). */
export const leaseHeader = 'gantry-lease-seconds';
export const defaultLeaseSeconds = 20;

/** The duration grows with the square root of the size, so that detection time and renewal rate share the cost. */
const reference = { nodes: 5000, seconds: 80 };
const maxLeaseSeconds = 160;

/** Returns the header's value, or undefined if a cluster of this size needs none. */
export function formatLeaseSeconds(nodes: number): string | undefined {
  const seconds = Math.ceil(reference.seconds * Math.sqrt(nodes / reference.nodes));
  return seconds > defaultLeaseSeconds ? String(seconds) : undefined;
}

/** Returns the default if the value is missing or invalid. */
export function parseLeaseSeconds(value: unknown): number {
  const seconds = Math.ceil(Number(value));
  return seconds > defaultLeaseSeconds ? Math.min(seconds, maxLeaseSeconds) : defaultLeaseSeconds;
}
