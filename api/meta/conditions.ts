/**
 * Status conditions (Kubernetes' metav1.Condition): observations of an object's state, each with a transition
 * time and a reason.
 */
import { timestamp } from './object-meta.ts';

export interface Condition {
  type: string;
  status: 'True' | 'False' | 'Unknown';
  /** When `status` last changed; RFC 3339. */
  lastTransitionTime?: string;
  lastHeartbeatTime?: string;
  /** A machine-readable reason for the status, as one CamelCase word. */
  reason?: string;
  message?: string;
  observedGeneration?: number;
}

/** The reason and the message of a condition or an event. */
export interface Explanation {
  reason: string;
  message: string;
}

export type NewCondition = Omit<Condition, 'lastTransitionTime'>;

/**
 * Returns the conditions with `next` added. If a condition of the same type exists, `next` replaces it.
 * `lastTransitionTime` changes only if the status changes.
 */
export function withCondition(
  conditions: readonly Condition[] = [],
  next: NewCondition,
  nowMs: number,
): Condition[] {
  const previous = conditions.find(({ type }) => type === next.type);
  const sameStatus = previous?.status === next.status && previous.lastTransitionTime !== undefined;
  const lastTransitionTime = sameStatus ? previous.lastTransitionTime : timestamp(nowMs);
  const merged: Condition = { ...next, ...(lastTransitionTime === undefined ? {} : { lastTransitionTime }) };
  return previous
    ? conditions.map((condition) => (condition === previous ? merged : condition))
    : [...conditions, merged];
}

export function conditionOf(
  conditions: readonly Condition[] | undefined,
  type: string,
): Condition | undefined {
  return conditions?.find((condition) => condition.type === type);
}

export function isConditionTrue(conditions: readonly Condition[] | undefined, type: string): boolean {
  return conditionOf(conditions, type)?.status === 'True';
}
