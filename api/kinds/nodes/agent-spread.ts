/**
 * The response header with which the API servers of a large cluster slow its agents down (design 0091). Its value
 * is the period, in milliseconds, over which the agents spread their reconnects and liveness probes. The period
 * grows with the number of nodes, up to a limit.
 */
export const spreadHeader = 'gantry-spread-ms';

const msPerNode = 60;
const maxSpreadMs = 30_000;
/** With up to this many nodes, the header is not sent, because the jitter that every client applies is enough. */
export const smallClusterNodes = 100;

/** Returns the header's value, or undefined if a cluster of this size needs none. */
export function formatSpread(nodes: number): string | undefined {
  if (nodes <= smallClusterNodes) return undefined;
  return String(Math.min(nodes * msPerNode, maxSpreadMs));
}

/** Parses the value of `spreadHeader` into milliseconds. Returns 0 if the value is missing or invalid. */
export function parseSpread(value: unknown): number {
  const ms = Number(value);
  return ms > 0 ? Math.min(ms, maxSpreadMs) : 0;
}
