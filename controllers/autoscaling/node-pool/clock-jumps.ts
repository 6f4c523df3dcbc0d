/**
 * Compensates for system clock jumps. A pool's status stores wall-clock times for when provisioning started
 * and when to retry the provider. When the clock jumps, these times are shifted by the same amount, so that
 * machines do not time out early and retries are not delayed.
 */
import type { NodePool } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { Clock } from '../../../lib/clock.ts';
import { longestPauseMs } from './machine-step.ts';

/**
 * The smallest change of the system clock that counts as a jump. Smaller changes are normal clock
 * adjustments.
 */
const leastJumpMs = 5_000;

export class ClockJumps {
  /**
   * Maps each pool's name to the wall clock time minus the monotonic time, as measured when the pool's status
   * was last written. A change in this difference means that the system clock has jumped.
   */
  readonly #offsetsMs = new Map<string, number>();

  /**
   * Returns the node pool with its status timestamps corrected for any jump of the system clock.
   *
   * Once the corrected status is stored, call the returned `kept` callback. It makes the current clock
   * setting the baseline for detecting the next jump. Without that call, the same jump would be corrected
   * again.
   */
  follow(pool: NodePool, clock: Clock): { pool: NodePool; kept: () => void } {
    const { name } = pool.metadata;
    const nowMs = clock.now();
    const offsetMs = nowMs - clock.monotonicMs();
    const jumpMs = offsetMs - (this.#offsetsMs.get(name) ?? offsetMs);
    const byMs = Math.abs(jumpMs) < leastJumpMs ? 0 : jumpMs;
    return {
      pool: { ...pool, status: shifted(pool.status, { byMs, nowMs }) },
      kept: () => void this.#offsetsMs.set(name, offsetMs),
    };
  }

  forget({ metadata }: NodePool): void {
    this.#offsetsMs.delete(metadata.name);
  }
}

/**
 * Shifts the timestamps in a node pool's status by `byMs`, the size of a jump of the system clock.
 *
 * Also caps timestamps that are too far in the future, which happens if the clock was set back without this
 * process noticing. The start of a machine's phase is capped at the current time. A retry time is capped at
 * the current time plus the maximum backoff.
 */
function shifted(
  status: NodePool['status'],
  { byMs, nowMs }: { byMs: number; nowMs: number },
): NodePool['status'] {
  const moved = (time: string, latestMs: number): string => {
    const ms = Date.parse(time) + byMs;
    if (ms > latestMs + leastJumpMs) return timestamp(latestMs);
    return byMs === 0 ? time : timestamp(ms);
  };
  const retry = ({ retryTime }: { retryTime?: string }): { retryTime?: string } =>
    retryTime === undefined ? {} : { retryTime: moved(retryTime, nowMs + longestPauseMs) };
  const machines = status.machines?.map((one) => ({ ...one, since: moved(one.since, nowMs), ...retry(one) }));
  return { ...status, ...retry(status), ...(machines ? { machines } : {}) };
}
