/**
 * Speeds up scheduling by sharing filter results and node scores among tasks with identical scheduling
 * requirements. Before each task is placed, only the nodes that changed since the previous task are evaluated
 * again.
 *
 * Two kinds of result cannot be shared, and are computed for each task:
 * - Scores that depend on the task's job, such as the score that spreads a job over nodes.
 * - Results that depend on other nodes, such as topology spread. To keep this cheap, the plugin checks only
 *   one node from each group that must get the same result, such as nodes in one zone.
 *
 * Invariant: the cache records the last cluster change that it has applied. Its values equal what a full scan
 * of all nodes would have computed right after that change.
 */

import type { DomainLedger } from './domain-ledger.ts';
import { closed, GroupRanking, type GroupRules } from './group-ranking.ts';
import { noBounds, widen } from './normalized-score.ts';
import type { ScoreBounds } from './plugin.ts';
import {
  type SlotFilter,
  type SlotForms,
  type SlotScorer,
  tieBreakerOf,
  withoutReplacedScorers,
} from './profile.ts';
import { nodeValue, type Placement, worthOfTotal } from './schedule.ts';
import { infeasible, type Ranking, type ScorePenalty, ScoreTree } from './score-tree.ts';
import type { SchedulingTask } from './snapshot/scheduling-task.ts';
import type { Snapshot } from './snapshot/snapshot.ts';
import type { Topology } from './snapshot/topology.ts';

interface FilterRule {
  plugin: SlotFilter;
  state: unknown;
}

interface ScoreRule {
  plugin: SlotScorer;
  weight: number;
  state: unknown;
  /**
   * The lowest and highest raw scores that this plugin gave in the most recent search for a node. They are
   * used to normalize the plugin's scores.
   */
  bounds: ScoreBounds;
  insteadOf?: readonly string[];
}

export interface ClassRules extends SlotForms {
  tieBreakers: readonly string[];
  /** The topologies, such as zone and rack, over which score plugins spread the tasks of a job. */
  domains: readonly Topology[];
}

/**
 * The score of most nodes under a plugin that penalizes only a few. For example, job spreading lowers the
 * score only on nodes that already run a task of the same job. The scheduler assumes this score for every
 * other node, and so does not have to run the plugin on them.
 */
const usualScore = 100;
/**
 * An empty array to pass to a score plugin's `preScore` in place of the array of per-node filter results,
 * which this file never builds. This is safe because plugins read the filter results only when they score all
 * nodes in one call, and this file scores one node at a time.
 */
const noVerdicts = new Uint8Array(0);

export class EquivalenceClass {
  /**
   * The state that each filter plugin's `preFilter` method returned, in the order of the plugins in the
   * scheduler profile.
   */
  readonly filterStates: readonly unknown[];
  readonly #snapshot: Snapshot;
  /**
   * The score plugins to run for these tasks, each with its weight and its cached PreScore result. A plugin
   * whose score depends on the task's job has no cached result, because the tasks may belong to different
   * jobs. Its PreScore step runs again for each task.
   */
  readonly #scorers: readonly ScoreRule[];
  readonly #ranking: Ranking;
  /**
   * Finds the best node for tasks that have topology spread or affinity rules, or that are spread over racks
   * or zones. It groups the nodes that must get the same result from those rules, such as nodes in one zone,
   * so that the rules run once per group. Undefined if no such rule applies.
   */
  readonly #parts: GroupRanking | undefined;
  readonly #ledgers: readonly DomainLedger[];
  readonly #topologyChanges: number;
  readonly #domainFilters: FilterRule[];
  /**
   * The score plugins that cannot score a node in isolation, because the score also depends on other nodes.
   * Each entry includes the plugin's state for the task that is being placed.
   */
  #domainRules: readonly ScoreRule[] = [];
  /**
   * A scratch buffer for the scores from one plugin, with one entry for each group of equivalent nodes. It is
   * reused to avoid an allocation for each scheduling decision.
   */
  readonly #partScores: number[] = [];
  readonly #layout: number;
  #cursor = 0;
  /**
   * Plugins that read only a node's own attributes, such as labels and taints, and their cached results.
   * Unlike other plugins, they need not run again when a task is added to the node or removed.
   * - `#factFilters`: the filter plugins.
   * - `#factScorers`: the score plugins.
   * - `#factTotals`: for each node, the weighted sum of the scores, or `infeasible` if a filter rejects the
   *   node.
   */
  readonly #factFilters: FilterRule[];
  readonly #factScorers: ScoreRule[];
  readonly #factTotals: Int32Array;
  /**
   * The plugins whose result for a node depends on the tasks on that node, and not only on the node's own
   * attributes.
   */
  readonly #filters: FilterRule[];
  readonly #taskScorers: ScoreRule[];
  readonly #tieBreaker: SlotScorer | undefined;

