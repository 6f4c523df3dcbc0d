/**
 * Who is offered what. It is told of nodes, frameworks and queues as they change, and shares out what is free each time
 * `allocate` is called. Pure: clock and randomness are handed in, nothing is read or written.
 *
 * Invariant: what is offered of a node is never more than is free there, and no room is offered twice at a time.
 */

import type { ResourceAmounts } from '../../api/meta/quantity.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Random } from '../../lib/random.ts';
import { allocate } from './allocation.ts';
import { FrameworkView, NodeView } from './cell-view.ts';
import { News } from './news.ts';
import {
  covers,
  type FrameworkTerms,
  type OfferedNode,
  type OfferedRoom,
  type RoleTerms,
} from './offered-room.ts';
import { Patience } from './patience.ts';
import { Refusals } from './refusals.ts';

export interface AllocatorOptions {
  clock: Pick<Clock, 'monotonicMs'>;
  random: Random;
  /** Nodes of another region are offered only to who is REGION_AWARE. Default: all are of one. */
  region?: string;
  /** After which an offer without an answer is void. Default: 60 s. */
  offerTimeoutMs?: number;
}

/** Who lets offers run out has fewer for so many times as long. */
const timeoutsRemembered = 10;

export class Allocator {
  readonly #options: AllocatorOptions;
  readonly #timeoutMs: number;
  readonly #nodes = new Map<string, NodeView>();
  readonly #frameworks = new Map<string, FrameworkView>();
  #queues = new Map<string, RoleTerms>();
  /** In the order they were made, with that moment. */
  readonly #offers = new Map<OfferedRoom, number>();
  readonly #refusals: Refusals;
  readonly #patience: Patience;
  readonly #news = new News();
  #void: OfferedRoom[] = [];

  constructor(options: AllocatorOptions) {
    this.#options = options;
    this.#timeoutMs = options.offerTimeoutMs ?? 60_000;
    this.#refusals = new Refusals(options.clock);
    this.#patience = new Patience(options.clock, this.#timeoutMs * timeoutsRemembered);
  }

  /** As it is now. Offers that there is no room for any more are void. */
  setNode(name: string, room: OfferedNode): void {
    const node = this.#nodes.get(name) ?? new NodeView(room);
    node.change(room);
    this.#nodes.set(name, node);
    for (const offer of node.withoutRoom()) this.#makeVoid(offer);
  }

  /** It is gone, or nothing of it may be offered. */
  removeNode(name: string): void {
    for (const offer of this.#nodes.get(name)?.offers ?? []) this.#makeVoid(offer);
    if (this.#nodes.delete(name)) this.#refusals.forgetNode(name);
  }

  /** A framework that has come, or has changed. What it was offered for roles it has no more is void. */
  setFramework(id: string, terms: FrameworkTerms): void {
    const view = this.#frameworks.get(id) ?? new FrameworkView();
    this.#frameworks.set(id, view);
    view.change(terms);
    view.news = this.#news.add();
    for (const offer of view.offers) if (!view.roles.has(offer.role)) this.#makeVoid(offer);
  }

  /** It is gone, or nobody speaks for it. What its tasks use has to be told again when it comes back. */
  removeFramework(id: string): void {
    for (const offer of this.#frameworks.get(id)?.offers ?? []) this.#makeVoid(offer);
    this.#frameworks.delete(id);
    this.#refusals.forget(id);
  }

  /** All there are. */
  setQueues(queues: readonly RoleTerms[]): void {
    this.#queues = new Map(queues.map((queue) => [queue.name, queue]));
  }

  /** What the tasks of a framework have in one of its roles, all together. */
  setUsed(framework: string, role: string, amounts: ResourceAmounts): void {
    this.#frameworks.get(framework)?.used.set(role, amounts);
  }

  /** Offers all that may be offered and is not. Each counts as offered until it is given back or void. */
  allocate(): OfferedRoom[] {
    const now = this.#options.clock.monotonicMs();
    const offers = allocate({
      nodes: this.#nodes,
      frameworks: this.#frameworks,
      queues: this.#queues,
      refusals: this.#refusals,
      patience: this.#patience,
      news: this.#news,
      random: this.#options.random,
      region: this.#options.region,
      nowMs: now,
    });
    for (const offer of offers) this.#offers.set(offer, now);
    this.#refusals.endCycle();
    return offers;
  }

  /**
   * An offer has been answered. What is left of it can be offered to others, and to this framework after `refuseSeconds`.
   * Where tasks were launched on it, `setNode` comes first: what they leave is what was refused.
   */
  giveBack(offer: OfferedRoom, { refuseSeconds = 0 }: { refuseSeconds?: number } = {}): void {
    this.#forget(offer);
    const free = this.#nodes.get(offer.node)?.room.free;
    if (!free || !this.#frameworks.has(offer.framework)) return;
    const isWhole = covers(free, offer.amounts);
    const left = isWhole ? offer.amounts : smallerAmounts(offer.amounts, free);
    // Who has launched on a part of it has not said no to the rest.
    if (refuseSeconds > 0 || isWhole) this.#refusals.add(offer, left, refuseSeconds);
    if (!isWhole) this.#refusals.endRound(offer.node);
  }

  /** The offers that nobody may accept any more, since this was asked last; they need not be given back. */
  takeVoid(): OfferedRoom[] {
    this.#endUnanswered();
    const taken = this.#void;
    this.#void = [];
    return taken;
  }

  /** It wants offers again, also of what it has refused. Default: for all its roles. */
  revive(framework: string, roles?: readonly string[]): void {
    const view = this.#frameworks.get(framework);
    if (view) view.news = this.#news.add();
    for (const role of roles ?? view?.roles ?? []) {
      view?.suppressed.delete(role);
      this.#refusals.forget(framework, role);
    }
  }

  /** It wants no offers until it is revived; those it has stay. Default: for all its roles. */
  suppress(framework: string, roles?: readonly string[]): void {
    const view = this.#frameworks.get(framework);
    for (const role of roles ?? view?.roles ?? []) view?.suppressed.add(role);
  }

  /** What is not answered counts as refused, so that others are asked. */
  #endUnanswered(): void {
    const since = this.#options.clock.monotonicMs() - this.#timeoutMs;
    const late: OfferedRoom[] = [];
    for (const [offer, madeMs] of this.#offers) {
      if (madeMs > since) break;
      late.push(offer);
    }
    for (const framework of new Set(late.map((offer) => offer.framework)))
      this.#patience.lose(framework, this.#frameworks.get(framework)?.offers.size ?? 0);
    for (const offer of late) {
      this.#makeVoid(offer);
      this.#refusals.addUnanswered(offer, offer.amounts);
    }
  }

  #makeVoid(offer: OfferedRoom): void {
    this.#forget(offer);
    this.#void.push(offer);
  }

  #forget(offer: OfferedRoom): void {
    this.#offers.delete(offer);
    this.#nodes.get(offer.node)?.offers.delete(offer);
    this.#frameworks.get(offer.framework)?.offers.delete(offer);
  }
}

/** Of each resource of the first, the smaller amount. */
function smallerAmounts(amounts: ResourceAmounts, others: ResourceAmounts): ResourceAmounts {
  return Object.fromEntries(
    Object.entries(amounts).map(([name, amount]) => [name, Math.min(amount, others[name] ?? 0)]),
  );
}
