/**
 * Limits the eviction rate per zone, as the Kubernetes node lifecycle controller does. When many nodes in a
 * zone become unreachable at once, a network failure is more likely than node failures.
 *
 * - normal: evict at the normal rate.
 * - partial (more than 2 nodes and at least 55% down): evict at a tenth of the rate, or not at all if the
 *   zone has 50 nodes or fewer.
 * - full (all nodes down): evict at the normal rate, provided that another zone is up.
 * - All zones full: evict nothing. After recovery, every node gets a full new grace period.
 *
 * Each zone has a token bucket of size one, so a single failed node is handled immediately.
 */

export type ZoneState = 'normal' | 'partial' | 'full';

export interface EvictionRates {
  /** The eviction rate in a healthy zone: how many failed nodes per second may have their tasks evicted. */
  normalPerSecond: number;
  partialPerSecond: number;
  /** The fraction of nodes that must be down for a zone to count as partially disrupted. */
  unhealthyShare: number;
  /**
   * The maximum number of nodes in a small zone. If so many of a small zone's nodes are down that it counts
   * as partially disrupted, no tasks are evicted from that zone.
   */
  smallZoneNodes: number;
}

export const defaultRates: EvictionRates = {
  normalPerSecond: 0.1,
  partialPerSecond: 0.01,
  unhealthyShare: 0.55,
  smallZoneNodes: 50,
};

export interface ZoneCount {
  nodes: number;
  down: number;
}

export interface Bucket {
  /**
   * The fill level of the zone's token bucket, between 0 and 1. Evicting one node's tasks consumes a whole
   * token.
   */
  tokens: number;
  atMs: number;
}

export function zoneStateOf({ nodes, down }: ZoneCount, { unhealthyShare }: EvictionRates): ZoneState {
  if (nodes > 0 && down === nodes) return 'full';
  return down > 2 && down / nodes >= unhealthyShare ? 'partial' : 'normal';
}

export function ratePerSecond(count: ZoneCount, rates: EvictionRates): number {
  if (zoneStateOf(count, rates) !== 'partial') return rates.normalPerSecond;
  return count.nodes > rates.smallZoneNodes ? rates.partialPerSecond : 0;
}

export function refill(bucket: Bucket | undefined, perSecond: number, nowMs: number): Bucket {
  if (!bucket) return { tokens: 1, atMs: nowMs };
  const tokens = Math.min(1, bucket.tokens + ((nowMs - bucket.atMs) / 1000) * perSecond);
  return { tokens, atMs: nowMs };
}
