/**
 * Postpones a controller's writes that only report progress, such as one more pending pod, and limits their rate.
 * Most of these would be overwritten within seconds (design 0089).
 *
 * Invariant: no write is postponed by more than `maxDelayMs`, or because of writes in another namespace. The
 * state affects only timing.
 */
import type { Condition } from '../../api/meta/conditions.ts';
import { splitKey } from '../../api/meta/object-meta.ts';
import type { ReconcileContext, Result } from '../../client/controller.ts';
import { RecentMap } from '../../lib/recent-map.ts';

/** How long a workload's status waits for a newer one, if it only reports progress. */
export const statusHoldMs = 1000;

const burst = 50;
const intervalMs = 100;
const maxDelayMs = 10_000;
const maxPostponed = 50_000;
const maxNamespaces = 4096;

export class ProgressLimiter {
  /** For each namespace, the monotonic time of the last write that was scheduled. */
  readonly #lastTurnsMs = new RecentMap<string | undefined, number>(maxNamespaces);
  /** For each object with a postponed write, the monotonic time at which that write is due. */
  readonly #turnsMs = new RecentMap<string, number>(maxPostponed);
  readonly #holdMs: number;

  /** Progress waits for `holdMs` even while the rate is below the limit. */
  constructor(holdMs = 0) {
    this.#holdMs = holdMs;
  }

  /**
   * Returns the requeue that postpones a status write, or undefined if the caller should write now. Only a write
   * with `isProgress` is ever postponed.
   */
  postpone({ key, clock }: Pick<ReconcileContext, 'key' | 'clock'>, isProgress: boolean): Result | undefined {
    const nowMs = clock.monotonicMs();
    const knownMs = this.#turnsMs.get(key);
    const turnMs = isProgress ? (knownMs ?? this.#nextTurnMs(splitKey(key).namespace, nowMs)) : nowMs;
    if (turnMs <= nowMs) {
      this.#turnsMs.delete(key);
      return undefined;
    }
    this.#turnsMs.set(key, turnMs);
    return { requeueAfterMs: turnMs - nowMs };
  }

  #nextTurnMs(namespace: string | undefined, nowMs: number): number {
    const lastMs = this.#lastTurnsMs.get(namespace) ?? Number.NEGATIVE_INFINITY;
    const freeMs = Math.max(lastMs, nowMs - burst * intervalMs) + intervalMs;
    const turnMs = Math.min(freeMs, nowMs + maxDelayMs);
    this.#lastTurnsMs.set(namespace, turnMs);
    return Math.max(turnMs, nowMs + this.#holdMs);
  }
}

/** Returns whether the same conditions are true in both lists. */
export function sameConditionsHold(
  before: readonly Condition[] = [],
  after: readonly Condition[] = [],
): boolean {
  return trueTypes(before) === trueTypes(after);
}

function trueTypes(conditions: readonly Condition[]): string {
  return conditions
    .filter(({ status }) => status === 'True')
    .map(({ type }) => type)
    .sort()
    .join();
}

export function sooner(one: Result | undefined, other: Result | undefined): Result | undefined {
  if (!one || !other) return one ?? other;
  return one.requeueAfterMs < other.requeueAfterMs ? one : other;
}
