/** Types shared by all kinds that raise alerts: Job, CronJob and Probe. */
import type { AlertType } from '../../api/kinds/alerts/alert-types.ts';

export interface ActiveAlert {
  on: Exclude<AlertType, 'Recovered'>;
  /** A machine-readable reason in CamelCase. */
  reason: string;
  message: string;
  /** When the problem started, in RFC 3339 format. */
  since: string;
  /** For a CronJob, the name of the affected job. Each failed job is a separate alert. */
  job?: string;
}

/** The health of an object, derived from its status and the objects that it owns. */
export interface ObjectHealth {
  troubles: ActiveAlert[];
  /**
   * Whether there is positive evidence that the object is healthy, apart from the listed alerts. An object
   * that merely has no alerts does not count as healthy.
   */
  isWell: boolean;
  /**
   * The next time at which the object's health can change without any update to the object, such as a
   * deadline.
   */
  changesAtMs?: number | undefined;
}

/** Checks deadlines against the current time, and remembers the earliest one that is still in the future. */
export class NextDeadline {
  #firstMs = Number.POSITIVE_INFINITY;
  readonly #nowMs: number;

  constructor(nowMs: number) {
    this.#nowMs = nowMs;
  }

  /** Returns whether `momentMs` has passed. If not, records it as an upcoming deadline. */
  isPast(momentMs: number): boolean {
    if (momentMs <= this.#nowMs) return true;
    this.#firstMs = Math.min(this.#firstMs, momentMs);
    return false;
  }

  get ms(): number | undefined {
    return Number.isFinite(this.#firstMs) ? this.#firstMs : undefined;
  }
}
