/**
 * A pool's status says by the clock on the wall since when a machine is awaited, and when a provider is asked again. When that
 * clock jumps, these times jump with it: no machine is given up early, and no provider is left alone for as long as the jump.
 */
import type { NodePool } from '../../api/kinds/resources.ts';
import { timestamp } from '../../api/meta/object-meta.ts';
import type { Clock } from '../../lib/clock.ts';
import { longestPauseMs } from './machine-step.ts';

/** Less is a clock that is being adjusted. */
const leastJumpMs = 5_000;

export class ClockJumps {
  /** By name of the pool: how far the wall was ahead of the clock that never jumps, when its status was written. */
  readonly #offsetsMs = new Map<string, number>();

  /** The pool with its times as the clock tells them now; `kept` is to be called when its status is stored so. */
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

/** What still lies further ahead than it can is of a jump that this process has not seen. */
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
