/** What the kinds with alarms have in common. */
import type { AlarmType } from '../../api/kinds/alerts/alarm-types.ts';

export interface Trouble {
  on: Exclude<AlarmType, 'Recovered'>;
  /** One CamelCase word for machines. */
  reason: string;
  message: string;
  /** RFC 3339. */
  since: string;
  /** Of a cron job: which of its jobs. Each that fails is a trouble of its own. */
  job?: string;
}

/** How an object does, as its status and what belongs to it say. */
export interface Standing {
  troubles: Trouble[];
  /** All but these is as it should be: not only that nothing speaks against it. */
  isWell: boolean;
  /** When this will be another if nothing happens. */
  changesAtMs?: number | undefined;
}

/** Collects moments, and gives the first that is still to come. */
export class NextMoment {
  #firstMs = Number.POSITIVE_INFINITY;
  readonly #nowMs: number;

  constructor(nowMs: number) {
    this.#nowMs = nowMs;
  }

  /** Whether `momentMs` has come. */
  isPast(momentMs: number): boolean {
    if (momentMs <= this.#nowMs) return true;
    this.#firstMs = Math.min(this.#firstMs, momentMs);
    return false;
  }

  get ms(): number | undefined {
    return Number.isFinite(this.#firstMs) ? this.#firstMs : undefined;
  }
}
