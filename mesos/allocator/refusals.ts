/**
 * What frameworks have refused, by role and node, and until when they are not asked again. An offer that has no more than a
 * refused one stays refused; one that has more of anything is made.
 *
 * Who has refused twice comes after others from then on, until somebody has launched there: otherwise frameworks that have
 * least and want nothing would pass the room round among themselves for good.
 */

import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Clock } from '../../lib/clock.ts';
import { covers, type OfferedRoom } from './offered-room.ts';

interface Refusal {
  amounts: ResourceAmounts;
  untilMs: number;
  /** Of the allocation before it: however short its time, it holds for one. */
  cycle: number;
}

interface Refused extends Refusal {
  /** Since somebody has launched there. */
  times: number;
  /** Of other amounts, whose time is not over. */
  before: Refusal[];
}

/** Of one framework in one role, by node. */
type ByNode = Map<string, Refused>;

/** When a framework is asked: first of all, or after the others and those with a lower number. */
export type Turn = number;
export const atOnce: Turn = 0;

export class Refusals {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** By framework, then role. */
  readonly #all = new Map<string, Map<string, ByNode>>();
  #cycle = 1;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  add({ framework, role, node }: OfferedRoom, amounts: ResourceAmounts, seconds: number): void {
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

  /** It has let the offer run out: others go first at once. */
  addUnanswered(offer: OfferedRoom, amounts: ResourceAmounts): void {
    this.add(offer, amounts, 0);
    this.add(offer, amounts, 0);
  }

  /** Those of a framework in a role, to ask about many nodes. */
  of(framework: string, role: string): ByNode {
    const roles = this.#all.get(framework) ?? new Map<string, ByNode>();
    const nodes: ByNode = roles.get(role) ?? new Map();
    this.#all.set(framework, roles.set(role, nodes));
    return nodes;
  }

  /** Until when so much of the node is refused; 0: it is not. */
  untilMs(nodes: ByNode, node: string, amounts: ResourceAmounts): number {
    const refused = nodes.get(node);
    if (!refused) return 0;
    const now = this.#clock.monotonicMs();
    let untilMs = covers(refused.amounts, amounts) ? this.#untilMs(refused, now) : 0;
    for (const refusal of refused.before)
      if (covers(refusal.amounts, amounts)) untilMs = Math.max(untilMs, this.#untilMs(refusal, now));
    return untilMs;
  }

  /** Of who does not refuse it now. */
  turn(nodes: ByNode, node: string, amounts: ResourceAmounts): Turn {
    const refused = nodes.get(node);
    return refused && refused.times > 1 && covers(refused.amounts, amounts) ? refused.cycle : atOnce;
  }

  /** An allocation is over. */
  endCycle(): void {
    this.#cycle++;
  }

  /** Somebody has launched there. */
  endRound(node: string): void {
    for (const roles of this.#all.values()) {
      for (const nodes of roles.values()) {
        const refused = nodes.get(node);
        if (refused) refused.times = 0;
      }
    }
  }

  /** Without `role`: all that the framework has refused. */
  forget(framework: string, role?: string): void {
    if (role === undefined) this.#all.delete(framework);
    else this.#all.get(framework)?.get(role)?.clear();
  }

  forgetNode(node: string): void {
    for (const roles of this.#all.values()) for (const nodes of roles.values()) nodes.delete(node);
  }

  /** 0 when its time is over. */
  #untilMs({ untilMs, cycle }: Refusal, now: number): number {
    return untilMs > now || cycle === this.#cycle ? untilMs : 0;
  }
}

function isPartOf(one: Refusal, other: Refusal): boolean {
  return one.untilMs <= other.untilMs && covers(other.amounts, one.amounts);
}