  constructor(snapshot: Snapshot, task: SchedulingTask, rules: ClassRules) {
    const { filters, scorers, tieBreakers, domains } = rules;
    const capacity = snapshot.present.length;
    this.filterStates = filters.map((plugin) => plugin.preFilter(task, snapshot));
    const filterRules = filters.flatMap((plugin, position): FilterRule[] => {
      const state = this.filterStates[position];
      return state === undefined ? [] : [{ plugin, state }];
    });
    const applicable = scorers.flatMap((scorer) => {
      const state = isPerTask(scorer) ? undefined : scorer.plugin.preScore(task, snapshot, noVerdicts);
      const isSkipped = state === undefined && !isPerTask(scorer);
      return isSkipped ? [] : [{ ...scorer, state, bounds: noBounds() }];
    });
    this.#scorers = withoutReplacedScorers(applicable);
    const scoreRules = this.#scorers.filter(({ state }) => state !== undefined);
    this.#snapshot = snapshot;
    this.#layout = snapshot.layout;
    this.#topologyChanges = snapshot.topologyChanges;
    this.#domainFilters = filterRules.filter(({ plugin }) => plugin.ledgerOf);
    this.#ledgers = [...this.#domainFilters, ...scoreRules].flatMap(
      ({ plugin, state }) => plugin.ledgerOf?.(state) ?? [],
    );
    if (this.#ledgers.length + domains.length > 0) {
      const keyOf = partKeys(this.#ledgers, domains);
      const evaluate: GroupRules['evaluate'] = (slots, raises) => this.#evaluate(slots, raises);
      this.#parts = new GroupRanking(capacity, { keyOf, evaluate });
    }
    this.#ranking = this.#parts ?? new ScoreTree(capacity);
    this.#factTotals = new Int32Array(capacity);
    this.#factFilters = filterRules.filter(({ plugin }) => plugin.readsNodeFactsOnly);
    this.#factScorers = scoreRules.filter(({ plugin }) => plugin.readsNodeFactsOnly);
    const readsTasksThere = ({ plugin }: FilterRule | ScoreRule): boolean =>
      !plugin.readsNodeFactsOnly && !plugin.ledgerOf;
    this.#filters = filterRules.filter(readsTasksThere);
    this.#taskScorers = scoreRules.filter(readsTasksThere);
    this.#tieBreaker = tieBreakerOf(tieBreakers, scoreRules)?.plugin;
    this.#readAll();
  }

