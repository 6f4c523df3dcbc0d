/**
 * Implements inter-task affinity and anti-affinity (kube-scheduler's InterPodAffinity). It applies the terms
 * of the pending task and also the terms of placed tasks, so anti-affinity is symmetric.
 *
 * A task can match its own required affinity terms. If no matching task has been placed yet, that task may go
 * to any node that has the topology label. Without this exception, the first such task could never be
 * scheduled.
 */

import { type Dimension, DomainLedger } from '../domain-ledger.ts';
import { fillNormalized } from '../normalized-score.ts';
import { feasible, type Plugin, type Relaxation } from '../plugin.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { Snapshot } from '../snapshot/snapshot.ts';
import {
  type AffinityTerm,
  type PlacedTaskTerm,
  selects,
  selectsItself,
  type TaskIdentity,
} from '../snapshot/task-identity.ts';

interface FilterState {
  /**
   * Three sets of task counts per topology domain, in this order:
   * - Placed tasks that match the pending task's required affinity.
   * - Placed tasks that match the pending task's required anti-affinity.
   * - Placed tasks whose own anti-affinity selects the pending task.
   */
  ledger: DomainLedger;
  near: number;
  far: number;
  /**
   * Whether the task's own labels and namespace satisfy all of its required affinity terms, as for replicas
   * that must run together. The first such replica has no other task to join, so it may be scheduled without
   * a match.
   */
  matchesOwnTerms: boolean;
}

interface ScoreState {
  ledger: DomainLedger;
  verdicts: Uint8Array;
}

export const interTaskAffinity = {
  name: 'InterTaskAffinity',
  readsOtherNodes: true,

  preFilter(task, snapshot) {
    const { near, far } = task.relations;
    const refusing = snapshot.termsSelecting(task.identity).filter(({ refuses }) => refuses);
    if (near.length + far.length + refusing.length === 0) return undefined;
    const { namespaces } = snapshot;
    const matchesOwnTerms = near.every(({ selector }) =>
      selectsItself(selector, task.identity.namespace, namespaces),
    );
    const dimensions = [
      ...near.map(({ topologyKey }) =>
        dimension(topologyKey, (other) => Number(selectedByAll(near, other, snapshot))),
      ),
      ...far.map(({ topologyKey, selector }) =>
        dimension(topologyKey, (other) => Number(selects(selector, other, namespaces))),
      ),
      ...heldDimensions(refusing, () => 1),
    ];
    return {
      ledger: new DomainLedger(snapshot, dimensions),
      near: near.length,
      far: far.length,
      matchesOwnTerms,
    };
  },

  filter(state, { size }, { column, mark }) {
    for (let slot = 0; slot < size; slot++)
      if (column[slot] === feasible && rejectionReason(state, slot)) column[slot] = mark;
  },

  admits: (state, _snapshot, slot) => rejectionReason(state, slot) === undefined,

  explain: (state, _snapshot, slot) => [{ reason: rejectionReason(state, slot) ?? '' }],

  relax({ spec }) {
    const relaxations: Relaxation[] = [];
    for (const [kind, text] of [
      ['podAffinity', 'pod affinity'],
      ['podAntiAffinity', 'pod anti-affinity'],
    ] as const) {
      if (!spec.affinity?.[kind]?.requiredDuringSchedulingIgnoredDuringExecution?.length) continue;
      relaxations.push({
        kind,
        text: `if the required ${text} were removed`,
        change: ({ affinity = {} }) => {
          const { requiredDuringSchedulingIgnoredDuringExecution: _dropped, ...rest } = affinity[kind] ?? {};
          return { affinity: { ...affinity, [kind]: rest } };
        },
      });
    }
    return relaxations;
  },

  hint(event, task, snapshot) {
    // Retry the pending task when a node is removed. The removed node's tasks leave their topology domain, so
    // anti-affinity to those tasks no longer blocks the pending task.
    if (event.type === 'NodeAdded' || event.type === 'NodeRemoved') return true;
    if (event.type === 'NodeChanged') return event.changes.has('labels');
    const { identity } = event;
    if (!identity) return true;
    const { near, far } = task.relations;
    const concerns = ({ selector }: AffinityTerm): boolean =>
      selects(selector, identity, snapshot.namespaces);
    if (event.type === 'TaskPlaced') return near.some(concerns);
    return identity.terms.length > 0 || near.some(concerns) || far.some(concerns);
  },

  preScore(task, snapshot, verdicts) {
    const { preferred } = task.relations;
    const held = snapshot.termsSelecting(task.identity).filter(({ weight }) => weight !== 0);
    if (preferred.length + held.length === 0) return undefined;
    const dimensions = [
      ...preferred.map(({ topologyKey, selector, weight }) =>
        dimension(topologyKey, (other) => (selects(selector, other, snapshot.namespaces) ? weight : 0)),
      ),
      ...heldDimensions(held, ({ weight }) => weight),
    ];
    return { ledger: new DomainLedger(snapshot, dimensions), verdicts };
  },

  score(state, snapshot, scores) {
    fillNormalized(interTaskAffinity, state, { snapshot, scores, verdicts: state.verdicts });
  },

  explainScore: (state, _snapshot, slot) =>
    `pod affinity and anti-affinity weights sum to ${weightAt(state, slot)}`,

  scoreSlot: (state, _snapshot, slot) => weightAt(state, slot),

  normalize: (raw, { least, most }) => (most > least ? (100 * (raw - least)) / (most - least) : 0),

  ledgerOf: ({ ledger }) => ledger,
} satisfies Plugin<FilterState, ScoreState>;

