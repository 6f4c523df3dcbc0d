/**
 * Tracks the resources that Mesos frameworks have declined. Each decline creates a filter for that framework,
 * role and node. Until it expires, the filter blocks offers that are no larger than the declined offer. It
 * does not block an offer that has more of any resource.
 *
 * If a framework declines a node's resources twice, other frameworks are offered them first. This lasts until
 * a task is launched on that node. Without this rule, the resources would circulate forever among idle
 * frameworks, which have the lowest shares.
 */

import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Clock } from '../../lib/clock.ts';
import { covers, type OfferedResources } from './offered-resources.ts';

interface DeclineFilter {
  amounts: ResourceAmounts;
  untilMs: number;
  /**
   * The allocation cycle in which this decline filter was added. The filter stays in effect until that cycle
   * ends, even if its timeout expires sooner.
   */
  cycle: number;
}

interface NodeDeclines extends DeclineFilter {
  /** The number of declines since a task was last launched on the node. */
  times: number;
  /**
   * The unexpired filters from the framework's earlier declines on this node. They apply to different
   * resource amounts.
   */
  before: DeclineFilter[];
}

/** The filters of one framework in one role, by node name. */
type ByNode = Map<string, NodeDeclines>;

/** A framework's rank for offers of a node. Lower ranks are served first, and 0 means no penalty. */
export type OfferRank = number;
export const firstRank: OfferRank = 0;

export class DeclineFilters {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The filters by framework ID, then by role. */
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
   * Records an expired offer as two declines. Two declines rank a framework after all others for that node,
   * so other frameworks are offered the resources first.
   */
  addUnanswered(offer: OfferedResources, amounts: ResourceAmounts): void {
    this.add(offer, amounts, 0);
    this.add(offer, amounts, 0);
  }

  /** Returns the filters of a framework in a role, for repeated lookups across nodes. */
  of(framework: string, role: string): ByNode {
    const roles = this.#all.get(framework) ?? new Map<string, ByNode>();
    const nodes: ByNode = roles.get(role) ?? new Map();
    this.#all.set(framework, roles.set(role, nodes));
    return nodes;
  }

  /** Returns the time until which these resources of the node are filtered, or 0 if no filter applies. */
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
   * Returns the framework's rank for offers of this node, based on its past declines. Frameworks with lower
   * ranks get offers first. Call this only if no active decline filter blocks the offer of these resources to
   * the framework.
   */
  turn(nodes: ByNode, node: string, amounts: ResourceAmounts): OfferRank {
    const refused = nodes.get(node);
    return refused && refused.times > 1 && covers(refused.amounts, amounts) ? refused.cycle : firstRank;
  }

  /** Marks the end of an allocation cycle. */
  endCycle(): void {
    this.#cycle++;
  }

  /** Resets the decline counts for a node after a task was launched on it. */
  endRound(node: string): void {
    for (const roles of this.#all.values()) {
      for (const nodes of roles.values()) {
        const refused = nodes.get(node);
        if (refused) refused.times = 0;
      }
    }
  }

  /** Clears a framework's filters for one role, or for all roles if `role` is omitted. */
  forget(framework: string, role?: string): void {
    if (role === undefined) this.#all.delete(framework);
    else this.#all.get(framework)?.get(role)?.clear();
  }

  forgetNode(node: string): void {
    for (const roles of this.#all.values()) for (const nodes of roles.values()) nodes.delete(node);
  }

  /** Returns the filter's expiry time, or 0 if it has expired. */
  #untilMs({ untilMs, cycle }: DeclineFilter, now: number): number {
    return untilMs > now || cycle === this.#cycle ? untilMs : 0;
  }
}

function isPartOf(one: DeclineFilter, other: DeclineFilter): boolean {
  return one.untilMs <= other.untilMs && covers(other.amounts, one.amounts);
}
