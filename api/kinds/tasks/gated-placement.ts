/**
 * Rules for changing the node selector and the node affinity of a task that has a scheduling gate. As in
 * Kubernetes, an update may only narrow the set of nodes. Queueing controllers such as Kueue choose the nodes of
 * a pod in this way before they remove their gate.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Cause } from '../../meta/api-error.ts';
import type { NodeSelectorTerm, TemplateSpec } from './task-spec.ts';

type Placement = Pick<TemplateSpec, 'nodeSelector' | 'affinity' | 'schedulingGates'>;

const isGated = ({ schedulingGates = [] }: Placement): boolean => schedulingGates.length > 0;

/**
 * Prepares a spec for the comparison of immutable fields. If the stored spec, `old`, is gated, returns `spec`
 * without its node selector and node affinity. Otherwise returns it unchanged.
 */
export function withoutGatedPlacement<T extends Placement>(spec: T, old: Placement): T {
  if (!isGated(old)) return spec;
  const { nodeAffinity: _node, ...affinity } = spec.affinity ?? {};
  return { ...spec, nodeSelector: {}, affinity };
}

/** Rejects an update of a gated task that would allow nodes that the stored spec, `old`, excludes. */
export function gatedPlacementCauses(spec: Placement, old: Placement): Cause[] {
  if (!isGated(old)) return [];
  const isKept = Object.entries(old.nodeSelector ?? {}).every(
    ([key, value]) => spec.nodeSelector?.[key] === value,
  );
  const message = 'only additions to spec.nodeSelector are allowed (no mutations or deletions)';
  return [
    ...(isKept ? [] : [{ field: 'spec.nodeSelector', message }]),
    ...termCauses(termsOf(spec), termsOf(old)),
  ];
}

function termsOf({ affinity }: Placement): readonly NodeSelectorTerm[] {
  return affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
}

/** Rejects changes that widen the node selector terms. Terms are ORed, so adding one would allow more nodes. */
function termCauses(terms: readonly NodeSelectorTerm[], old: readonly NodeSelectorTerm[]): Cause[] {
  const field = 'spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms';
  if (old.length === 0) return [];
  if (terms.length !== old.length)
    return [{ field, message: 'no additions/deletions to non-empty NodeSelectorTerms list are allowed' }];
  const message = 'only additions are allowed (no mutations or deletions)';
  return old.flatMap((term, index) =>
    narrows(terms[index]!, term) ? [] : [{ field: `${field}[${index}]`, message }],
  );
}

function narrows(term: NodeSelectorTerm, old: NodeSelectorTerm): boolean {
  const lists = ['matchExpressions', 'matchFields'] as const;
  // An empty term matches no node, so any addition would allow more nodes.
  if (lists.every((list) => !old[list]?.length)) return lists.every((list) => !term[list]?.length);
  return lists.every((list) => {
    const before = old[list] ?? [];
    return isDeepStrictEqual((term[list] ?? []).slice(0, before.length), before);
  });
}
