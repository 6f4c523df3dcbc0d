/**
 * Types shared by disruption-guard.ts and the budget implementations. Budget errors have no Retry-After,
 * because Kubernetes clients would then retry silently and `kubectl drain` would not print why it is waiting.
 */
import type { ApiError } from '../../meta/api-error.ts';

/** A voluntary disruption of one task, such as an eviction or preemption. */
export interface Disruption {
  key: string;
  /** Whether the task is terminated even if that violates its budget. It still counts against the budget. */
  overrides: boolean;
}

/** A disruption budget that covers some of the tasks being disrupted. */
export interface DisruptionBudget {
  /** The budget's plural resource name and key, such as `jobs/<namespace>/<name>`. */
  name: string;
  /**
   * Checks the budget against the cache. Returns the error if it would be violated, or undefined otherwise.
   */
  refusal: () => ApiError | undefined;
}
