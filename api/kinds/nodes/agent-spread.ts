/**
 * The response header with which the API servers of a large cluster slow its agents down (design 0091). Its value
 * is the period, in milliseconds, over which the agents spread their liveness probes. Agents of earlier releases
 * also spread their reconnects over it. The period grows with the number of nodes, up to a limit.
 */
export const spreadHeader = 'gantry-spread-ms';
/** Accompanies `spreadHeader` with the period, in milliseconds, over which the agents resume their watches. */
export const reconnectHeader = 'gantry-reconnect-ms';

const msPerNode = 60;
const maxSpreadMs = 30_000;
const reconnect = { baseMs: 5000, msPerNode: 5 };
/** With up to this many nodes, the header is not sent, because the jitter that every client applies is enough. */
export const smallClusterNodes = 100;

/** Returns the header's value, or undefined if a cluster of this size needs none. */
export function formatSpread(nodes: number): string | undefined {
  if (nodes <= smallClusterNodes) return undefined;
  return String(Math.min(nodes * msPerNode, maxSpreadMs));
}

/** Returns 10 s for 1,000 nodes, and 30 s for 5,000 or more. */
export function formatReconnect(nodes: number): string {
  return String(Math.min(reconnect.baseMs + nodes * reconnect.msPerNode, maxSpreadMs));
}

/** Parses the value of either header into milliseconds. Returns 0 if the value is missing or invalid. */
export function parseSpread(value: unknown): number {
  const ms = Number(value);
  return ms > 0 ? Math.min(ms, maxSpreadMs) : 0;
}
