/** Filters nodes by nodeSelector and required node affinity, and scores them by preferred node affinity. */
import { matchesNodeTerms } from '../../../api/kinds/nodes/node-match.ts';
import type { Task } from '../../../api/kinds/tasks/task.ts';
import type { NodeSelectorTerm } from '../../../api/kinds/tasks/task-spec.ts';
import { matchesLabels, type Requirement, requirementsOf } from '../../../api/meta/label-selector.ts';
import { feasible, type Plugin, type Relaxation } from '../plugin.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { Snapshot } from '../snapshot/snapshot.ts';

/** The fields of a task that node affinity needs. */
type NodeConstraints = Pick<SchedulingTask, 'nodeSelector' | 'nodeAffinity'>;

interface FilterState {
  selector: readonly Requirement[];
  /** The terms of the required node affinity, or undefined if the task has none. */
  terms: readonly NodeSelectorTerm[] | undefined;
}

type Preferences = NonNullable<
  SchedulingTask['nodeAffinity']['preferredDuringSchedulingIgnoredDuringExecution']
>;

interface ScoreState {
  preferences: Preferences;
  /**
   * The total weight of the task's preferred node affinity terms. A node's score is the weight of the terms
   * that it matches, as a percentage of this total.
   */
  sum: number;
  verdicts: Uint8Array;
}

export const nodeAffinity = {
  name: 'NodeAffinity',
  readsNodeFactsOnly: true,

  preFilter: filterState,

  filter(state, snapshot, { column, mark }) {
    for (let slot = 0; slot < snapshot.size; slot++) {
      if (column[slot] === feasible && rejectionReason(state, snapshot, slot)) column[slot] = mark;
    }
  },

  admits: (state, snapshot, slot) => rejectionReason(state, snapshot, slot) === undefined,

  explain: (state, snapshot, slot) => [{ reason: rejectionReason(state, snapshot, slot) ?? '' }],

  relax: ({ spec }) => [...selectorRelaxations(spec), ...affinityRelaxations(spec)],

  /**
   * After a node is added or its labels change, requeues the task only if that node now matches the task's
   * node selector and affinity.
   */
  hint(event, task, snapshot) {
    if (event.type === 'NodeChanged' ? !event.changes.has('labels') : event.type !== 'NodeAdded')
      return false;
    const state = filterState(task);
    return !state || rejectionReason(state, snapshot, event.slot) === undefined;
  },

  preScore({ nodeAffinity: affinity }, _snapshot, verdicts) {
    const preferences = affinity.preferredDuringSchedulingIgnoredDuringExecution;
    if (!preferences?.length) return undefined;
    return { preferences, sum: preferences.reduce((sum, { weight }) => sum + weight, 0), verdicts };
  },

  score(state, snapshot, scores) {
    for (let slot = 0; slot < snapshot.size; slot++) {
      if (state.verdicts[slot] === feasible) scores[slot] = scoreOf(state, snapshot, slot);
    }
  },

  explainScore: (state, snapshot, slot) =>
    `matches ${Math.floor(scoreOf(state, snapshot, slot))} % of the preferred node affinity, by weight`,

  scoreSlot: scoreOf,
} satisfies Plugin<FilterState, ScoreState>;

function selectorRelaxations({ nodeSelector = {} }: Task['spec']): Relaxation[] {
  return Object.entries(nodeSelector).map(([label, value]) => ({
    kind: 'nodeSelector',
    text: `if ${label}=${value} were removed from nodeSelector`,
    change: ({ nodeSelector: { [label]: _dropped, ...others } = {} }) => ({ nodeSelector: others }),
  }));
}

function affinityRelaxations({ affinity }: Task['spec']): Relaxation[] {
  if (!affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution) return [];
  const change: Relaxation['change'] = ({ affinity: { nodeAffinity, ...others } = {} }) => {
    const { requiredDuringSchedulingIgnoredDuringExecution: _dropped, ...preferred } = nodeAffinity ?? {};
    return { affinity: { ...others, nodeAffinity: preferred } };
  };
  return [{ kind: 'nodeAffinity', text: 'if the required node affinity were removed', change }];
}

/**
 * Sums the weights of the preferred node affinity terms that the node matches, and returns the sum as a
 * percentage of the total weight. The score is not normalized against other nodes, so it can be cached.
 */
function scoreOf({ preferences, sum }: ScoreState, { names, labels }: Snapshot, slot: number): number {
  let matched = 0;
  for (const { weight, preference } of preferences) {
    if (matchesNodeTerms([preference], names[slot] ?? '', labels[slot])) matched += weight;
  }
  return (100 * matched) / sum;
}

/**
 * Returns a function that reports whether a node matches the task's nodeSelector and required node affinity.
 */
export function admitsByAffinity(task: NodeConstraints, snapshot: Snapshot): (slot: number) => boolean {
  const state = filterState(task);
  return state ? (slot) => rejectionReason(state, snapshot, slot) === undefined : () => true;
}

function filterState({ nodeSelector, nodeAffinity: affinity }: NodeConstraints): FilterState | undefined {
  const terms = affinity.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  const selector = requirementsOf({ matchLabels: nodeSelector });
  return terms || selector.length > 0 ? { selector, terms } : undefined;
}

function rejectionReason(
  { selector, terms }: FilterState,
  { names, labels }: Snapshot,
  slot: number,
): string | undefined {
  if (!matchesLabels(selector, labels[slot])) return 'not matching nodeSelector';
  if (terms && !matchesNodeTerms(terms, names[slot] ?? '', labels[slot])) return 'not matching node affinity';
  return undefined;
}
