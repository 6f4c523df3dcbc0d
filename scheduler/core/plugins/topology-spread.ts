/**
 * Spreads matching tasks evenly over topology domains such as zones, racks and hosts, so that no domain has
 * more than `maxSkew` tasks above the emptiest (kube-scheduler's PodTopologySpread; KEP-895, KEP-3022,
 * KEP-3094). Hard constraints reject nodes. Soft constraints give higher scores to nodes whose domains have
 * fewer matching tasks.
 */
import type { Task } from '../../../api/kinds/tasks/task.ts';
import { type Dimension, DomainLedger } from '../domain-ledger.ts';
import { fillNormalized } from '../normalized-score.ts';
import { feasible, type Plugin, type Relaxation } from '../plugin.ts';
import type { SchedulingTask } from '../snapshot/scheduling-task.ts';
import type { Snapshot } from '../snapshot/snapshot.ts';
import { type SpreadRule, selects, selectsItself, type TaskIdentity } from '../snapshot/task-identity.ts';
import { admitsByAffinity } from './node-affinity.ts';
import { admitsByTaints } from './taint-toleration.ts';

interface Counted {
  ledger: DomainLedger;
  rules: readonly SpreadRule[];
}

interface FilterState extends Counted {
  /**
   * For each spread constraint, how much placing the task would add to its topology domain's count when
   * computing the skew. It is 1 if the constraint's label selector matches the task itself, and otherwise 0.
   */
  own: readonly number[];
}

interface ScoreState extends Counted {
  verdicts: Uint8Array;
}

export const topologySpread = {
  name: 'TopologySpread',
  readsOtherNodes: true,

  preFilter(task, snapshot) {
    const rules = task.relations.spread.filter(({ isHard }) => isHard);
    if (rules.length === 0) return undefined;
    const own = rules.map(({ selector }) =>
      Number(selectsItself(selector, task.identity.namespace, snapshot.namespaces)),
    );
    return { rules, own, ledger: ledgerFor(rules, task, snapshot) };
  },

  filter(state, { size }, { column, mark }) {
    for (let slot = 0; slot < size; slot++)
      if (column[slot] === feasible && refusingRule(state, slot) >= 0) column[slot] = mark;
  },

  admits: (state, _snapshot, slot) => refusingRule(state, slot) < 0,

  explain(state, _snapshot, slot) {
    const at = refusingRule(state, slot);
    const rule = state.rules[at];
    if (!rule) return [];
    const isIn = state.ledger.counts[at]?.sumAt(slot) !== undefined;
    return [
      {
        reason: isIn
          ? `violating topology spread over ${rule.topologyKey} (maxSkew ${rule.maxSkew})`
          : `missing topology label ${rule.topologyKey}`,
      },
    ];
  },

  relax: ({ spec }) =>
    (spec.topologySpreadConstraints ?? [])
      .filter(({ whenUnsatisfiable }) => whenUnsatisfiable === 'DoNotSchedule')
      .map(
        (dropped): Relaxation => ({
          kind: 'topologySpread',
          text: `if the topology spread constraint on ${dropped.topologyKey} were removed`,
          change: ({ topologySpreadConstraints = [] }: Task['spec']) => ({
            topologySpreadConstraints: topologySpreadConstraints.filter((one) => one !== dropped),
          }),
        }),
      ),

  hint(event, { relations }, { namespaces }) {
    if (event.type === 'NodeAdded' || event.type === 'NodeRemoved') return true;
    if (event.type === 'NodeChanged') return event.changes.has('labels') || event.changes.has('taints');
    const { identity } = event;
    return !identity || relations.spread.some(({ selector }) => selects(selector, identity, namespaces));
  },

  preScore(task, snapshot, verdicts) {
    const rules = task.relations.spread.filter(({ isHard }) => !isHard);
    if (rules.length === 0) return undefined;
    return { rules, ledger: ledgerFor(rules, task, snapshot), verdicts };
  },

  score(state, snapshot, scores) {
    fillNormalized(topologySpread, state, { snapshot, scores, verdicts: state.verdicts });
  },

  explainScore: ({ rules, ledger }, _snapshot, slot) =>
    rules
      .map(
        ({ topologyKey }, at) =>
          `the topology spread constraint selects ${ledger.counts[at]?.sumAt(slot) ?? 'no'} tasks in the same ${topologyKey} as this node (fewer is better)`,
      )
      .join(', '),

  /**
   * Returns the weighted number of matching tasks in the topology domains that contain this node. A topology
   * key with more domains has a higher weight, because each of its domains holds fewer tasks.
   */
  scoreSlot({ rules, ledger }, _snapshot, slot) {
    let score = 0;
    for (let at = 0; at < rules.length; at++) {
      const counts = ledger.counts[at]!;
      const sum = counts.sumAt(slot);
      if (sum === undefined) return Number.NaN;
      score += sum * Math.log(counts.domains + 2) + rules[at]!.maxSkew - 1;
    }
    return score;
  },

  /**
   * Gives the highest score to the node whose topology domains contain the fewest tasks that match the spread
   * constraints. A node that lacks one of the topology labels scores 0.
   */
  normalize: (raw, { least, most }) =>
    Number.isNaN(raw) ? 0 : most === 0 ? 100 : (100 * (most + least - raw)) / most,

  ledgerOf: ({ ledger }) => ledger,
} satisfies Plugin<FilterState, ScoreState>;

/**
 * Builds the per-domain task counts. Only nodes that have the topology labels of all constraints are counted.
 */
function ledgerFor(rules: readonly SpreadRule[], task: SchedulingTask, snapshot: Snapshot): DomainLedger {
  const topologies = rules.map(({ topologyKey }) => snapshot.topology(topologyKey));
  const admitsAffinity = admitsByAffinity(task, snapshot);
  const admitsTaints = admitsByTaints(task, snapshot);
  const dimensions = rules.map(
    ({ topologyKey, selector, honorsAffinity, honorsTaints }): Dimension => ({
      topologyKey,
      countsEnding: false,
      amountOf: (identity: TaskIdentity) => Number(selects(selector, identity, snapshot.namespaces)),
      counts: (slot) =>
        topologies.every(({ domainOf }) => domainOf[slot]! >= 0) &&
        (!honorsAffinity || admitsAffinity(slot)) &&
        (!honorsTaints || admitsTaints(slot)),
    }),
  );
  return new DomainLedger(snapshot, dimensions);
}

/** Returns the index of the first constraint that rejects the node, or -1 if the node passes. */
function refusingRule({ rules, ledger, own }: FilterState, slot: number): number {
  for (let at = 0; at < rules.length; at++) {
    const { maxSkew, minDomains } = rules[at]!;
    const counts = ledger.counts[at]!;
    const sum = counts.sumAt(slot);
    if (sum === undefined) return at;
    const least = counts.domains < minDomains ? 0 : counts.least;
    if (sum + own[at]! - least > maxSkew) return at;
  }
  return -1;
}
