/**
 * Compensates for system clock jumps. A pool's status stores wall-clock times for when provisioning started
 * and when to retry the provider. When the clock jumps, these times are shifted by the same amount, so that
 * machines do not time out early and retries are not delayed.
 */
import type { NodePool } from '../../api/kinds/resources.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { Clock } from '../../lib/clock.ts';
import { longestPauseMs } from './machine-step.ts';

/** The smallest change that counts as a jump. Smaller changes are normal clock adjustments. */
const leastJumpMs = 5_000;

export class ClockJumps {
  /**
   * For each pool name, the offset between the wall clock and the monotonic clock when the pool's status was
   * last written.
   */
  readonly #offsetsMs = new Map<string, number>();

  /**
   * Returns two values. `pool` is the node pool with the timestamps in its status adjusted for any jump of
   * the system clock. `kept` is a callback that the caller must invoke after storing the adjusted status, so
   * that the same jump is not applied twice.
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
 * Shifts the timestamps in a pool's status by `byMs`. A timestamp may still be impossibly far in the future,
 * if the clock jumped while this process was not observing it. Such a timestamp is clamped to the latest
 * plausible time.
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
