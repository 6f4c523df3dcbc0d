/**
 * When a task is moved off a node, its replacement must not be scheduled on that same node. This file adds
 * and removes the node affinity that ensures this. Pure functions.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Job } from '../jobs/job.ts';

/**
 * Annotation on Task, set by the job controller. The node that the task must avoid, because it replaces a task that
 * is being moved off that node.
 */
export const avoidedNodeAnnotation = 'gantry.dev/away-from';

type Placeable = Pick<Job['spec']['template']['spec'], 'affinity'>;

const notOn = (node: string) => ({
  key: 'metadata.name' as const,
  operator: 'NotIn' as const,
  values: [node],
});

/** Returns the task spec with a required node affinity that excludes `node`. */
export function withNodeExclusion<Spec extends Placeable>(node: string, spec: Spec): Spec {
  const terms = requiredTerms(spec);
  if (!terms) return withRequiredTerms(spec, [{ matchFields: [notOn(node)] }]);
  // An empty node selector term matches no nodes, so leave such a term empty. Adding the requirement that
  // excludes `node` would make the term match every other node.
  const narrowed = terms.map((term) =>
    (term.matchExpressions ?? []).length + (term.matchFields ?? []).length === 0
      ? term
      : { ...term, matchFields: [...(term.matchFields ?? []), notOn(node)] },
  );
  return withRequiredTerms(spec, narrowed);
}

/**
 * Returns the task spec without the node affinity that `withNodeExclusion` added for `node`. The task can
 * then run on the same nodes as any other task of its job.
 */
export function withoutNodeExclusion<Spec extends Placeable>(node: string | undefined, spec: Spec): Spec {
  if (node === undefined) return spec;
  const terms = requiredTerms(spec)?.map(({ matchFields = [], ...term }) => {
    const others = matchFields.filter((field) => !isDeepStrictEqual(field, notOn(node)));
    return { ...term, ...(others.length > 0 ? { matchFields: others } : {}) };
  });
  const isOurs = terms?.length === 1 && Object.keys(terms[0]!).length === 0;
  return withRequiredTerms(spec, isOurs ? undefined : terms);
}

type Terms = ReturnType<typeof requiredTerms>;

function requiredTerms({ affinity }: Placeable) {
  return affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
}

function withRequiredTerms<Spec extends Placeable>(spec: Spec, nodeSelectorTerms: Terms): Spec {
  const { affinity: { nodeAffinity, ...affinity } = {}, ...rest } = spec;
  const { requiredDuringSchedulingIgnoredDuringExecution: _before, ...preferred } = nodeAffinity ?? {};
  const required = nodeSelectorTerms && {
    requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms },
  };
  const ofNodes = { ...preferred, ...required };
  const all = { ...affinity, ...(Object.keys(ofNodes).length > 0 ? { nodeAffinity: ofNodes } : {}) };
  return { ...rest, ...(Object.keys(all).length > 0 ? { affinity: all } : {}) } as Spec;
}
