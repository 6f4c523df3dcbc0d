/**
 * Tracks node heartbeats. A lease counts as renewed when its renewTime changes. The time since then is
 * measured on the controller's monotonic clock, so clock skew has no effect.
 *
 * - fresh: a renewal was observed less than leaseDurationSeconds ago.
 * - unsure: observation began less than leaseDurationSeconds ago, and no renewal has been observed yet.
 * - silent: no renewal was observed for leaseDurationSeconds.
 *
 * Invariant: a node is considered unreachable only after this controller has watched it without interruption
 * for a full lease duration.
 */
import type { Lease, Node } from '../../../api/kinds/resources.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';

export type HeartbeatState = 'fresh' | 'unsure' | 'silent';

export interface Heartbeat {
  uid: string | undefined;
  renewTime: string | undefined;
  /** The monotonic time when the current renewTime value was first observed. */
  sinceMs: number;
  /**
   * Whether the controller has seen the lease being renewed. False if it has only seen that the lease exists.
   */
  hasObservedRenewal: boolean;
  /** How long the lease is valid after a renewal. */
  durationMs: number;
}

/** How long a node without a lease has to create one. Matches the node startup grace period in Kubernetes. */
const startupGraceMs = 60_000;

/**
 * Returns the node's heartbeat state after observing its lease. `uid` is the Node's uid, or undefined if the
 * Node was deleted.
 */
export function observeHeartbeat(
  uid: string | undefined,
  lease: Lease | undefined,
  { before, nowMs }: { before: Heartbeat | undefined; nowMs: number },
): Heartbeat {
  const renewTime = lease?.spec.renewTime;
  const seconds = lease?.spec.leaseDurationSeconds;
  const durationMs = lease && seconds ? seconds * 1000 : startupGraceMs;
  if (!before || before.uid !== uid)
    return { uid, renewTime, sinceMs: nowMs, hasObservedRenewal: false, durationMs };
  if (before.renewTime === renewTime) return { ...before, durationMs };
  return { uid, renewTime, sinceMs: nowMs, hasObservedRenewal: true, durationMs };
}

/**
 * Returns a copy of a node's heartbeat record, with the timeout for the node's next heartbeat restarted at
 * `nowMs`.
 */
export function restarted(heartbeat: Heartbeat, nowMs: number): Heartbeat {
  return { ...heartbeat, sinceMs: nowMs, hasObservedRenewal: false };
}

export function heartbeatStateOf(
  { sinceMs, hasObservedRenewal, durationMs }: Heartbeat,
  nowMs: number,
): HeartbeatState {
  if (nowMs - sinceMs >= durationMs) return 'silent';
  return hasObservedRenewal ? 'fresh' : 'unsure';
}

/**
 * Returns whether the node's Ready condition is Unknown. The condition may have been set by this instance of
 * the controller or by a previous leader.
 */
export function isMarkedUnreachable({ status }: Node): boolean {
  return conditionOf(status.conditions, 'Ready')?.status === 'Unknown';
}
