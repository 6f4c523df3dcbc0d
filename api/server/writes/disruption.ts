/**
 * Types shared by disruption-guard.ts and the disruption budget implementations. The error for a violated
 * budget deliberately has no Retry-After header. With that header, Kubernetes clients would retry silently,
 * and `kubectl drain` would not print why it is waiting.
 */
import type { ApiError } from '../../meta/api-error.ts';

/** A voluntary disruption of one task, such as an eviction or preemption. */
export interface Disruption {
  key: string;
  /**
   * Whether to terminate the task even if that violates its disruption budget. The termination still counts
   * against the budget.
   */
  overrides: boolean;
}

/** A disruption budget that covers some of the tasks being disrupted. */
export interface DisruptionBudget {
  /**
   * Identifies the object that defines the budget, by its plural resource name, namespace and name. An
   * example is `jobs/<namespace>/<name>`.
   */
  name: string;
  /**
   * Checks the disruption budget against the watch cache. Returns an error if the disruptions would violate
   * the budget, or undefined otherwise.
   */
  refusal: () => ApiError | undefined;
}