function weightAt({ ledger: { counts } }: ScoreState, slot: number): number {
  let sum = 0;
  for (let at = 0; at < counts.length; at++) sum += counts[at]!.sumAt(slot) ?? 0;
  return sum;
}

function dimension(topologyKey: string, amountOf: Dimension['amountOf']): Dimension {
  return { topologyKey, amountOf, countsEnding: true };
}

/**
 * Lets the affinity and anti-affinity rules of already placed tasks affect where the pending task goes.
 * `terms` lists those of their rules that select the pending task.
 *
 * Returns one counter definition for each topology key in `terms`. The counter for the zone key, for example,
 * counts in each zone how many such rules the tasks in that zone have. If a task in zone a has anti-affinity
 * against the pending task, the count for zone a is nonzero, and the filter rejects that zone.
 *
 * `amount` gives what one rule adds to the count: 1 when filtering, and the rule's weight when scoring.
 */
function heldDimensions(
  terms: readonly PlacedTaskTerm[],
  amount: (term: PlacedTaskTerm) => number,
): Dimension[] {
  const relevant = new Set(terms.map(({ key }) => key));
  return [...new Set(terms.map(({ topologyKey }) => topologyKey))].map((topologyKey) =>
    dimension(topologyKey, ({ terms: held }) => {
      let sum = 0;
      for (const term of held)
        if (term.topologyKey === topologyKey && relevant.has(term.key)) sum += amount(term);
      return sum;
    }),
  );
}

function selectedByAll(
  terms: readonly AffinityTerm[],
  other: TaskIdentity,
  { namespaces }: Snapshot,
): boolean {
  return terms.every(({ selector }) => selects(selector, other, namespaces));
}

function rejectionReason(
  { ledger, near, far, matchesOwnTerms }: FilterState,
  slot: number,
): string | undefined {
  const { counts } = ledger;
  for (let at = near; at < counts.length; at++) {
    if ((counts[at]!.sumAt(slot) ?? 0) === 0) continue;
    const key = counts[at]!.topology.key;
    return at < near + far
      ? `violating pod anti-affinity (topologyKey ${key})`
      : `violating the pod anti-affinity of existing tasks (topologyKey ${key})`;
  }
  let missing: string | undefined;
  for (let at = 0; at < near; at++) {
    const sum = counts[at]!.sumAt(slot);
    const { key } = counts[at]!.topology;
    if (sum === undefined) return `missing topology label ${key}`;
    if (sum === 0) missing ??= `not matching pod affinity (topologyKey ${key})`;
  }
  return missing !== undefined && !(matchesOwnTerms && hasNoMatchingTasks(counts, near))
    ? missing
    : undefined;
}

function hasNoMatchingTasks(counts: DomainLedger['counts'], near: number): boolean {
  for (let at = 0; at < near; at++) if (counts[at]!.total !== 0) return false;
  return true;
}

/**
 * Reports whether this task could become schedulable when another task is placed. That is the case if this
 * task has a required inter-task affinity or a hard topology spread constraint.
 */
export function waitsForOthers({ relations }: SchedulingTask): boolean {
  return relations.near.length > 0 || relations.spread.some(({ isHard }) => isHard);
}
