/**
 * Works out when an object's health must be checked again. Health can change through time alone, for example
 * when a job runs past its progress deadline. Health checks test all their deadlines through this class, and
 * the earliest one still ahead becomes the time of the next check.
 */
export class NextDeadline {
  #firstMs = Number.POSITIVE_INFINITY;
  readonly nowMs: number;

  constructor(nowMs: number) {
    this.nowMs = nowMs;
  }

  /**
   * Returns whether `deadlineMs` has passed. If it has not, notes it, so that the object's health is checked
   * again no later than that time.
   */
  hasPassed(deadlineMs: number): boolean {
    if (deadlineMs <= this.nowMs) return true;
    if (deadlineMs < this.#firstMs) this.#firstMs = deadlineMs;
    return false;
  }

  /**
   * Like `hasPassed`, for the grace period before a problem is reported. A period that starts far in the future counts
   * as over, because the wrong clock that recorded its start would otherwise hide the problem until then.
   */
  isGraceOver(startMs: number, graceMs: number): boolean {
    return isFromWrongClock(startMs, this.nowMs) || this.hasPassed(startMs + graceMs);
  }

  get ms(): number | undefined {
    return Number.isFinite(this.#firstMs) ? this.#firstMs : undefined;
  }
}

const maxClockSkewMs = 600_000;

/** Returns whether the time of a past event lies far in the future. Callers that do not know the time pass 0. */
export function isFromWrongClock(eventMs: number, nowMs: number): boolean {
  return nowMs > 0 && eventMs > nowMs + maxClockSkewMs;
}
