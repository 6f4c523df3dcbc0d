/**
 * Keeps tasks off nodes whose taints they do not tolerate. NoSchedule and NoExecute reject the node, and
 * PreferNoSchedule lowers its score. Nodes with the same taints share a taint set, so tolerations are matched
 * once per set.
 */
import type { Taint } from '../../../api/kinds/nodes/node.ts';
import { tolerates } from '../../../api/kinds/nodes/node-match.ts';
import type { Toleration } from '../../../api/kinds/tasks/task-spec.ts';
import { feasible, type Plugin } from '../plugin.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { Snapshot } from '../snapshot/snapshot.ts';

/**
 * The key prefix of taints that report a node's condition, such as `node.kubernetes.io/not-ready`. Other
 * taints dedicate a node to certain workloads.
 */
export const stateTaintPrefix = 'node.kubernetes.io/';

/**
 * An array with one entry for each distinct set of taints in the cluster. The entry is the number of taints
 * in that set that the task does not tolerate. Nodes with the same taints share an entry, so each set is
 * checked only once.
 */
type Intolerable = Float64Array;

interface FilterState {
  tolerations: readonly Toleration[];
  intolerable: Intolerable;
}

export const taintToleration = {
  name: 'TaintToleration',
  readsNodeFactsOnly: true,

  preFilter({ tolerations }, { taintSets }) {
    const intolerable = countIntolerable(taintSets, tolerations, isHard);
    return intolerable && { tolerations, intolerable };
  },

  filter({ intolerable }, { size, taintSet }, { column, mark }) {
    for (let slot = 0; slot < size; slot++) {
      if (intolerable[taintSet[slot]!]! > 0 && column[slot] === feasible) column[slot] = mark;
    }
  },

  admits: ({ intolerable }, { taintSet }, slot) => intolerable[taintSet[slot]!] === 0,

  /**
   * Explains why the node was rejected. Like kube-scheduler, it reports only the first taint that the task
   * does not tolerate. Each node is therefore counted under only one rejection reason.
   */
  explain({ tolerations }, { taintSet, taintSets }, slot) {
    const taint = (taintSets[taintSet[slot]!] ?? []).find(
      (one) => isHard(one) && !tolerates(tolerations, one),
    );
    return [{ reason: `untolerated taint ${taint ? taintText(taint) : ''}` }];
  },

  /**
   * Suggests a toleration for each taint found on any node. Taints for node conditions are excluded, because
   * they disappear when the node becomes healthy.
   */
  relax: (_task, { taintSets, taintSet, present, size }) => {
    const taints = new Map<string, Taint>();
    for (let slot = 0; slot < size; slot++)
      for (const taint of present[slot] === 1 ? (taintSets[taintSet[slot]!] ?? []) : [])
        if (isHard(taint) && !taint.key.startsWith(stateTaintPrefix)) taints.set(taintText(taint), taint);
    return [...taints].map(([text, { key, value = '', effect }]) => ({
      kind: 'toleration',
      text: `if taint ${text} were tolerated`,
      change: ({ tolerations = [] }) => ({
        tolerations: [...tolerations, { key, operator: 'Equal', value, effect }],
      }),
    }));
  },

  /**
   * After a node is added or its taints change, requeues the task only if the task now tolerates that node's
   * taints.
   */
  hint(event, { tolerations }, { taintSet, taintSets }) {
    if (event.type === 'NodeChanged' ? !event.changes.has('taints') : event.type !== 'NodeAdded')
      return false;
    const taints = taintSets[taintSet[event.slot]!] ?? [];
    return taints.every((taint) => !isHard(taint) || tolerates(tolerations, taint));
  },

  preScore: ({ tolerations }, { taintSets }) =>
    countIntolerable(taintSets, tolerations, (taint) => !isHard(taint)),

  score(intolerable, { size, taintSet }, scores) {
    for (let slot = 0; slot < size; slot++) scores[slot] = scoreOf(intolerable[taintSet[slot]!]!);
  },

  explainScore: (intolerable, { taintSet }, slot) =>
    `${intolerable[taintSet[slot]!]} untolerated PreferNoSchedule taints`,

  scoreSlot: (intolerable, { taintSet }, slot) => scoreOf(intolerable[taintSet[slot]!]!),
} satisfies Plugin<FilterState, Intolerable>;

/** Returns a function that reports whether the task tolerates a node's NoSchedule and NoExecute taints. */
export function admitsByTaints(
  { tolerations }: SchedulingTask,
  snapshot: Snapshot,
): (slot: number) => boolean {
  const intolerable = countIntolerable(snapshot.taintSets, tolerations, isHard);
  return intolerable ? (slot) => intolerable[snapshot.taintSet[slot]!] === 0 : () => true;
}

/**
 * For each entry of `taintSets`, counts the taints that the task does not tolerate. Each entry is a distinct
 * combination of node taints. Returns undefined if the task tolerates every taint, which is the common case.
 */
function countIntolerable(
  taintSets: readonly (readonly Taint[])[],
  tolerations: readonly Toleration[],
  counts: (taint: Taint) => boolean,
): Intolerable | undefined {
  const intolerable = new Float64Array(taintSets.length);
  let any = false;
  for (const [id, taints] of taintSets.entries()) {
    for (const taint of taints) {
      if (!counts(taint) || tolerates(tolerations, taint)) continue;
      intolerable[id]!++;
      any = true;
    }
  }
  return any ? intolerable : undefined;
}

/**
 * Maps 0, 1, 2, 3… untolerated taints to 100, 25, 11, 6…. The score is not normalized against other nodes, so
 * it can be cached.
 */
function scoreOf(count: number): number {
  return 100 / (1 + count) ** 2;
}

function isHard({ effect }: Taint): boolean {
  return effect !== 'PreferNoSchedule';
}

function taintText({ key, value, effect }: Taint): string {
  return `${key}${value ? `=${value}` : ''}:${effect}`;
}
