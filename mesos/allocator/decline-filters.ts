/**
 * Tracks the resources that Mesos frameworks have declined. Each decline creates a filter for that framework,
 * role and node. Until it expires, the filter blocks offers that are no larger than the declined offer. It
 * does not block an offer that has more of any resource.
 *
 * If a framework declines a node's resources twice, those resources are offered to other frameworks first.
 * This lasts until a task is launched on that node. The rule is needed because offers go first to the
 * frameworks that use the smallest share of the cluster. Without it, the resources would circulate forever
 * among idle frameworks.
 */

import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Clock } from '../../lib/clock.ts';
import { getOrCreate } from '../../lib/maps.ts';
import { covers, type OfferedResources } from './offered-resources.ts';

interface DeclineFilter {
  amounts: ResourceAmounts;
  untilMs: number;
  /**
   * The allocation cycle in which the framework declined the offer. The resources are not offered to that
   * framework again before this cycle ends, even if the filter's timeout expires sooner.
   */
  cycle: number;
}

interface NodeDeclines extends DeclineFilter {
  /**
   * The number of times that the framework has declined this node's resources since a task was last launched
   * on the node.
   */
  times: number;
  /**
   * The framework's earlier declines of this node that are still in effect. The latest decline does not
   * always replace them. For example, after declining 4 CPUs for an hour and then 8 CPUs for 5 seconds, the
   * framework must still not be offered 4 CPUs during that hour.
   */
  before: DeclineFilter[];
}

/** Records which offers one Mesos framework has declined for one role, keyed by node name. */
type ByNode = Map<string, NodeDeclines>;

/**
 * A framework's position in the order in which a node's resources are offered. Frameworks with lower ranks
 * get offers first. A rank of 0 means that the framework is not penalized for earlier declines.
 */
export type OfferRank = number;
export const firstRank: OfferRank = 0;

export class DeclineFilters {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /**
   * A Mesos framework that declines an offer creates a filter, which withholds the declined resources from it
   * for a while. This map holds all filters, by framework ID and then by role.
   */
  readonly #all = new Map<string, Map<string, ByNode>>();
  #cycle = 1;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  add({ framework, role, node }: OfferedResources, amounts: ResourceAmounts, seconds: number): void {
    const nodes = this.of(framework, role);
    const now = this.#clock.monotonicMs();
    const untilMs = seconds > 0 ? now + seconds * 1000 : 0;
    const last = { amounts, untilMs, cycle: this.#cycle };
    const known = nodes.get(node);
    const before = known
      ? [known, ...known.before]
          .filter((refusal) => this.#untilMs(refusal, now) > 0 && !isPartOf(refusal, last))
          .map(({ amounts: other, untilMs: endMs, cycle }) => ({ amounts: other, untilMs: endMs, cycle }))
      : [];
    nodes.set(node, { amounts, untilMs, cycle: last.cycle, times: (known?.times ?? 0) + 1, before });
  }

  /**
   * Records that a framework let an offer expire without responding, so that other frameworks get these
   * resources first. The expired offer counts as two declines, because it takes two to put a framework last
   * in the offer order.
   */
  addUnanswered(offer: OfferedResources, amounts: ResourceAmounts): void {
    this.add(offer, amounts, 0);
    this.add(offer, amounts, 0);
  }

  /**
   * Returns a framework's decline filters for one role. A filter is created when the framework declines an
   * offer, and blocks further offers of those resources. The result is indexed by node, so the caller can
   * reuse it to check many nodes.
   */
  of(framework: string, role: string): ByNode {
    const roles = getOrCreate(this.#all, framework, () => new Map());
    return getOrCreate(roles, role, () => new Map());
  }

  /**
   * Returns the time until which a decline filter blocks offers of these resources on the node. Returns 0 if
   * no filter applies.
   */
  untilMs(nodes: ByNode, node: string, amounts: ResourceAmounts): number {
    const refused = nodes.get(node);
    if (!refused) return 0;
    const now = this.#clock.monotonicMs();
    let untilMs = covers(refused.amounts, amounts) ? this.#untilMs(refused, now) : 0;
    for (const refusal of refused.before)
      if (covers(refusal.amounts, amounts)) untilMs = Math.max(untilMs, this.#untilMs(refusal, now));
    return untilMs;
  }

  /**
   * Returns the framework's position in the order in which this node's resources are offered. Lower ranks
   * come first. A framework that has declined these resources at least twice ranks behind those that have
   * not.
   *
   * The caller must first check that none of the framework's decline filters blocks the offer. This method
   * does not check the filters.
   */
  rank(nodes: ByNode, node: string, amounts: ResourceAmounts): OfferRank {
    const refused = nodes.get(node);
    return refused && refused.times > 1 && covers(refused.amounts, amounts) ? refused.cycle : firstRank;
  }

  /**
   * Advances the cycle number. Call this after each pass of offering free resources to frameworks.
   *
   * Each decline records the cycle in which it happened. If several frameworks keep declining a node, the one
   * that declined longest ago gets the next offer, so that they take turns.
   */
  endCycle(): void {
    this.#cycle++;
  }

  /**
   * Resets the count of how often each framework has declined this node's resources. A framework that has
   * declined them twice is offered them only after other frameworks, and this reset restores the normal
   * order. Called after a task is launched on the node.
   */
  endRound(node: string): void {
    for (const roles of this.#all.values()) {
      for (const nodes of roles.values()) {
        const refused = nodes.get(node);
        if (refused) refused.times = 0;
      }
    }
  }

  /**
   * Clears a Mesos framework's decline filters, which stop resources that it declined from being offered to
   * it again. Clears the filters of one role, or of all roles if `role` is omitted.
   */
  forget(framework: string, role?: string): void {
    if (role === undefined) this.#all.delete(framework);
    else this.#all.get(framework)?.get(role)?.clear();
  }

  forgetNode(node: string): void {
    for (const roles of this.#all.values()) for (const nodes of roles.values()) nodes.delete(node);
  }

  /**
   * A framework that declines an offer sets a filter, which blocks similar offers for a time. Returns the
   * time at which the filter expires, or 0 if it has already expired.
   */
  #untilMs({ untilMs, cycle }: DeclineFilter, now: number): number {
    return untilMs > now || cycle === this.#cycle ? untilMs : 0;
  }
}

function isPartOf(one: DeclineFilter, other: DeclineFilter): boolean {
  return one.untilMs <= other.untilMs && covers(other.amounts, one.amounts);
}
