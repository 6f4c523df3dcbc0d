/**
 * Matches tasks to nodes by labels, name and taints. Used by the scheduler and by code that predicts its
 * decisions. Pure functions.
 */
import { hasValue, type Labels, matchesLabels, type Requirement } from '../../meta/label-selector.ts';
import type { Taint } from './node.ts';

/** A node selector term, as in a task's `affinity`. */
interface NodeTerm {
  matchExpressions?: Requirement[];
  /** Requirements on the node's fields. The only supported field is `metadata.name`. */
  matchFields?: { operator: 'In' | 'NotIn'; values: string[] }[];
}

interface Toleration {
  key?: string;
  operator: 'Equal' | 'Exists';
  value?: string;
  effect?: Taint['effect'];
}

/**
 * Returns whether a node matches any of the terms, as in a core/v1 NodeSelector. A term matches if all its
 * requirements do. An empty term matches nothing.
 */
export function matchesNodeTerms(
  terms: readonly NodeTerm[],
  name: string,
  labels: Labels | undefined,
): boolean {
  return terms.some(
    ({ matchExpressions = [], matchFields = [] }) =>
      matchExpressions.length + matchFields.length > 0 &&
      matchFields.every(({ operator, values }) => hasValue(values, name) === (operator === 'In')) &&
      matchesLabels(matchExpressions, labels),
  );
}

export function tolerates(tolerations: readonly Toleration[], taint: Taint): boolean {
  return tolerations.some((toleration) => tolerationMatches(toleration, taint));
}

/**
 * Returns whether the toleration matches the taint, like Toleration.ToleratesTaint in Kubernetes. An unset
 * effect matches every effect, and an unset key every key.
 */
function tolerationMatches({ key, operator, value, effect }: Toleration, taint: Taint): boolean {
  if (effect !== undefined && effect !== taint.effect) return false;
  if (key && key !== taint.key) return false;
  return operator === 'Exists' || (value ?? '') === (taint.value ?? '');
}
