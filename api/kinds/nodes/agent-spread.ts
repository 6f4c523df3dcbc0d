/**
 * The response header with which the API servers of a large cluster slow its agents down (design 0091). Its value
 * is the period, in milliseconds, over which the agents spread their reconnects and liveness probes. The period
 * grows with the number of nodes, up to a limit.
 */
export const spreadHeader = 'gantry-spread-ms';

/** The period grows by `atFirst` per node up to `maxExtensionMs`, but is never below `atLeast` per node. */
const msPerNode = { atFirst: 60, atLeast: 12 };
const maxSpreadMs = 60_000;
const maxExtensionMs = 30_000;
/** With up to this many nodes, the header is not sent, because the jitter that every client applies is enough. */
const smallClusterNodes = 100;

/** Returns the header's value, or undefined if a cluster of this size needs none. */
export function formatSpread(nodes: number): string | undefined {
  if (nodes <= smallClusterNodes) return undefined;
  const spreadMs = Math.max(timeoutExtensionMs(nodes * msPerNode.atFirst), nodes * msPerNode.atLeast);
  return String(Math.min(spreadMs, maxSpreadMs));
}

/** Returns the part of the period that lengthens an agent's timeouts. */
export function timeoutExtensionMs(spreadMs = 0): number {
  return Math.min(spreadMs, maxExtensionMs);
}

/** Parses the value of `spreadHeader` into milliseconds. Returns 0 if the value is missing or invalid. */
export function parseSpread(value: unknown): number {
  const ms = Number(value);
  return ms > 0 ? Math.min(ms, maxSpreadMs) : 0;
}
