/**
 * Caches the ranking of nodes for all tasks with identical scheduling requirements (the same `signature`).
 * Each call to `place` first updates the cache for the nodes that changed since the previous call.
 *
 * The results of two kinds of plugin are not cached:
 * - Score plugins that depend on the task's job. They implement `exceptions`, and run for each task.
 * - Plugins whose result for one node depends on other nodes. They run for each task, once per group of
 *   equivalent nodes.
 *
 * Invariant: node changes are numbered, and `#cursor` is the last one applied to the cache. The cached values
 * equal what scheduleTask would compute after that change.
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
 * The default node score for plugins whose score depends on the task's job. Such a plugin implements
 * `exceptions`, which lists the nodes that may score lower. All other nodes get this score.
 */
const usualScore = 100;
/**
 * An empty array that is passed to score plugins in place of the filter results. This is safe, because
 * plugins that score one node at a time never read the filter results.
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
   * The score plugins that may apply to this class of equivalent tasks. Some plugins' scores depend on the
   * task's job. The state of those plugins is computed for each task instead of being cached.
   */
  readonly #scorers: readonly ScoreRule[];
  readonly #ranking: Ranking;
  /**
   * `#parts` is set only if some plugin's result for one node depends on other nodes, as with topology
   * spread. Nodes in the same topology domains then form a group, and `#parts` finds the best node of each
   * group.
   *
   * `#ledgers` holds the task counts per topology domain, which determine each node's group.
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
   * `#factFilters` and `#factScorers` are the plugins that read only a node's own attributes, and not the
   * tasks on it. `#factTotals` caches their combined result for each node. That result is the total score, or
   * `infeasible` if a filter rejects the node.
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
   * Runs the plugins whose result for a node depends on other nodes, such as topology spread. They run once
   * for each group of equivalent nodes. `slots` holds one representative node from each group.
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
 * Returns a function that maps a node to a grouping key. Two nodes get the same key if both of these hold:
 * - They are in the same domain of each topology in `domains`, for example the same zone and the same rack.
 * - Every entry of `ledgers` puts them in the same group. A ledger counts tasks per topology domain and
 *   groups the nodes by those counts.
 */
function partKeys(ledgers: readonly DomainLedger[], domains: readonly Topology[]): GroupRules['keyOf'] {
  const numberOf = (slot: number): number =>
    domains.reduce((number, { domainOf, members }) => number * (members.length + 1) + domainOf[slot]! + 1, 0);
  if (ledgers.length === 0) return numberOf;
  return (slot) => `${ledgers.map((ledger) => ledger.partOf(slot)).join('|')}|${numberOf(slot)}`;
}