  /**
   * Reports whether the cached node scores are still usable. Some cluster changes, such as a new resource
   * type or changed namespace labels, make the plugins' cached state outdated. The scheduler's table of nodes
   * increments its `layout` counter on each such change, which invalidates the scores.
   */
  get isValid(): boolean {
    const { layout, topologyChanges, forgottenChanges } = this.#snapshot;
    if (this.#layout !== layout) return false;
    return !this.#parts || (this.#topologyChanges === topologyChanges && this.#cursor >= forgottenChanges);
  }

  /** Returns the best node for the task, or undefined if no node fits. */
  place(task: SchedulingTask): Placement | undefined {
    this.#catchUp();
    const { rank, names } = this.#snapshot;
    const rules = this.#rulesFor(task);
    const jobScorers = rules.filter(({ plugin }) => plugin.exceptions);
    this.#domainRules = rules.filter(({ plugin }) => plugin.ledgerOf || plugin.domainsFor);
    const slot = this.#ranking.bestWith(
      jobScorers.length === 0 ? undefined : this.#penaltyOf(jobScorers),
      rank,
    );
    if (slot < 0) return undefined;
    let score = 0;
    const scores = rules.map(({ plugin, weight, state, bounds }) => {
      const raw = plugin.scoreSlot(state, this.#snapshot, slot);
      const part = Math.floor(plugin.normalize?.(raw, bounds) ?? raw);
      score += weight * part;
      return { plugin: plugin.name, score: part };
    });
    return { node: names[slot] ?? '', slot, score, scores };
  }

  /**
   * Returns the score plugins that apply to this task. Two tasks can need different score plugins even if the
   * scheduler otherwise treats them as equivalent.
   */
  #rulesFor(task: SchedulingTask): ScoreRule[] {
    const rules: ScoreRule[] = [];
    for (const rule of this.#scorers) {
      const { plugin, weight } = rule;
      if (!isPerTask(rule)) {
        rules.push(rule);
        continue;
      }
      const state = plugin.preScore(task, this.#snapshot, noVerdicts);
      if (state !== undefined) rules.push({ plugin, weight, state, bounds: rule.bounds });
    }
    return rules;
  }

  /**
   * Runs the filter and score plugins that look at a whole topology domain, such as topology spread. Nodes
   * are grouped so that these plugins give the same result throughout a group, as for nodes in one zone. One
   * node per group is therefore enough. `slots` holds the indexes of those nodes, and `raises` receives each
   * group's score.
   */
  #evaluate(slots: readonly number[], raises: number[]): void {
    const snapshot = this.#snapshot;
    for (const { plugin, state } of this.#domainFilters)
      for (let at = 0; at < slots.length; at++)
        if (raises[at] !== closed && !plugin.admits(state, snapshot, slots[at]!)) raises[at] = closed;
    for (const rule of this.#domainRules) {
      const { plugin, weight, state } = rule;
      const bounds = noBounds();
      const scores = this.#partScores;
      for (let at = 0; at < slots.length; at++) {
        if (raises[at] === closed) continue;
        scores[at] = plugin.scoreSlot(state, snapshot, slots[at]!);
        widen(bounds, scores[at]!);
      }
      rule.bounds = bounds;
      for (let at = 0; at < slots.length; at++) {
        if (raises[at] === closed) continue;
        const score = plugin.normalize?.(scores[at]!, bounds) ?? scores[at]!;
        raises[at]! += weight * Math.floor(score) * worthOfTotal;
      }
    }
  }

  #penaltyOf(jobScorers: readonly ScoreRule[]): ScorePenalty {
    return (slot) => {
      let handicap = 0;
      for (const { plugin, weight, state } of jobScorers) {
        if (plugin.exceptions?.(state).has(slot))
          handicap += weight * (Math.floor(plugin.scoreSlot(state, this.#snapshot, slot)) - usualScore);
      }
      return handicap * worthOfTotal;
    };
  }

  #catchUp(): void {
    const snapshot = this.#snapshot;
    const { changes, generation, factsGeneration, rank } = snapshot;
    const cursor = this.#cursor;
    if (cursor === changes) return;
    if (!this.#parts && (cursor < snapshot.forgottenChanges || changes - cursor > snapshot.size)) {
      this.#readAll();
      return;
    }
    for (let number = cursor + 1; number <= changes; number++) {
      const slot = snapshot.changedSlot(number);
      for (const ledger of this.#ledgers) ledger.follow(number);
      // If a node changed several times, reevaluate it only for the last change.
      if (generation[slot] !== number) continue;
      if (factsGeneration[slot]! > cursor) {
        this.#readFacts(slot);
        for (const ledger of this.#ledgers) ledger.rereadFacts(slot);
      }
      this.#ranking.set(slot, this.#valueOf(slot), rank);
    }
    this.#moveSlots();
    this.#cursor = changes;
  }

  /**
   * Regroups nodes after the number of tasks in their topology domains has changed. The scheduler scores
   * equivalent nodes together as one group, and those task counts determine which nodes are equivalent.
   */
  #moveSlots(): void {
    const { rank } = this.#snapshot;
    for (const { moved } of this.#ledgers) {
      for (const slot of moved) this.#parts?.move(slot, rank);
      moved.length = 0;
    }
  }

  #readAll(): void {
    const { size, changes, rank } = this.#snapshot;
    const { values } = this.#ranking;
    for (let slot = 0; slot < size; slot++) {
      this.#readFacts(slot);
      values[slot] = this.#valueOf(slot);
    }
    this.#ranking.build(rank);
    this.#cursor = changes;
  }

  #readFacts(slot: number): void {
    const snapshot = this.#snapshot;
    const isAdmitted =
      snapshot.present[slot] === 1 &&
      this.#factFilters.every(({ plugin, state }) => plugin.admits(state, snapshot, slot));
    let total = 0;
    for (const { plugin, weight, state } of this.#factScorers)
      if (isAdmitted) total += weight * Math.floor(plugin.scoreSlot(state, snapshot, slot));
    this.#factTotals[slot] = isAdmitted ? total : infeasible;
  }

  #valueOf(slot: number): number {
    const snapshot = this.#snapshot;
    let total = this.#factTotals[slot]!;
    if (total === infeasible) return infeasible;
    const filters = this.#filters;
    for (let at = 0; at < filters.length; at++) {
      const { plugin, state } = filters[at]!;
      if (!plugin.admits(state, snapshot, slot)) return infeasible;
    }
    const scorers = this.#taskScorers;
    let fit = 0;
    for (let at = 0; at < scorers.length; at++) {
      const { plugin, weight, state } = scorers[at]!;
      const score = plugin.scoreSlot(state, snapshot, slot);
      total += weight * Math.floor(score);
      if (plugin === this.#tieBreaker) fit = score;
    }
    return nodeValue(total, fit);
  }
}

/**
 * Reports whether the score plugin's state depends on the task's job. Such state cannot be shared by all
 * tasks of an equivalence class.
 */
function isPerTask({ plugin }: { plugin: SlotScorer }): boolean {
  return plugin.exceptions !== undefined || plugin.domainsFor !== undefined;
}

/**
 * Returns a function that maps a node to a group key. The scheduler runs spreading and affinity plugins only
 * once per group, so two nodes may share a key only if those plugins treat them alike. The key covers two
 * kinds of rules:
 * - The default spreading of a job's tasks. `domains` lists the topologies that it uses. With zone and rack,
 *   for example, the nodes must be in the same zone and the same rack.
 * - Explicit topology spread constraints and pod affinity, which may use other topologies, such as hostname.
 *   `ledgers` holds their counts of matching tasks per domain, and supplies this part of the key.
 */
function partKeys(ledgers: readonly DomainLedger[], domains: readonly Topology[]): GroupRules['keyOf'] {
  const numberOf = (slot: number): number =>
    domains.reduce((number, { domainOf, members }) => number * (members.length + 1) + domainOf[slot]! + 1, 0);
  if (ledgers.length === 0) return numberOf;
  return (slot) => `${ledgers.map((ledger) => ledger.partOf(slot)).join('|')}|${numberOf(slot)}`;
}
