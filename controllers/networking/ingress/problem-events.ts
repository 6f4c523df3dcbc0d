/**
 * Records Warning events for Ingress problems. Manifests can be applied in any order, which causes transient
 * problems. A problem is therefore reported only after it has persisted for a few seconds. The event is then
 * repeated periodically.
 */
import type { Ingress } from '../../../api/kinds/resources.ts';
import type { ReconcileContext, Result } from '../../../client/controller.ts';
import type { Problem } from './routes.ts';

/** How long a problem must persist before it is reported. Transient problems produce no event. */
const reportDelayMs = 3_000;
/**
 * How often the Event for an ongoing Ingress problem is recorded again. Repeating it is necessary because
 * Events expire after an hour.
 */
const repeatMs = 30 * 60_000;

export class ProblemEventRecorder {
  /**
   * For each Ingress problem, the time at which to record its next Warning event. Keyed by the Ingress's UID
   * and the problem's message.
   */
  #dueMs = new Map<string, number>();

  /**
   * Reports the problems found in Ingresses as Warning events. A problem is first reported once it has lasted
   * 3 seconds, and then every 30 minutes while it lasts. The result requeues the reconcile for the time of
   * the next report.
   */
  recordDue(
    found: readonly [Ingress, readonly Problem[]][],
    { clock, events }: Pick<ReconcileContext, 'clock' | 'events'>,
  ): Result | undefined {
    const nowMs = clock.monotonicMs();
    const due = new Map<string, number>();
    for (const [ingress, problems] of found) {
      for (const { reason, message } of problems) {
        const id = `${ingress.metadata.uid} ${message}`;
        const dueMs = this.#dueMs.get(id) ?? nowMs + reportDelayMs;
        due.set(id, dueMs > nowMs ? dueMs : nowMs + repeatMs);
        if (dueMs <= nowMs) events.record(ingress, { type: 'Warning', reason, message });
      }
    }
    this.#dueMs = due;
    if (due.size === 0) return undefined;
    let nextMs = Number.POSITIVE_INFINITY;
    for (const dueMs of due.values()) nextMs = Math.min(nextMs, dueMs);
    return { requeueAfterMs: Math.max(1, nextMs - nowMs) };
  }
}
