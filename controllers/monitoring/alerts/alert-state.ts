/** Types shared by all kinds that raise alerts, which are those with `spec.notify`. */

import type { AlertType } from '../../../api/kinds/alerts/alert-types.ts';
import type { Health } from '../../../api/meta/health.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';

export interface ActiveAlert {
  on: Exclude<AlertType, 'Recovered'>;
  /** A machine-readable reason in CamelCase. */
  reason: string;
  message: string;
  /** When the problem started, in RFC 3339 format. */
  since: string;
  /**
   * For an alert about a CronJob, the name of the job that the alert concerns. Each failed job of a CronJob
   * raises a separate alert.
   */
  job?: string;
}

export function alertOf(
  on: ActiveAlert['on'],
  { reason, message, since }: Health,
  nowMs: number,
): ActiveAlert {
  return { on, reason, message, since: since ?? timestamp(nowMs) };
}

/** The alerts that follow from an object's health and from the deadlines of a notify rule. */
export interface AlertState {
  activeAlerts: ActiveAlert[];
  /**
   * Whether there is positive evidence that the object is healthy. This value is independent of
   * `activeAlerts`: an object is not considered healthy just because it has no alerts.
   */
  isHealthy: boolean;
  /**
   * The next time at which the object's health can change even though the object itself is unchanged. For
   * example, a deadline may pass at that time.
   */
  changesAtMs?: number | undefined;
}
